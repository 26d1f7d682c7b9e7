package artifacts

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A Fault is a kind of misbehavior by a peer. Corrupt chunks are reported separately, by
// ChunkRejected.
type Fault uint8

// The kinds of fault.
const (
	// BrokeProtocol means that the peer sent oversized or malformed frames, a flood of frames, or
	// data that was not requested.
	BrokeProtocol Fault = iota
	// FalseHave means that the peer announced pieces but refused requests for them.
	FalseHave
	// Stalled means that the peer sent nothing for too long while requests were outstanding.
	Stalled
	// Flooded means that the peer opened more than MaxServedPerPeer streams.
	Flooded
)

// String returns "protocol", "false-have", "stalled" or "flood".
func (f Fault) String() string { return [...]string{"protocol", "false-have", "stalled", "flood"}[f] }

// PeerFault reports that a peer misbehaved as an uploader or as a downloader. Out is true if the
// peer is temporarily banned. A flood causes one event for each excess stream.
type PeerFault struct {
	Image manifest.Digest // zero if the image is not known
	From  envelope.Key
	Kind  Fault
	Text  string // human-readable description
	Out   bool
}

func (PeerFault) event() {}

// errStalled provides the text of a Stalled fault. The session itself is only canceled and does not
// return this error.
var errStalled = errors.New("artifacts: the peer did not respond to a request for a minute")

const (
	// banDuration is how long a member stays banned. Bans are local to this node. If they were
	// shared, a malicious member could get honest members banned.
	banDuration = 10 * time.Minute
	// protocolStrikes is the number of protocol violations after which a downloader is banned.
	protocolStrikes = 3
	// maxBans limits the size of a banList. At the limit, all entries are cleared.
	maxBans = 1024
)

// banList tracks strikes and temporary bans by member.
type banList struct {
	mu   sync.Mutex // guards the map below
	bans map[envelope.Key]ban
}

type ban struct {
	strikes int
	until   time.Time // when the ban and the strikes expire
}

// strike counts one fault against member k, and reports whether k is banned as a result. The last
// parameter is the number of faults that causes a ban.
func (o *banList) strike(k envelope.Key, now time.Time, of int) (out bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.bans[k]
	if now.After(c.until) {
		c.strikes = 0
	}
	c.strikes, c.until = c.strikes+1, now.Add(banDuration)
	if o.bans == nil || len(o.bans) >= maxBans {
		o.bans = map[envelope.Key]ban{}
	}
	o.bans[k] = c
	return c.strikes >= of
}

// ban bans a member immediately.
func (o *banList) ban(k envelope.Key, now time.Time) {
	for !o.strike(k, now, protocolStrikes) {
	}
}

// banned reports whether a member is banned.
func (o *banList) banned(k envelope.Key, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.bans[k]
	return c.strikes >= protocolStrikes && now.Before(c.until)
}

// admitStream reserves capacity for one more stream of the peer. It returns false if the peer is
// banned or a limit is reached.
func (x *Exchange) admitStream(peer envelope.Key) bool {
	if x.bannedFetchers.banned(peer, time.Now()) {
		return false
	}
	ok, flood := x.count(peer)
	if flood {
		x.cfg.Events(PeerFault{From: peer, Kind: Flooded, Text: "exceeded the limit of streams per member"})
	}
	return ok
}

func (x *Exchange) count(peer envelope.Key) (ok, flood bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.perPeer[peer] >= MaxServedPerPeer:
		return false, true
	case x.served >= MaxServed:
		x.evictIdle()
		return false, false
	}
	x.served++
	x.perPeer[peer]++
	x.upShaper.served.Store(int32(len(x.perPeer)))
	return true, false
}

func (x *Exchange) releaseStream(peer envelope.Key) {
	x.mu.Lock()
	x.served--
	x.perPeer[peer]--
	last := x.perPeer[peer] == 0
	if last {
		delete(x.perPeer, peer)
	}
	x.upShaper.served.Store(int32(len(x.perPeer)))
	x.mu.Unlock()
	if last {
		x.upShaper.forget(string(peerOf(peer)))
	}
}

// addDownloader registers a stream on which a peer has requested an image that this node holds.
func (x *Exchange) addDownloader(v *server) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.downloaders = append(x.downloaders, v)
}

func (x *Exchange) removeDownloader(v *server) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.downloaders = slices.DeleteFunc(x.downloaders, func(t *server) bool { return t == v })
}

// evictIdle closes the stream that has been without requests the longest, provided that it has been
// idle for at least stallTimeout. This keeps idle members from occupying all streams and locking
// out other members. An evicted member that still needs pieces reconnects. The caller holds x.mu.
func (x *Exchange) evictIdle() {
	var idle *server
	var since time.Time
	for _, v := range x.downloaders {
		v.mu.Lock()
		at, free := v.lastRequest, len(v.requests) == 0 && !v.gone
		v.mu.Unlock()
		if free && time.Since(at) >= stallTimeout && (idle == nil || at.Before(since)) {
			idle, since = v, at
		}
	}
	if idle != nil {
		idle.mu.Lock()
		idle.gone = true
		idle.mu.Unlock()
		close(idle.evicted)
	}
}

// brokeProtocol reports whether err is a protocol violation by the peer.
func brokeProtocol(err error) bool {
	return errors.Is(err, errProtocol) || errors.Is(err, wire.ErrFrame) || errors.Is(err, stripe.ErrProtocol)
}

// strikeFetcher records a strike against a downloader if its stream ended with a protocol
// violation.
func (x *Exchange) strikeFetcher(peer envelope.Key, err error) {
	if !brokeProtocol(err) {
		return
	}
	out := x.bannedFetchers.strike(peer, time.Now(), protocolStrikes)
	x.cfg.Log.Warn("peer misbehaved during a transfer", "peer", peer.Short(), "kind", BrokeProtocol, "out", out, "err", err)
	x.cfg.Events(PeerFault{From: peer, Kind: BrokeProtocol, Text: err.Error(), Out: out})
}
