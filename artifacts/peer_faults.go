package artifacts

import (
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/internal/stripe"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A Fault is what a peer did wrong. Wrong bytes are told by ChunkRejected.
type Fault uint8

// The faults.
const (
	// BrokeProtocol: frames that are too long, make no sense or never end, pieces that
	// nobody asked for.
	BrokeProtocol Fault = iota
	// FalseHave: it claims pieces, and refuses them when they are asked for.
	FalseHave
	// Stalled: it owed something, and nothing came for too long.
	Stalled
	// Flooded: it opened more streams than one member may.
	Flooded
)

// String is "protocol", "false-have", "stalled" or "flood".
func (f Fault) String() string { return [...]string{"protocol", "false-have", "stalled", "flood"}[f] }

// PeerFault says that a peer misbehaved, as a sender or as a fetcher. Out says that it
// is banned for a while. A flood makes as many of them as it has streams.
type PeerFault struct {
	Image manifest.Digest // zero if it did not come so far
	From  envelope.Key
	Kind  Fault
	Text  string // for people
	Out   bool
}

func (PeerFault) event() {}

// errStalled is the text of a fault: the session itself only ends.
var errStalled = errors.New("artifacts: the peer owed something, and was silent for a minute")

const (
	// banDuration is for how long a member is banned. It is for this node alone:
	// were it told to others, a liar could have honest members banned.
	banDuration = 10 * time.Minute
	// protocolStrikes is how many streams that broke the protocol ban a fetcher.
	protocolStrikes = 3
	// maxBans bounds the members that are remembered; above it all are forgiven.
	maxBans = 1024
)

// banList are members that are banned for a while.
type banList struct {
	mu   sync.Mutex // guards of
	bans map[envelope.Key]ban
}

type ban struct {
	strikes int
	until   time.Time // banned until then; strikes are forgotten then too
}

// strike counts one of several strikes, and reports whether it was the last.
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

// ban leaves a member out at once.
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

// admitStream takes a place among the streams served, if there is one for the peer.
func (x *Exchange) admitStream(peer envelope.Key) bool {
	if x.bannedFetchers.banned(peer, time.Now()) {
		return false
	}
	ok, flood := x.count(peer)
	if flood {
		x.cfg.Events(PeerFault{From: peer, Kind: Flooded, Text: "opened more streams than one member may"})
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
	x.mu.Unlock()
	if last {
		x.upShaper.forget(string(peerOf(peer)))
	}
}

// addDownloader notes that a stream is for an image here.
func (x *Exchange) addDownloader(v *server) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.downloaders = append(x.downloaders, v)
}

func (x *Exchange) removeDownloader(v *server) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, t := range x.downloaders {
		if t == v {
			x.downloaders = append(x.downloaders[:i:i], x.downloaders[i+1:]...)
			return
		}
	}
}

// evictIdle ends the stream that has asked for nothing for longest, if that is as long
// as stallTimeout: members that only hold places must not keep the others out. Whoever
// really waits comes again. x.mu is held.
func (x *Exchange) evictIdle() {
	var idle *server
	var since time.Time
	for _, v := range x.downloaders {
		v.mu.Lock()
		at, free := v.asked, len(v.asks) == 0 && !v.gone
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

// brokeProtocol reports whether a stream ended because of what the peer sent.
func brokeProtocol(err error) bool {
	return errors.Is(err, errProtocol) || errors.Is(err, wire.ErrFrame) || errors.Is(err, stripe.ErrProtocol)
}

// strikeFetcher counts a stream that a fetcher made end badly.
func (x *Exchange) strikeFetcher(peer envelope.Key, err error) {
	if !brokeProtocol(err) {
		return
	}
	out := x.bannedFetchers.strike(peer, time.Now(), protocolStrikes)
	x.cfg.Log.Warn("peer at fault", "peer", peer.Short(), "kind", BrokeProtocol, "out", out, "err", err)
	x.cfg.Events(PeerFault{From: peer, Kind: BrokeProtocol, Text: err.Error(), Out: out})
}
