package artifacts

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/internal/delay"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// healthInterval is how often the shaper polls Config.Look.
const healthInterval = time.Second

// congestedQueue is the queueing delay at or above which the link counts as congested. Below it,
// late or failed gossip probes are attributed to random packet loss and do not slow down uploads.
const congestedQueue = 100 * time.Millisecond

// Limits holds the rate limits of an Exchange in bytes per second. Zero means no limit. See Config.
type Limits struct {
	Up, Down int64 // total upload and download
	Peer     int64 // upload to each member
	Control  int64 // traffic other than images and documents; see pace.Limits
}

// SetLimits replaces the rate limits, including for transfers in progress. No limit may be
// negative. If a limit on images changes, the measured rates are discarded.
func (x *Exchange) SetLimits(l Limits) {
	up, down := x.upShaper.setLimits(l), x.downShaper.setLimits(Limits{Up: l.Down})
	if up.Up != l.Up || up.Peer != l.Peer || down.Up != l.Down {
		x.rates.forget()
	}
}

// shaper wraps a pace.Shaper with a clock and a mutex, so that all streams can share it.
type shaper struct {
	health    func() pace.Look
	unlimited atomic.Bool  // fast path: no limit applies until the next setLimits
	served    atomic.Int32 // the members that have a stream to this node

	mu         sync.Mutex // guards the fields below; not held while waiting or calling health
	s          *pace.Shaper
	delay      delay.Limiter
	score      int // the health score last given to s
	limits     Limits
	lastHealth time.Time
	changed    async.Broadcast // woken when the limits change
}

func newShaper(look func() pace.Look, l Limits) *shaper {
	p := &shaper{health: look, s: pace.NewShaper(pace.Limits{})}
	p.setLimits(l)
	return p
}

// setLimits applies new limits and returns the previous ones. Waiting callers recompute their
// delay.
func (p *shaper) setLimits(l Limits) (before Limits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlimited.Store(p.health == nil && l == Limits{Down: l.Down})
	before, p.limits = p.limits, l
	p.s.SetLimits(pace.Limits{Node: l.Up, Peer: l.Peer, Control: l.Control})
	p.changed.Wake()
	return before
}

// step returns how many of n bytes to write at a time.
func (p *shaper) step(n int) int {
	if p.unlimited.Load() {
		return n
	}
	p.refreshHealth()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay.Step(time.Now(), p.s.Step(n))
}

// observe records the round trip of a stream that is sending images. For local, see
// delay.Limiter.Local.
func (p *shaper) observe(peer string, link tcpinfo.Stats, local bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if local {
		link = p.delay.Local(link)
	}
	p.delay.Observe(time.Now(), peer, link)
}

// admit calls delay.Limiter.Admit.
func (p *shaper) admit(peer string, n int) (wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay.Admit(time.Now(), peer, n)
}

// tight calls delay.Limiter.Tight.
func (p *shaper) tight() (bytesPerSec int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay.Tight(time.Now())
}

// unthrottled reports whether no rate limit currently applies to images.
func (p *shaper) unthrottled() bool { return p.step(math.MaxInt32) == math.MaxInt32 }

// refreshHealth polls the health callback if healthInterval has passed.
func (p *shaper) refreshHealth() {
	if p.health == nil || onlooker.Looks() {
		return
	}
	now := time.Now()
	p.mu.Lock()
	due := now.Sub(p.lastHealth) >= healthInterval
	if due {
		p.lastHealth = now
	}
	p.mu.Unlock()
	if !due {
		return
	}
	l := p.health()
	p.mu.Lock()
	defer p.mu.Unlock()
	if queue, known := p.delay.Queue(now); known && queue < congestedQueue {
		l.Strain = pace.Strain{Score: min(l.Strain.Score, p.score)}
	}
	p.score = l.Strain.Score
	p.delay.Channel = delay.Channel{Senders: estimateSenders(l.Members, int(p.served.Load())), UsualRTT: l.UsualRTT}
	p.s.Look(now, l)
}

// estimateSenders estimates how many of the members are uploading, from the number that this node serves.
// Each downloader connects to MaxSessions members, so all of them are busy once each serves a few. The first
// does not count, so that a single late robot causes no crowd.
func estimateSenders(members, served int) int {
	return min(members, max(0, served-1)*members/2)
}

// wait blocks until n bytes of class c may be sent to peer, or returns ctx's error. If the delay
// would exceed ctx's deadline, it fails immediately. On failure, it refunds the tokens. Without the
// refund, members whose requests time out and are retried would use up the tokens of all other
// members.
func (p *shaper) wait(ctx context.Context, c pace.Class, peer string, n int) error {
	for !p.unlimited.Load() {
		d, changed := p.take(ctx, c, peer, n)
		if d <= 0 {
			return ctx.Err()
		}
		if end, ok := ctx.Deadline(); ok && time.Until(end) < d {
			p.refund(c, peer, n)
			return context.DeadlineExceeded
		}
		t := time.NewTimer(d)
		select {
		case <-t.C:
			return nil
		case <-changed:
			t.Stop()
			p.refund(c, peer, n)
		case <-ctx.Done():
			t.Stop()
			p.refund(c, peer, n)
			return ctx.Err()
		}
	}
	return nil
}

// take reserves n bytes and returns the delay before they may be sent. The returned channel is
// closed when the limits change, and the delay is then no longer valid. A request waits for gossip and
// Raft for at most half of its remaining time, so that its response can still arrive.
func (p *shaper) take(ctx context.Context, c pace.Class, peer string, n int) (wait time.Duration, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if end, ok := ctx.Deadline(); ok && c == pace.Talk {
		return p.s.TakeTalk(time.Now(), n, time.Until(end)/2), p.changed.Next()
	}
	return p.s.Take(time.Now(), c, peer, n), p.changed.Next()
}

func (p *shaper) refund(c pace.Class, peer string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.s.Give(c, peer, n)
}

func (p *shaper) forget(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.s.Forget(peer)
}

// Wait blocks until n bytes of traffic class c may be sent, or returns ctx's error. It is for
// traffic other than images. If no rate limit is set, it returns immediately. Class pace.Control
// never waits, but it delays images and class pace.Talk. Class pace.Talk (requests between nodes)
// waits for earlier Talk, and until halfway to ctx's deadline for Control traffic. Class pace.Manifest
// (documents) waits for earlier documents.
func (x *Exchange) Wait(ctx context.Context, c pace.Class, n int) error {
	if c == pace.Talk && x.upShaper.limitsControl() {
		x.upShaper.refreshHealth() // also accounts for recent gossip traffic
	}
	return x.upShaper.wait(ctx, c, "", n)
}

func (p *shaper) limitsControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.limits.Control > 0
}

// Pace returns the current upload limit for images in bytes per second. Zero means no limit. slowed
// is true if congestion has lowered it below the configured limit. floored is true if the robot is
// conserving resources; see pace.Look.Floor.
func (x *Exchange) Pace() (bytesPerSec int64, slowed, floored bool) {
	x.upShaper.refreshHealth()
	x.upShaper.mu.Lock()
	defer x.upShaper.mu.Unlock()
	bytesPerSec, slowed, floored = x.upShaper.s.Rate()
	if limit := x.upShaper.delay.Limit(time.Now()); limit > 0 && (bytesPerSec == 0 || limit < bytesPerSec) {
		return limit, true, floored
	}
	return bytesPerSec, slowed, floored
}
