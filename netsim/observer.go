package netsim

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// An observer holds what is known from polling every node once a second.
type observer struct {
	seen         map[*machine]lastSeen // owned by the observer's goroutine
	position     invariant.Newest      // of newest; owned by the same goroutine
	pollRequests chan chan struct{}    // requests an immediate poll; the observer then closes the received channel
	halted       atomic.Bool           // an operator has frozen updates
	stable       atomic.Bool           // see invariant.Checker.Stable
	lastStep     atomic.Int64          // when a step last ended, since the start of the run

	mu           sync.Mutex
	phase        map[*payload]string                  // guarded by mu, like all below; as reported by the node
	newest       *order.Order                         // verified by any node; nil before the first order
	canaryOf     uint64                               // the rollout that canaries belongs to
	canaries     []string                             // by name
	reached      map[scenario.Condition]time.Duration // when each condition first became true
	rollouts     map[uint64]*order.Rollout            // as last seen
	revoked      map[string]bool                      // by name
	downloaded   map[string]map[string]float64        // by release and robot: when the image was complete, in seconds
	sent         map[*nodeRun]map[string]float64      // by operator node run and release: image copies uploaded
	plans        map[manifest.Digest]*rollout.Plan    // by the digest of the plan's envelope
	commandTimes map[manifest.Digest]time.Duration    // by the same digest: when the command was given
}

// lastSeen is the state of a machine at the last poll.
type lastSeen struct {
	run    *nodeRun
	events uint64 // number of the last event read
	view   *node.View
	ended  bool // see readEnded
}

func newObserver() *observer {
	return &observer{
		seen: map[*machine]lastSeen{}, phase: map[*payload]string{}, reached: map[scenario.Condition]time.Duration{},
		revoked: map[string]bool{}, rollouts: map[uint64]*order.Rollout{}, downloaded: map[string]map[string]float64{},
		sent: map[*nodeRun]map[string]float64{}, plans: map[manifest.Digest]*rollout.Plan{}, commandTimes: map[manifest.Digest]time.Duration{},
		pollRequests: make(chan chan struct{}),
	}
}

// order returns the newest order that any node has verified, or nil.
func (x *observer) order() *order.Order {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.newest
}

func (x *observer) phaseOf(p *payload) string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.phase[p]
}

func (x *observer) setPhase(p *payload, phase string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.phase[p] = phase
}

// setDownloaded records when a robot finished downloading a release. A download counts as finished
// when the robot first reports a phase other than idle or fetching.
func (x *observer) setDownloaded(release, robot, phase string, at time.Duration) {
	if phase == member.Idle.String() || phase == member.Fetching.String() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.downloaded[release] == nil {
		x.downloaded[release] = map[string]float64{}
	}
	if _, ok := x.downloaded[release][robot]; !ok {
		x.downloaded[release][robot] = at.Seconds()
	}
}

func (x *observer) revoke(name string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.revoked[name] = true
}

func (x *observer) isRevoked(name string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.revoked[name]
}

// markReached records the first time that a condition is true.
func (x *observer) markReached(c scenario.Condition) { x.markReachedAt(c, time.Since(Start)) }

func (x *observer) markReachedAt(c scenario.Condition, at time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ok := x.reached[c]; !ok {
		x.reached[c] = at
	}
}

// reachedAt returns when condition c first became true. It does not add the delay that c specifies.
func (x *observer) reachedAt(c scenario.Condition) (time.Duration, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c.Delay = 0
	at, ok := x.reached[c]
	return at, ok
}

// observe polls every node and runs the periodic checks.
func (w *World) observe() {
	w.readNodes()
	for _, r := range w.allRobots() {
		r.settings.refresh()
		if r.awaitsLock() {
			w.reached.add("invariant", "lock-respected")
		}
	}
	w.checks.Step()
	w.observer.stable.Store(w.checks.Stable())
	w.outcomes.observe(w, time.Since(Start))
}

func (w *World) readNodes() {
	for _, m := range w.machines() {
		l, s := m.running(), w.observer.seen[m]
		if s.run != nil && s.run != l && !s.ended {
			w.readEnded(m, s)
		}
		if l == nil {
			continue
		}
		if s.run != l {
			s = lastSeen{run: l}
		}
		v := l.node.View()
		if v != nil && (s.view == nil || *v != *s.view) {
			w.noteAdmission(m, v)
			w.checks.OnVerified(m.checked, v)
			w.onOrder(v)
		}
		s.view = v
		for _, e := range l.node.Events(s.events) {
			if e.Number > s.events {
				s.events = e.Number
				w.onEvent(m, e, l)
			}
		}
		w.observer.seen[m] = s
	}
}

// readEnded reads the events that a stopped node emitted after the last poll. It records only the
// "armed" event, with which the node requests a switch. After that event, the swarm waits for the
// robot as if it were switching. Other events are ignored, since the node may have emitted them
// after its simulated crash.
func (w *World) readEnded(m *machine, s lastSeen) {
	for _, e := range s.run.node.Events(s.events) {
		if e.Number > s.events && e.Kind == "phase" && e.PhaseValue() == member.Armed {
			w.observer.markReached(scenario.Condition{Event: e.Phase, Release: w.refOf(e.Component, e.Release), Robot: m.name})
		}
	}
	s.ended = true
	w.observer.seen[m] = s
}

// onEvent processes an event of a node. It skips events that the node has loaded from its history,
// because they were processed before the node restarted.
func (w *World) onEvent(m *machine, e node.Event, l *nodeRun) {
	lived := e.Time.Sub(l.since)
	loaded := lived < 0
	if w.clocks { // the event has the time of the machine's own clock
		lived, loaded = time.Since(l.since), e.Number <= l.loaded
	}
	if loaded {
		return
	}
	w.reached.addEvent(e)
	switch e.Kind {
	case "phase":
		for _, p := range w.payloadsOf(m.name) {
			if p.component == e.Component {
				w.observer.setPhase(p, e.Phase)
				w.observer.setDownloaded(string(w.refOf(e.Component, e.Release)), m.name, e.Phase, l.since.Add(lived).Sub(Start))
			}
		}
		for _, whose := range []string{"", m.name} {
			w.observer.markReachedAt(scenario.Condition{Event: e.Phase, Release: w.refOf(e.Component, e.Release), Robot: whose}, l.since.Add(lived).Sub(Start))
		}
	case "leader":
		w.observer.markReached(scenario.Condition{Event: scenario.HasLeader})
	case "order":
		return // onOrder logs each order once for the whole swarm
	}
	w.truth.onEvent(l.since.Add(lived).Sub(Start), m.name, e)
	w.checks.OnEvent(m.checked, e)
}

func (w *World) refOf(component, version string) scenario.Ref {
	r := scenario.Release{Component: component, Version: version}
	return r.Ref()
}

// onOrder processes an order that a node has verified.
func (w *World) onOrder(v *node.View) {
	o, was := v.Order, w.observer.order()
	if !w.checks.Advance(&w.observer.position, v) {
		return
	}
	if was != nil && was.Electorate.Version != o.Electorate.Version {
		w.observer.markReached(scenario.Condition{Event: "voters-changed"})
	}
	opened := []string(nil)
	if r := o.Rollout; r != nil {
		opened = w.memberNames(r.Opened)
		a := &NoteSubject{
			Rollout: r.ID, Release: string(w.refOf(r.Component, r.Release.Version)),
			Progress: format.Progress(r.Status.String(), format.Stage(r)), Machines: w.memberNames(r.Open), Reason: w.nameRobots(r.Reason),
		}
		stands := a.Progress
		if len(a.Machines) > 0 {
			stands += fmt.Sprintf(", open %v", a.Machines)
		}
		w.truth.noteAbout(a, "swarm", "order", "%s: rollout %d of %s: %s", o.Pointer(), r.ID, a.Release, human.WithCause(stands, a.Reason))
	}
	w.observer.setOrder(o, opened)
	w.record(was, o)
	if r := o.Rollout; r != nil {
		w.checks.OnRollout(r)
		for _, event := range eventsOf(o) {
			w.observer.markReached(scenario.Condition{Event: event, Release: w.refOf(r.Component, r.Release.Version)})
		}
	}
}

// setOrder makes o the newest order. The argument opened lists the robots that have been in a batch
// of the order's rollout.
func (x *observer) setOrder(o *order.Order, opened []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.newest = o
	r := o.Rollout
	if r == nil {
		return
	}
	x.rollouts[r.ID] = r
	if r.Stage == order.Canary && len(opened) > 0 {
		x.canaryOf, x.canaries = r.ID, opened
	}
}

// eventsOf returns the scenario events that the rollout of an order has reached.
func eventsOf(o *order.Order) []string {
	r := o.Rollout
	list := []string{scenario.Started}
	for _, e := range []struct {
		so   bool
		name string
	}{
		{r.Stage >= order.Canary, scenario.Canary}, {r.Stage >= order.Wave, scenario.Wave}, {r.Stage >= order.Soak, scenario.Soak},
		{r.Status == order.Held, scenario.Held}, {r.Status == order.Finished, scenario.Done}, {r.Status == order.Expired, scenario.Expired},
		{r.Status == order.Aborted, scenario.Aborted}, {r.Status == order.Reverted, scenario.Reverted}, {o.Quarantined(r.Release.Digest), "in-quarantine"},
	} {
		if e.so {
			list = append(list, e.name)
		}
	}
	return list
}

// stepEffectDelay is how long the checker may take to notice the effect of a step.
const stepEffectDelay = 10 * time.Second

// isMet reports whether a condition has become true, ignoring its delay.
func (w *World) isMet(c scenario.Condition) bool {
	switch c.Event {
	case scenario.Joined:
		return w.joined()
	case scenario.HasLeader:
		return len(w.leaders()) > 0
	case scenario.Halted:
		return w.observer.halted.Load()
	case scenario.Stable:
		return w.observer.stable.Load() && time.Since(Start)-time.Duration(w.observer.lastStep.Load()) > stepEffectDelay
	case scenario.Published:
		return w.published(c.Release)
	case scenario.SafeToLeave:
		return w.safeToLeave(c.Release)
	}
	_, ok := w.observer.reachedAt(c)
	return ok
}

// joined reports whether every invited robot has committed a release of each component, except for
// programs that wait for a secret.
func (w *World) joined() bool {
	pending := func(p *payload) bool { return w.truth.stateOf(p).Committed.IsZero() && !p.awaitsSecret() }
	return len(w.allRobots()) > 0 && !slices.ContainsFunc(w.payloads(), pending) && w.observer.order() != nil
}

func (w *World) published(name scenario.Ref) bool {
	c, version := name.Split()
	for _, o := range clone(w, &w.operators) {
		if v := o.view(); v != nil && v.Trust != nil && v.Order != nil && v.Order.Trust == v.Trust.Ref() {
			if _, ok := v.Trust.Release(c, version); ok {
				return true
			}
		}
	}
	return false
}

// safeToLeave reports whether an operator's node shows that the operator can safely go offline, for
// every variant of a release.
func (w *World) safeToLeave(name scenario.Ref) bool {
	r, err := w.releaseNamed(name)
	if err != nil {
		return false
	}
	for _, o := range clone(w, &w.operators) {
		n, err := o.activeNode()
		if err != nil {
			continue
		}
		safe := lists.Count(n.Status().Seeds, func(s node.Seed) bool { return s.Release.Digest == r.Digest() && s.SafeToLeave })
		if safe == len(r.files) {
			w.observer.markReached(scenario.Condition{Event: scenario.SafeToLeave, Release: name})
			return true
		}
	}
	return false
}

// anyView returns the view of any running node that has a roster, or nil.
func (w *World) anyView() *node.View {
	for _, m := range w.machines() {
		if v := m.view(); v != nil && v.Roster != nil {
			return v
		}
	}
	return nil
}

// shipped records a plan that an operator has signed, and the time of the command.
func (x *observer) shipped(p *rollout.Plan, digest manifest.Digest, asked time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.plans[digest], x.commandTimes[digest] = p, asked
}

// planOf returns the plan of a rollout, or nil if no operator of this run signed it.
func (x *observer) planOf(id uint64) *rollout.Plan {
	x.mu.Lock()
	defer x.mu.Unlock()
	o := x.rollouts[id]
	if o == nil {
		return nil
	}
	return x.plans[o.Plan]
}
