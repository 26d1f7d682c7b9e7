package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A model is a naive reference implementation of the rules of a Fetch. It keeps plain sets and
// scans every piece and peer each time.
type model struct {
	sizes    []int64
	have     map[int]bool
	inFlight map[int]Peer
	recalled map[int]bool // in-flight pieces that were recalled
	peers    map[Peer]*modelPeer
}

type modelPeer struct {
	have, offered, abandoned, incoming  map[int]bool
	seed, banned, joined, partitionPeer bool
	strikes                             int
}

func newModelPeer(seed bool) *modelPeer {
	return &modelPeer{have: map[int]bool{}, offered: map[int]bool{}, abandoned: map[int]bool{}, incoming: map[int]bool{}, seed: seed}
}

// deferred reports whether a piece is left to partition peers.
func (w *model) deferred(piece int) bool {
	for _, q := range w.peers {
		if q.partitionPeer && (q.have[piece] || q.incoming[piece]) && !q.abandoned[piece] {
			return true
		}
	}
	return false
}

// deferredElsewhere reports whether a peer in another partition holds a deferred piece.
func (w *model) deferredElsewhere() bool {
	for piece := range w.sizes {
		for _, q := range w.peers {
			if !w.have[piece] && !q.partitionPeer && q.have[piece] && w.deferred(piece) {
				return true
			}
		}
	}
	return false
}

func (w *model) pending(p Peer) int {
	n := len(w.peers[p].abandoned)
	for _, q := range w.inFlight {
		if p == q {
			n++
		}
	}
	return n
}

func (w *model) copies(piece int) int {
	n := 0
	for _, q := range w.peers {
		if q.have[piece] {
			n++
		}
	}
	return n
}

// allowed reports whether piece may be requested from p.
func (w *model) allowed(p Peer, piece int, fallback bool) bool {
	q := w.peers[p]
	_, flies := w.inFlight[piece]
	var bytes int64
	for i := range w.inFlight {
		bytes += w.sizes[i]
	}
	return !w.have[piece] && !flies && !q.banned && q.have[piece] && !q.abandoned[piece] && w.pending(p) < PerPeer &&
		(w.pending(p) == 0 || q.seed || len(w.inFlight) < manyInFlight) &&
		(!q.seed || fallback || q.offered[piece]) && (q.partitionPeer || !w.deferred(piece)) && (bytes == 0 || bytes+w.sizes[piece] <= MaxInFlightBytes)
}

// best returns every request that the rules allow now. It selects by rarest piece, then by this
// node's rank in its partition, then by best source.
func (w *model) best(f *Fetch, fallback bool) map[Ask]bool {
	least := 1 << 30
	out := map[Ask]bool{}
	for piece := range w.sizes {
		for p := range w.peers {
			if !w.allowed(p, piece, fallback) {
				continue
			}
			c := w.copies(piece) << 8
			if f.rank != nil {
				c += f.rank[piece]
			}
			if c < least {
				least = c
				clear(out)
			} else if c > least {
				continue
			}
			out[Ask{Peer: p, Piece: piece}] = true
		}
	}
	for a := range out {
		for b := range out {
			if a.Piece == b.Piece && w.better(f, b.Peer, a.Peer, a.Piece) {
				delete(out, a)
				break
			}
		}
	}
	return out
}

// better reports whether p is a better source of the piece than q.
func (w *model) better(f *Fetch, p, q Peer, piece int) bool {
	key := func(p Peer) []float64 {
		return []float64{float64(toInt(w.peers[p].seed)), float64(f.peers[p].stalls), float64(toInt(f.peers[p].recalled.Has(piece))), float64(w.pending(p)), -f.peers[p].rate}
	}
	return slices.Compare(key(p), key(q)) < 0
}

// othersFetch reports whether any connected peer is still downloading.
func (w *model) othersFetch() bool {
	for _, q := range w.peers {
		if q.joined && !q.seed && len(q.have) < len(w.sizes) {
			return true
		}
	}
	return false
}

func (w *model) leave(p Peer) {
	for piece, q := range w.inFlight {
		if p == q {
			delete(w.inFlight, piece)
		}
	}
	if q := w.peers[p]; q != nil {
		q.have, q.offered, q.abandoned, q.incoming, q.joined = map[int]bool{}, map[int]bool{}, map[int]bool{}, map[int]bool{}, false
	}
}

// compare checks one result of Fetch.Next against the model. If idle is set and nothing can be
// requested, the connected peers become partition peers.
func (w *model) compare(t *testing.T, f *Fetch, asks []Ask, fallback, idle bool) {
	best := func() map[Ask]bool {
		all := w.best(f, false)
		if len(all) == 0 && fallback {
			all = w.best(f, true)
		}
		if len(all) == 0 && idle && len(w.inFlight) == 0 {
			for _, q := range w.peers {
				q.partitionPeer = q.joined && !q.banned
			}
			all = w.best(f, true)
		}
		return all
	}
	usedFallback := false
	for _, a := range asks {
		switch {
		case a.Abandon:
			require.True(t, w.peers[a.Peer].abandoned[a.Piece], "%v was not given up", a)
		case a.Recall:
			require.True(t, w.inFlight[a.Piece] == a.Peer && !w.peers[a.Peer].partitionPeer && w.deferred(a.Piece) && !w.recalled[a.Piece], "%v is no reason", a)
			w.recalled[a.Piece] = true
		default:
			require.False(t, usedFallback, "more than one fallback request while others fetch")
			require.Contains(t, best(), a)
			usedFallback = len(w.best(f, false)) == 0 && fallback && w.othersFetch()
			w.inFlight[a.Piece] = a.Peer
			delete(w.recalled, a.Piece)
		}
	}
	if !usedFallback {
		require.Empty(t, best(), "more could be asked")
	}
	for _, piece := range f.Crossing().All() {
		require.False(t, w.peers[w.inFlight[piece]].partitionPeer || w.recalled[piece], "piece %d does not come from another partition", piece)
	}
	require.Equal(t, len(w.sizes)-len(w.have), f.Missing())
}

// TestAgainstModel drives a Fetch and the model with the same random events.
func TestAgainstModel(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { driveBoth(t, rand.New(rand.NewPCG(seed, 9))) })
	}
}

func driveBoth(t *testing.T, r *rand.Rand) {
	n := 1 + r.IntN(20)
	sizes := make([]int64, n)
	for i := range sizes {
		sizes[i] = int64(1+r.IntN(5)) << (18 + r.IntN(5))
	}
	w := &model{sizes: sizes, have: map[int]bool{}, inFlight: map[int]Peer{}, recalled: map[int]bool{}, peers: map[Peer]*modelPeer{}}
	f := NewFetch(sizes, nil, rand.New(rand.NewPCG(r.Uint64(), 0)))
	now := time.Unix(1000, 0)
	if r.IntN(2) == 0 {
		f.SetSelf("self")
	}
	peers := []Peer{"a", "b", "c", "d", "seed"}
	for range 200 {
		p, piece := peers[r.IntN(len(peers))], r.IntN(n)
		event(w, f, r, p, piece, now)
		require.NoError(t, f.check())
		if len(f.inFlight) == 0 && r.IntN(3) == 0 { // nothing is in flight, so no peer is late
			now = now.Add(Starve << r.IntN(6))
		}
		fallback := f.fallbackDue(now)
		normal := len(w.best(f, false)) > 0
		idle := f.Idle(now) && len(w.best(f, true)) == 0 && !f.Done() && (!w.deferredElsewhere() || !f.deferredSince.IsZero() && now.Sub(f.deferredSince) >= 2*Starve)
		w.compare(t, f, f.Next(now), fallback && !normal && !f.Done(), idle)
		require.NoError(t, f.check())
	}
}

// event applies one random event to the model and the Fetch.
func event(w *model, f *Fetch, r *rand.Rand, p Peer, piece int, now time.Time) {
	q := w.peers[p]
	if q == nil || r.IntN(30) == 0 {
		var have manifest.Bitmap
		w.leave(p)
		if q == nil {
			q = newModelPeer(p == "seed")
			w.peers[p] = q
		}
		q.joined = true
		for i := range len(w.sizes) + 3 { // includes piece indexes that are out of range
			if p == "seed" || r.IntN(3) == 0 {
				have = have.With(i)
				if i < len(w.sizes) && !q.banned {
					q.have[i] = true
				}
			}
		}
		f.Join(p, have, p == "seed")
		return
	}
	from, flies := w.inFlight[piece]
	switch r.IntN(10) {
	case 0:
		f.Has(p, []uint32{uint32(piece), 1 << 31})
		if !q.banned {
			q.have[piece] = true
			delete(q.incoming, piece)
		}
	case 1:
		f.Lacks(p, []uint32{uint32(piece), 1 << 31})
		if from == p && flies {
			delete(w.inFlight, piece)
			q.abandoned[piece] = true
		}
		delete(q.have, piece)
		delete(q.offered, piece)
		delete(q.incoming, piece)
	case 2:
		f.Offered(p, piece)
		if !q.banned {
			q.have[piece], q.offered[piece] = true, true
			delete(q.incoming, piece)
		}
	case 3, 4:
		if flies {
			p = from
		}
		f.Got(p, piece, now)
		if flies && from != p {
			w.peers[from].abandoned[piece] = true
		}
		delete(w.peers[p].abandoned, piece)
		delete(w.inFlight, piece)
		w.have[piece] = true
	case 5:
		f.Got(p, piece, now)
		if flies && from != p {
			w.peers[from].abandoned[piece] = true
		}
		delete(q.abandoned, piece)
		delete(w.inFlight, piece)
		w.have[piece] = true
	case 6:
		f.Refused(p, piece)
		if q.abandoned[piece] {
			delete(q.abandoned, piece)
			return
		}
		if from == p && flies {
			delete(w.inFlight, piece)
			if w.recalled[piece] { // the peer honored the recall
				return
			}
		}
		delete(q.have, piece)
		delete(q.offered, piece)
	case 7:
		f.Lost(piece)
		delete(w.have, piece)
	case 8:
		if r.IntN(4) == 0 {
			f.Strike(p)
			if q.strikes++; q.strikes >= Strikes {
				q.banned = true
				w.leave(p)
			}
		} else {
			f.Leave(p)
			w.leave(p)
		}
	case 9:
		f.Soon(p, []uint32{uint32(piece), 1 << 31})
		if q.joined && !q.banned && !q.have[piece] {
			q.incoming[piece] = true
		}
	}
}

// TestFetchAlwaysEnds lets random peers stall, make false announcements and leave. The fetch must
// finish as long as one honest peer stays.
func TestFetchAlwaysEnds(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 3))
		n := 1 + r.IntN(30)
		sizes := make([]int64, n)
		var all manifest.Bitmap
		for i := range sizes {
			sizes[i], all = 1<<20, all.With(i)
		}
		f := NewFetch(sizes, nil, r)
		f.SetSelf("self")
		for range r.IntN(3) { // initial partition peers
			f.Join(Peer(fmt.Sprint("p", r.IntN(4))), nil, false)
			f.Next(time.Unix(0, 0))
			f.Next(time.Unix(0, 0).Add(2 * Starve))
		}
		f.Join("honest", all, r.IntN(2) == 0)
		now, owed := time.Unix(0, 0).Add(2*Starve), map[Peer][]Ask{}
		for steps := 0; !f.Done(); steps++ {
			require.Less(t, steps, 5000, "seed %d stalls", seed)
			p := Peer(fmt.Sprint("p", r.IntN(4)))
			switch r.IntN(12) {
			case 0:
				f.Join(p, all, r.IntN(4) == 0)
				owed[p] = nil
			case 1:
				f.Leave(p)
				owed[p] = nil
			case 2:
				f.Offered(p, r.IntN(n))
			case 3, 4:
				f.Soon(p, []uint32{uint32(r.IntN(n))})
			case 5:
				f.Has(p, []uint32{uint32(r.IntN(n))})
			}
			for _, a := range f.Next(now) {
				if a.Recall && (a.Peer != "honest" || r.IntN(2) == 0) {
					continue // the transfer has started
				}
				if (a.Abandon || a.Recall) && a.Peer == "honest" {
					owed[a.Peer] = slices.DeleteFunc(owed[a.Peer], func(b Ask) bool { return b.Piece == a.Piece })
					f.Refused(a.Peer, a.Piece)
				} else if !a.Abandon && !a.Recall {
					owed[a.Peer] = append(owed[a.Peer], a)
				}
			}
			require.NoError(t, f.check())
			if q := owed["honest"]; len(q) > 0 && r.IntN(3) == 0 {
				owed["honest"] = q[1:]
				f.Got("honest", q[0].Piece, now)
			}
			at := f.Deadline()
			require.True(t, at.IsZero() || !at.Before(now), "seed %d: a deadline that has passed would spin", seed)
			if at.IsZero() || r.IntN(2) == 0 {
				at = now.Add(time.Duration(r.IntN(300)) * time.Millisecond)
			}
			now = at
		}
	}
}
