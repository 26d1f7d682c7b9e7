package netsim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// A Violation is a promise that was broken, from ground truth.
type Violation struct {
	Invariant string        `json:"invariant"`
	At        time.Duration `json:"at"` // since the start
	Detail    string        `json:"detail"`
	// Trace is what happened before it, oldest first.
	Trace []Note `json:"trace,omitempty"`
}

const (
	maxViolations = 20 // of one invariant that are kept
	traceBefore   = 12 // notes shown before a violation
)

// checks are the invariants of one run. The observer's goroutine calls step, onVerified and
// hears; the robots' goroutines call activates, starts and commits.
//
// Each family of invariants has a file and is a few pure functions over facts; this
// one brings them the facts. Not judged here: an interlock and a robot that arms or
// takes off while it switches, for simulated payloads have no gate; memory and
// goroutines of each node, for all nodes share one heap (a run's own are in the
// report); and what a raft log holds, beyond the state that voters sign for an index.
type checks struct {
	w        *World
	live     liveness // the observer's alone
	outcomes outcomes // the observer's alone

	mu             sync.Mutex
	found          []Violation                  // guarded by mu, like all below
	count          map[string]int               // by invariant
	orders         *orders                      // all that was ever verified
	highWatermarks map[*machine]highWatermark   // over all runs of its node
	leaderships    leaderships                  // who led when
	histories      map[*payload]*payloadHistory // what payloads did
	plans          map[manifest.Digest]*shipped // by the digest of the plan's envelope
	shipped        []shippedRelease             // oldest first
	resumed        map[uint64]bool              // rollouts that an operator has resumed
	paused         map[uint64]bool              // rollouts that an operator has paused, and not resumed since
	skipped        map[uint64]member.Set        // by rollout: robots that an operator has taken out of it
	adversaries    map[string]bool              // machines that ever were adversaries
	groups         []*group                     // robots that switch together, oldest first
	voterReachable map[*machine]time.Duration   // when a robot that asks last had a voter in reach
	read           int                          // notes read so far
}

func newChecks(w *World) *checks {
	return &checks{
		w: w, count: map[string]int{}, orders: newOrders(), highWatermarks: map[*machine]highWatermark{}, leaderships: leaderships{},
		histories: map[*payload]*payloadHistory{}, plans: map[manifest.Digest]*shipped{}, resumed: map[uint64]bool{}, paused: map[uint64]bool{}, skipped: map[uint64]member.Set{}, adversaries: map[string]bool{},
		voterReachable: map[*machine]time.Duration{},
		live:           liveness{late: overdueTimer{}, asked: map[*machine]uint64{}},
	}
}

// A finding is a violation before it is written down.
type finding struct{ invariant, detail string }

func newFinding(invariant, format string, args ...any) finding {
	return finding{invariant, fmt.Sprintf(format, args...)}
}

// violate writes down that an invariant does not hold.
func (c *checks) violate(invariant, format string, args ...any) {
	v := Violation{Invariant: invariant, At: time.Since(Start), Detail: fmt.Sprintf(format, args...)}
	notes := c.w.truth.since(0)
	v.Trace = notes[max(0, len(notes)-traceBefore):]
	c.mu.Lock()
	c.count[invariant]++
	n := c.count[invariant]
	if n <= maxViolations {
		c.found = append(c.found, v)
	}
	c.mu.Unlock()
	if n <= maxViolations {
		c.w.truth.note("netsim", "violation", "%s: %s", invariant, v.Detail)
	}
}

// report writes findings down; the caller does not hold mu.
func (c *checks) report(list []finding) {
	for _, x := range list {
		c.violate(x.invariant, "%s", x.detail)
	}
}

// violations are those found of the invariants that are asked for.
func (c *checks) violations() []Violation {
	c.mu.Lock()
	defer c.mu.Unlock()
	asked := c.w.expect.Checked()
	return slices.DeleteFunc(slices.Clone(c.found), func(v Violation) bool { return !slices.Contains(asked, v.Invariant) })
}

// historyOf is what is remembered of a payload; the caller holds mu.
func (c *checks) historyOf(p *payload) *payloadHistory {
	h := c.histories[p]
	if h == nil {
		h = &payloadHistory{}
		c.histories[p] = h
	}
	return h
}

// onVerified judges what a node has verified, against what it knew before, in any run.
func (c *checks) onVerified(m *machine, _, now *node.View) { c.report(c.verifiedProblems(m, now)) }

// onReport judges what a node says of itself.
func (c *checks) onReport(m *machine, e node.Event) {
	c.report(c.blamed(m, e))
	if e.Kind != "chunk-rejected" {
		return
	}
	c.readNotes() // who was taken since the last look
	c.mu.Lock()
	isAdversary := c.adversaries[e.Member]
	c.mu.Unlock()
	if !isAdversary {
		c.violate("verified-first", "%s: %s, and nobody has taught it to lie", m.name, e.Text)
	}
}

// onCommit notes that a trial has ended well.
func (c *checks) onCommit(p *payload, was payloadState, what install.Payload) {
	now := time.Since(Start)
	c.mu.Lock()
	early := c.commitLocked(p, was, what, now)
	c.mu.Unlock()
	if early != "" {
		c.violate("gate-first", "%s, before it could be known to be well", early)
	}
}

// commitLocked notes a commit, and says if it came too early. The caller holds mu.
func (c *checks) commitLocked(p *payload, was payloadState, what install.Payload, now time.Duration) string {
	h := c.historyOf(p)
	if was.committed.Digest != what.Release.Digest {
		h.leaves(was.committed.Digest, now)
	}
	t := h.release(what.Release.Digest)
	t.activated, t.reverted = true, false
	if t.from == 0 {
		t.from = now
	}
	early := ""
	if was.trial && !was.committed.IsZero() && h.served+now-h.begun < c.leastTrial(what.Release.Digest) {
		early = fmt.Sprintf("%s commits %s which it has run for %s", p.r.name, what.Release, h.served+now-h.begun)
	}
	h.slot, h.out = what.Slot, nil
	h.good = append(h.good, what.Release.Digest)
	return early
}

// leastTrial is how long any robot must have tried a release: as long as a robot that no
// plan rules, or what a plan for it asks for if that is less. The caller holds mu.
func (c *checks) leastTrial(release manifest.Digest) time.Duration {
	least := minHealthy
	for _, s := range c.plans {
		if s.plan.Release.Digest == release {
			least = min(least, time.Duration(s.plan.MinHealthySeconds)*time.Second)
		}
	}
	return least
}

// onStart judges a start after a restart.
func (c *checks) onStart(p *payload, was payloadState, what install.Payload, wrong error) {
	list := bytesOf(p, wrong)
	c.mu.Lock()
	c.historyOf(p).begun = time.Since(Start)
	if text := c.historyOf(p).boots(p.r.name, was, what.Release); text != "" {
		list = append(list, newFinding("good-slot", "%s", text))
	}
	c.mu.Unlock()
	c.report(list)
}

// onPowerOff notes that a payload ends with its machine. Of a trial that was told so, the time
// counts.
func (c *checks) onPowerOff(p *payload, how powerLoss) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.historyOf(p); how == cleanShutdown {
		h.served += time.Since(Start) - h.begun
	} else {
		h.served = 0
	}
}

// step judges the whole swarm, at every look.
func (c *checks) step() {
	c.readNotes()
	now := time.Since(Start)
	c.noteReachable(now)
	c.report(c.leaders())
	c.report(c.checkStuck(now))
	c.report(c.withWeakLink(c.atLast(now)))
	c.report(c.finishedClaims(now))
	c.report(c.leftApart(now))
	c.outcomes.observe(c.w, now)
	if now%c.rarer(snapshotsEvery) < lookEvery {
		c.report(c.sizes())
	}
}

// snapshotsEvery is how often files and messages are measured.
const snapshotsEvery = 30 * time.Second

// rarer is how often this swarm is looked at pair by pair, if a small one is every so often.
func (c *checks) rarer(every time.Duration) time.Duration {
	return every * time.Duration(1+len(c.live.core)/16)
}

// readNotes learns from the run's notes who was an adversary.
func (c *checks) readNotes() {
	notes := c.w.truth.since(c.read)
	c.read += len(notes)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range notes {
		if n.Kind == "lie" {
			c.adversaries[n.Machine] = true
		}
	}
}
