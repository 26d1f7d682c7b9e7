package artifacts

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/internal/delay"
	"github.com/starling-swarm/starling/artifacts/internal/tcp"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/artifacts/pace"
)

// healthInterval is how often the shaper is told how the members fare.
const healthInterval = time.Second

// congestedQueue is the queueing delay below which late or failed gossip probes are put down to
// random loss, and do not slow images.
const congestedQueue = 100 * time.Millisecond

// Limits are what an Exchange keeps to, in bytes per second; zero is no limit. See Config.
type Limits struct {
	Up, Down int64 // what is sent, and what is taken in
	Peer     int64 // what is sent to any one member
	Control  int64 // what is sent beside images and documents; see pace.Limits
}

// SetLimits makes other limits count from now on, for what is under way too. None may
// be negative. Rates that were measured under other limits are forgotten.
func (x *Exchange) SetLimits(l Limits) {
	up, down := x.upShaper.setLimits(l), x.downShaper.setLimits(Limits{Up: l.Down})
	if up.Up != l.Up || up.Peer != l.Peer || down.Up != l.Down {
		x.rates.forget()
	}
}

// shaper is a pace.Shaper for all streams, with a clock.
type shaper struct {
	look      func() pace.Look
	unlimited atomic.Bool // nothing is limited, unless setLimits comes

	mu         sync.Mutex // guards the fields below; not held while anybody waits or looks
	s          *pace.Shaper
	delay      delay.Limiter
	score      int // the health score last given to s
	limits     Limits
	lastHealth time.Time
	changed    chan struct{} // closed when there are other limits
}

func newShaper(look func() pace.Look, l Limits) *shaper {
	p := &shaper{look: look, s: pace.NewShaper(pace.Limits{}), changed: make(chan struct{})}
	p.setLimits(l)
	return p
}

// setLimits lets whoever waits ask again, and returns the limits before.
func (p *shaper) setLimits(l Limits) (before Limits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unlimited.Store(p.look == nil && l == Limits{Down: l.Down})
	before, p.limits = p.limits, l
	p.s.SetLimits(pace.Limits{Node: l.Up, Peer: l.Peer, Control: l.Control})
	close(p.changed)
	p.changed = make(chan struct{})
	return before
}

// step is how many of n bytes to write at a time.
func (p *shaper) step(n int) int {
	if p.unlimited.Load() {
		return n
	}
	p.refreshHealth()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delay.Step(p.s.Step(n))
}

// observe records the round trip of a stream that is sending images.
func (p *shaper) observe(peer string, link tcp.Stats) {
	if p.look == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay.Observe(time.Now(), peer, link)
}

// free reports whether images go as fast as they can now.
func (p *shaper) free() bool { return p.step(math.MaxInt32) == math.MaxInt32 }

// refreshHealth looks at the members if that was long ago.
func (p *shaper) refreshHealth() {
	if p.look == nil || onlooker.Looks() {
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
	l := p.look()
	p.mu.Lock()
	defer p.mu.Unlock()
	if queue, known := p.delay.Queue(now); known && queue < congestedQueue {
		l.Strain = pace.Strain{Score: min(l.Strain.Score, p.score)}
	}
	p.score = l.Strain.Score
	p.s.Look(now, l)
}

// wait returns when n bytes of a class may go to a peer, or ctx's error: at once if they
// may not go before ctx's deadline. What does not go costs nothing, or members that ask
// again and again for what comes too late would keep everybody waiting for ever.
func (p *shaper) wait(ctx context.Context, c pace.Class, peer string, n int) error {
	for !p.unlimited.Load() {
		d, changed := p.take(c, peer, n)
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

// take takes bytes, and returns how long to wait before they go, unless changed is
// closed before.
func (p *shaper) take(c pace.Class, peer string, n int) (wait time.Duration, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	wait = p.s.Take(now, c, peer, n)
	if c == pace.Bulk {
		wait = max(wait, p.delay.Take(now, n))
	}
	return wait, p.changed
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

// Wait returns when n bytes that this node sends beside images may go, or ctx's error.
// Control never waits, but images and talk make room for it; talk waits for the control
// before it, documents for those before them. Without limits nothing waits.
func (x *Exchange) Wait(ctx context.Context, c pace.Class, n int) error {
	if c == pace.Talk && x.upShaper.limitsControl() {
		x.upShaper.refreshHealth() // what gossip has sent counts
	}
	return x.upShaper.wait(ctx, c, "", n)
}

func (p *shaper) limitsControl() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.limits.Control > 0
}

// Pace is what images may use of the link now, in bytes per second; zero is no limit.
// slowed says that it is less than was configured because queues on the link are growing,
// floored because the robot spares itself.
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
