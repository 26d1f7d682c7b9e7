package invariant

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// StepInterval is how often the simulator calls Step.
const StepInterval = time.Second

// A Checker checks the invariants of one run. One goroutine calls Step, OnVerified, OnEvent,
// OnRollout and Core. The other methods are safe for concurrent use.
type Checker struct {
	changes   confirmed.Model
	updates   confirmed.Updates
	rollbacks rollbacks // guarded by mu

	cfg  Config
	live liveness // owned by the goroutine that calls Step

	// registry is separate from mu because machines and releases are looked up while mu is held.
	registry sync.Mutex
	all      []*Machine // guarded by registry, like the next two; append-only
	byName   map[string]*Machine
	releases []*release // append-only

	mu             sync.Mutex
	orders         *orders                    // guarded by mu, like all below
	highWatermarks map[*Machine]highWatermark // across restarts of the node
	leaderships    leaderships
	histories      map[*Payload]*payloadHistory
	plans          map[manifest.Digest]*signedPlan // by the digest of the plan's envelope
	resumed        map[rolloutKey]bool             // rollouts that an operator has resumed
	paused         map[rolloutKey]bool             // rollouts that an operator has paused and not resumed
	skipped        map[rolloutKey]member.Set       // robots that an operator has skipped, by rollout
	adversaries    map[string]bool                 // machines that were ever compromised
	harmed         map[string]bool                 // see OnHarm
	badDisks       map[string]bool                 // see OnBadDisk
	freezers       []envelope.Key                  // the keys that have signed a freeze token
	suspects       map[robotRelease]bool           // halves of failed pairs, either of which a robot may blame
	failedAt       map[robotRelease]uint64         // the number of rollouts when the robot last reported a failure
	groups         []*group                        // robots that switch together, oldest first
	voterReachable map[*Machine]time.Duration      // when an armed robot last had a reachable voter
	lastAway       map[int]time.Time               // by roster index; see noteAway
	lastCommand    map[*Machine]time.Duration      // when a node last handled a remote command
	promises       map[*Machine]promise            // the latest explanation of each robot
	longestOutage  Outage
}

// New returns a Checker for a world that has no machines or releases yet.
func New(cfg Config) *Checker {
	orders := newOrders()
	orders.maySplit = cfg.MaySplit
	return &Checker{
		cfg: cfg, live: liveness{late: overdueTimer{}, decided: map[string]bool{}, lostLogs: map[seat]bool{}, queried: map[*Machine]uint64{}}, byName: map[string]*Machine{},
		orders: orders, highWatermarks: map[*Machine]highWatermark{}, leaderships: leaderships{},
		histories: map[*Payload]*payloadHistory{}, plans: map[manifest.Digest]*signedPlan{},
		resumed: map[rolloutKey]bool{}, paused: map[rolloutKey]bool{}, skipped: map[rolloutKey]member.Set{}, lastAway: map[int]time.Time{},
		adversaries: map[string]bool{}, harmed: map[string]bool{}, badDisks: map[string]bool{}, voterReachable: map[*Machine]time.Duration{},
		suspects: map[robotRelease]bool{}, failedAt: map[robotRelease]uint64{}, promises: map[*Machine]promise{},
		lastCommand: map[*Machine]time.Duration{},
	}
}

// now returns the time since the start of the run.
func (c *Checker) now() time.Duration { return time.Since(c.cfg.Start) }

// OnVerified checks a new view of a node against everything that any node has verified before.
func (c *Checker) OnVerified(m *Machine, v *node.View) { c.report(c.verifiedProblems(m, v)) }

// OnOrder records the order of a view as one that robots may have acted on. OnVerified receives only one
// view per second, but concurrent rollouts can replace an order within a millisecond.
func (c *Checker) OnOrder(v *node.View) {
	if at := PositionOf(v); at != (Position{}) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.orders.remember(v.Order, at)
	}
}

// OnEvent checks an event from the history of a node.
func (c *Checker) OnEvent(m *Machine, e node.Event) {
	c.report(c.checkBlame(m, e))
	if e.Kind == "remote-command" {
		c.mu.Lock()
		c.lastCommand[m] = c.now()
		c.mu.Unlock()
	}
	if p := m.payload(e.Component); p != nil && e.Kind == "payload-ended" {
		c.mu.Lock()
		c.historyOf(p).pairs.exitedAt = c.now()
		c.mu.Unlock()
	}
	if e.Kind == "seat-lost" {
		s := seatOf(m.LastView())
		c.mu.Lock()
		c.live.lostLogs[s] = s != seat{} && c.badDisks[m.Name]
		c.mu.Unlock()
	}
	c.reachIf(e.Kind == "chunk-rejected", "verified-first")
	if e.Kind == "chunk-rejected" && !c.wasAdversary(e.Member) {
		c.report([]finding{newFinding("verified-first", "%s: %s, although the sender is not compromised", m.Name, e.Text)})
	}
}

// OnRollout checks the rollout in an order that is newer than all previous orders.
func (c *Checker) OnRollout(r *order.Rollout) { c.report(c.absentCanaries(r)) }

// OnCompromise records that an adversary controls a machine. The machine is exempt from the
// invariants about honest machines for the rest of the run.
func (c *Checker) OnCompromise(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adversaries[name] = true
}

// A finding is a violation that has not been reported yet.
type finding struct{ invariant, detail string }

func newFinding(invariant, format string, args ...any) finding {
	return finding{invariant, fmt.Sprintf(format, args...)}
}

// report passes findings to the World. The caller must not hold mu.
func (c *Checker) report(list []finding) {
	for _, x := range list {
		c.cfg.World.Violate(x.invariant, x.detail)
	}
}

// historyOf returns the history of a payload. The caller holds mu.
func (c *Checker) historyOf(p *Payload) *payloadHistory {
	h := c.histories[p]
	if h == nil {
		h = &payloadHistory{}
		c.histories[p] = h
	}
	return h
}

// OnCommit records a commit, and checks that its trial was long enough. The argument was holds the
// state of the payload before the commit.
func (c *Checker) OnCommit(p *Payload, was PayloadState, what install.Payload) {
	now := c.now()
	c.mu.Lock()
	h := c.historyOf(p)
	if was.Committed.Digest != what.Release.Digest {
		h.endCommit(was.Committed.Digest, now)
	}
	t := h.release(what.Release.Digest)
	t.activated, t.reverted = true, false
	t.from = cmp.Or(t.from, now)
	ran := h.served + now - h.begun
	early := was.Trial && !was.Committed.IsZero() && !h.formality && ran < c.leastTrial(what.Release.Digest)
	h.slot, h.out, h.lastTrial = what.Slot, 0, ran
	switch {
	case h.returnsByHand(was, what.Release):
		h.release(h.leftByHand.Digest).reverted = true
	case h.rollback != nil && h.rollback.from == what.Release: // the command has yet to arrive
	case was.Committed != what.Release && what.Release.Counter >= h.leftByHand.Counter:
		h.leftByHand = manifest.Ref{}
	}
	h.good = append(h.good, what.Release.Digest)
	c.mu.Unlock()
	if early {
		c.report([]finding{newFinding("gate-first", "%s commits %s after running it for %s, which is too short to confirm its health", p.Robot.Name, what.Release, ran)})
	}
}

// leastTrial returns the shortest allowed trial of a release. That is the lowest minimum healthy
// time among the nodes' default and all plans for the release. The caller holds mu.
func (c *Checker) leastTrial(release manifest.Digest) time.Duration {
	least := c.cfg.MinHealthy
	for _, s := range c.plans {
		if s.plan.Release.Digest == release || s.plan.Settings.Digest == release {
			least = min(least, time.Duration(s.plan.MinHealthySeconds)*time.Second)
		}
	}
	return least
}

// OnStart checks the start of a payload after a restart of its node. The argument was holds the
// state of the payload before the start.
func (c *Checker) OnStart(p *Payload, was PayloadState, what install.Payload) {
	list := slotFindings(p, p.Verify(what))
	c.mu.Lock()
	c.historyOf(p).begun = c.now()
	if text := c.historyOf(p).bootProblem(p.Robot.Name, was, what.Release); text != "" {
		list = append(list, newFinding("good-slot", "%s", text))
	}
	c.mu.Unlock()
	c.report(list)
}

// Step runs the periodic checks of the whole swarm.
func (c *Checker) Step() {
	now := c.now()
	c.noteReachable(now)
	c.noteGoodPairs()
	c.measureOutage(now)
	c.report(c.checkLeaders())
	c.report(c.checkStuck(now))
	c.report(c.withWeakLink(c.checkLiveness(now)))
	if now%livenessEvery < StepInterval {
		c.noteAway() // after checkLiveness, which updates the core
	}
	c.report(c.checkCompletionClaims(now))
	c.report(c.checkGroupsFollow(now))
	if now%c.samplingInterval(snapshotsEvery) < StepInterval {
		c.report(c.checkSizes())
	}
}

// snapshotsEvery is the base interval for measuring files and messages.
const snapshotsEvery = 30 * time.Second

// samplingInterval returns how often to run a check whose cost is quadratic in the size of the
// swarm. The argument every is the base interval, which is lengthened as the swarm grows.
func (c *Checker) samplingInterval(every time.Duration) time.Duration {
	return every * time.Duration(1+len(c.live.core)/16)
}

func (c *Checker) wasAdversary(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.adversaries[name]
}

// reachIf records that the precondition of an invariant has arisen, if so is true.
func (c *Checker) reachIf(so bool, invariant string) {
	if so {
		c.cfg.World.Exercised(invariant)
	}
}
