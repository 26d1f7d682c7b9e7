package voter

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// A voter lets a tenth of the members catch up at once, and at least minConcurrentCatchUps. It
	// lets a quarter roll back at once, because those robots run a release that is known to be bad.
	minConcurrentCatchUps = 2
	catchUpDivisor        = 10
	rollbackDivisor       = 4
	// catchUpTimeout is how long a robot counts as catching up if it reports no result.
	catchUpTimeout = 2 * time.Minute
)

// catchups tracks the places that this voter has given to robots that switch outside a batch, and
// the robots that wait for a place. Robots that are voters use voterLock instead.
type catchups struct {
	mu      sync.Mutex // guards places and queue
	places  map[member.Index]place
	queue   []waiter      // oldest first; at most one entry per member
	changed chan struct{} // capacity 1; signals that a waiter may be due for a place
}

// A place is granted for the switch of a component. Without a component, it is reserved for a robot
// that was woken and has yet to repeat its request.
type place struct {
	component string
	sequence  uint64 // of the robot's last report before its request
	expires   time.Time
}

// A waiter is a robot that may switch when fewer than limit other robots are switching.
type waiter struct {
	robot member.Index
	limit int
}

// taken returns the given robots and those that hold a place. The caller holds mu.
func (c *catchups) taken(robots member.Set) member.Set {
	for i, p := range c.places {
		if time.Now().After(p.expires) {
			delete(c.places, i)
		} else {
			robots = robots.With(int(i))
		}
	}
	return robots
}

// enter gives the requesting robot a place, unless the limit is reached. The robots on trial count
// towards the limit. enter returns the reason for a refusal, or "". If queue is true, a refused
// robot is queued.
func (c *catchups) enter(a *order.Armed, onTrial member.Set, limit int, queue bool) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	others := c.taken(onTrial).Minus(member.Set{}.With(int(a.Robot))).Count()
	isRobot := func(w waiter) bool { return w.robot == a.Robot }
	if _, holds := c.places[a.Robot]; !holds && others >= limit {
		if queue && !slices.ContainsFunc(c.queue, isRobot) {
			c.queue = append(c.queue, waiter{a.Robot, limit})
			async.Signal(c.changed)
		}
		return legacy.NoPlaceRefusal(others)
	}
	c.queue = slices.DeleteFunc(c.queue, isRobot)
	c.places[a.Robot] = place{a.Component, a.Sequence, time.Now().Add(catchUpTimeout)}
	return ""
}

// observe frees a robot's place when the robot reports that its switch has ended.
func (c *catchups) observe(h *member.Health) {
	if isSwitching(h) && !h.Leaving {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, holds := c.places[h.Robot]; holds && p.component == h.Component && h.Sequence > p.sequence {
		delete(c.places, h.Robot)
	}
	if len(c.queue) > 0 && h.Phase != member.Staged {
		async.Signal(c.changed)
	}
}

// reserve reserves the free places for the robots that have waited longest, and returns those
// robots. It also reports whether other robots still wait.
func (c *catchups) reserve(onTrial member.Set, lasts time.Duration) (robots []member.Index, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	busy := c.taken(onTrial).Count()
	c.queue = slices.DeleteFunc(c.queue, func(w waiter) bool {
		if busy+len(robots) >= w.limit {
			return false
		}
		c.places[w.robot] = place{expires: time.Now().Add(lasts)}
		robots = append(robots, w.robot)
		return true
	})
	return robots, len(c.queue) > 0
}

// cancel frees the place that is reserved for a robot.
func (c *catchups) cancel(robot member.Index) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.places[robot].component == "" {
		delete(c.places, robot)
		async.Signal(c.changed)
	}
}

// vacate frees the places of the given robots.
func (c *catchups) vacate(robots member.Set) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.places, func(i member.Index, _ place) bool { return robots.Has(int(i)) })
}

// grantCatchUp permits a limited number of robots at a time to switch outside a batch. It returns
// the reason for a refusal, or "".
func (ab *arbiter) grantCatchUp(v *verified.View, a *order.Armed, queue bool) string {
	divisor := catchUpDivisor
	if ab.rollsBack(v, a.Robot, a.Component) {
		divisor = rollbackDivisor
	}
	return ab.catchups.enter(a, ab.robotsOnTrial(v), max(minConcurrentCatchUps, len(v.Roster.Members)/divisor), queue)
}

// robotsOnTrial returns the robots that have recently reported a trial or a rollback. If power is cut
// routinely, it omits the robots that are offline, and frees their places.
func (ab *arbiter) robotsOnTrial(v *verified.View) (robots member.Set) {
	for _, m := range v.Roster.Members {
		if ab.onTrial(v, m.Index, catchUpTimeout) {
			robots = robots.With(int(m.Index))
		}
	}
	if !policy.ExpectsPowerCuts(v.Roster, v.Electorate) {
		return robots
	}
	offline := ab.offline()
	ab.catchups.vacate(offline)
	return robots.Minus(offline)
}

// wakeWaiters notifies queued robots as places become free, until ctx ends.
func (ab *arbiter) wakeWaiters(ctx context.Context) error {
	var calls sync.WaitGroup // at most one per place
	defer calls.Wait()
	var expiry <-chan time.Time // a place can expire without any report
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ab.catchups.changed:
		case <-expiry:
		}
		v := ab.Cluster.View()
		robots, more := ab.catchups.reserve(ab.robotsOnTrial(v), ab.Cluster.Timing.Call)
		for _, i := range robots {
			calls.Go(func() {
				if _, err := ab.RPC.Call(ctx, v.KeyOf(i), WakeProtocol, []byte{wakeFormat}, 0); err != nil {
					ab.Log.Debug("cannot notify a waiting robot", "member", v.NameOf(i), "err", err)
					ab.catchups.cancel(i)
				}
			})
		}
		if expiry = nil; more {
			expiry = time.After(ab.Cluster.Timing.Retry)
		}
	}
}
