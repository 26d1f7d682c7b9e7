package schedule

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// During a network partition, the fetches on one side eventually hold all pieces available on that
// side, and become idle together. A fetch therefore needs no notification of a partition. Its
// partition peers are the peers that were connected when it became idle. A peer that joins later
// with new pieces must be from the other side, after the network has healed. Only one copy of each
// piece should cross between the sides. A piece is therefore deferred, meaning that it is requested
// only from partition peers, if a partition peer holds it or has announced that it is downloading
// it.
//
// A dishonest partition peer causes only a bounded delay. If it does not send the pieces it holds,
// it stops being a partition peer when the requests time out. If it only announces downloads, the
// fetch waits for twice Starve once nothing else is available. The fetch is then idle again, and
// all connected peers become partition peers.

// formPartition marks all connected peers as being on this node's side of a network partition. For
// each piece, it then ranks this node among those peers. Each node ranks highest for different
// pieces, so the nodes avoid requesting the same piece even before they have received each other's
// announcements.
func (f *Fetch) formPartition() {
	var side []Peer
	same := true
	for _, p := range f.order {
		s := f.peers[p]
		partitionPeer := s.joined && !s.banned
		same = same && s.partitionPeer == partitionPeer
		if s.partitionPeer = partitionPeer; partitionPeer {
			side = append(side, p)
		}
	}
	if same || f.self == "" {
		return
	}
	f.rank = make([]int, len(f.sizes))
	for i := range f.rank {
		my := rendezvousWeight(f.self, i)
		for _, p := range side {
			f.rank[i] += toInt(rendezvousWeight(p, i) > my)
		}
	}
}

// exhausted reports whether the fetch has no way left to make progress. Three conditions must hold.
// The fetch is idle. No seed can serve a request for a piece that it has not offered (a fallback
// request). The fetch has waited the maximum time for the pieces that it expected from peers on its
// own side of a network partition.
func (f *Fetch) exhausted(now time.Time) bool {
	if len(f.inFlight) > 0 || !f.deferredElsewhere() {
		f.deferredSince = time.Time{}
	} else if f.deferredSince.IsZero() {
		f.deferredSince = now
	}
	return f.Idle(now) && f.requestable(true).Count() == 0 && (f.deferredSince.IsZero() || now.Sub(f.deferredSince) >= 2*f.fallbackAfter)
}

// deferredElsewhere reports whether any piece in deferredPieces is available from a peer on the
// other side of a network partition. This node lacks those pieces, but is waiting to receive them
// from its own side.
func (f *Fetch) deferredElsewhere() bool {
	near := f.deferred.Minus(f.have)
	return slices.ContainsFunc(f.order, func(p Peer) bool {
		s := f.peers[p]
		return !s.partitionPeer && near.Minus(near.Minus(s.have)).Count() > 0
	})
}

// compareRank compares two pieces that have equally many copies. It returns a negative number if
// piece i should be downloaded before piece k. After a network partition, the nodes of one side
// divide the missing pieces among themselves by rank. Each node downloads its own share first, and
// then helps with the shares of the other nodes.
func (f *Fetch) compareRank(i, k int) int {
	if f.rank == nil {
		return 0
	}
	return f.rank[i] - f.rank[k]
}

// rendezvousWeight returns a member's priority for a piece by rendezvous hashing (Thaler and
// Ravishankar 1998). The highest weight comes first. The order of two members does not depend on
// which other members exist.
func rendezvousWeight(p Peer, piece int) string {
	sum := manifest.Sum(binary.BigEndian.AppendUint32([]byte(p), uint32(piece)))
	return string(sum[:])
}

// recallDuplicates avoids transferring a piece twice between the sides of a healed network
// partition. If a higher-ranked peer on this node's side is downloading the same piece from the
// other side, recallDuplicates cancels this node's request for it. Requests whose data has started
// to arrive are not canceled.
func (f *Fetch) recallDuplicates() []Ask {
	var out []Ask
	if f.rank == nil {
		return nil
	}
	for _, piece := range f.inFlightPieces() {
		req := f.inFlight[piece]
		if !req.recalled && !f.allowed(f.peers[req.peer], piece, true) && f.outranked(piece) {
			out = append(out, f.recall(piece))
		}
	}
	return out
}

// outranked reports whether the piece is being downloaded by a peer that is on this node's side of
// a network partition and ranks higher than this node for the piece; see formPartition.
func (f *Fetch) outranked(piece int) bool {
	return slices.ContainsFunc(f.order, func(p Peer) bool {
		s := f.peers[p]
		return s.partitionPeer && s.incoming.Has(piece) && rendezvousWeight(p, piece) > rendezvousWeight(f.self, piece)
	})
}

// Soon records that a peer is downloading these pieces over an expensive path; see Crossing. A
// later call of Has or Lacks for a piece clears that record.
func (f *Fetch) Soon(p Peer, pieces []uint32) {
	s := f.peers[p]
	if s == nil || !s.joined || s.banned {
		return
	}
	for _, i := range pieces {
		if int(i) < len(f.sizes) && !s.have.Has(int(i)) {
			s.incoming = s.incoming.With(int(i))
		}
	}
}

// deferredPieces returns the pieces that this node requests only from its own side of a network
// partition, because a peer on that side holds them or is downloading them. If this node has
// abandoned a request to such a peer for a piece, that peer is ignored for that piece. Only
// the cheapest peers count, because the rules of Cost forbid waiting for the others.
func (f *Fetch) deferredPieces() manifest.Bitmap {
	var all manifest.Bitmap
	lowest, _ := f.costRange()
	for _, p := range f.order {
		if s := f.peers[p]; s.partitionPeer && s.cost <= lowest {
			all = all.Union(s.have.Union(s.incoming).Minus(s.abandoned))
		}
	}
	return all
}

// Crossing returns the pieces that this node is downloading from the other side of a healed network
// partition, or from any but the cheapest peers. The caller announces them to its peers, and each of
// those peers passes them to its own Fetch.Soon.
func (f *Fetch) Crossing() manifest.Bitmap {
	partitionPeers := slices.ContainsFunc(f.order, func(p Peer) bool { return f.peers[p].partitionPeer })
	lowest, highest := f.costRange()
	if !partitionPeers && lowest >= highest {
		return nil
	}
	all := manifest.NewBitmap(len(f.sizes))
	for piece, req := range f.inFlight {
		if s := f.peers[req.peer]; !req.recalled && (partitionPeers && !s.partitionPeer || s.cost > lowest) {
			all = all.With(piece)
		}
	}
	return all
}
