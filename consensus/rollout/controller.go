package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// BatchDelay is how long the first relevant report is delayed to batch it with others.
	BatchDelay = 200 * time.Millisecond
	// ProposalTimeout is when a proposal counts as lost. It is then repeated if still needed.
	ProposalTimeout = 5 * time.Second
	// PollInterval is how often a rollout is re-evaluated when no reports arrive.
	PollInterval = 5 * time.Second
	// PulseInterval is the longest time between log entries while a robot's deadline is running.
	// The interval is also limited to half of the maximum step of State.Clock, so that the clock
	// loses no time.
	PulseInterval = 2 * time.Minute
)

// An Event is an input to a Controller. Only this package defines events.
type Event interface {
	fmt.Stringer
	event()
}

// StateChanged signals that a decision was applied. It must be a Controller's first event. The
// Controller retains State, so the caller must not modify it afterwards.
type StateChanged struct{ State *State }

// Reported delivers a robot's verified health report and its signed envelope. A new leader delivers
// every report in its table.
type Reported struct {
	Health *member.Health
	Sealed []byte
}

// Presence lists the robots that the leader cannot reach. It replaces the previous list, and has no
// effect below IntermittentLevel.
type Presence struct{ Offline member.Set }

// Witnessed delivers the voters' lists of offline robots; see State.NeedsWitnesses. It replaces the
// previous lists.
type Witnessed struct{ Witnesses []Witness }

// SnapshotDue signals that the log should be compacted, which requires a certified index.
type SnapshotDue struct{}

// Tick signals that time has passed; see Controller.Deadline.
type Tick struct{}

func (StateChanged) event() {}
func (Reported) event()     {}
func (Presence) event()     {}
func (Witnessed) event()    {}
func (SnapshotDue) event()  {}
func (Tick) event()         {}

func (e StateChanged) String() string { return fmt.Sprintf("state at %d", e.State.Index) }
func (e Reported) String() string {
	return fmt.Sprintf("robot %d: %s %s", e.Health.Robot, e.Health.Phase, e.Health.Result)
}
func (e Presence) String() string  { return "offline: " + robots(e.Offline) }
func (e Witnessed) String() string { return fmt.Sprintf("%d witnesses", len(e.Witnesses)) }
func (SnapshotDue) String() string { return "snapshot due" }
func (Tick) String() string        { return "tick" }

// Controller proposes the next decisions. It runs only on the leader. It does no I/O and reads no
// clock: the caller passes in events and the time, and submits the returned decisions. It is
// deterministic and not safe for concurrent use.
//
// The Controller is untrusted. At worst, a faulty one proposes nothing, or proposes decisions that
// Apply rejects. It has at most one outstanding proposal of each kind, until the state changes or
// ProposalTimeout passes.
type Controller struct {
	state       *State
	inbox       inbox
	offline     member.Set         // from the last Presence
	witnesses   []Witness          // from the last Witnessed
	proposedAt  map[Kind]time.Time // time of the outstanding proposal of each kind
	since       time.Time          // arrival of the first relevant report; zero if none
	emptyAt     int64              // timestamp of the last report selection, if it was empty
	lastAdvance time.Time          // when an advance was last tried
	lastChange  time.Time          // when the state last changed
	due         bool               // a checkpoint is needed, for a snapshot or an unsignable order

	// baseTime is the State.Time observed at local time baseAt. The swarm's time is extrapolated
	// from it while the result is within MaxAheadSeconds of the local time.
	baseTime int64
	baseAt   time.Time
}

// NewController returns a Controller that has no state yet.
func NewController() *Controller {
	return &Controller{inbox: newInbox(), proposedAt: map[Kind]time.Time{}}
}

// Step records e and returns the resulting decisions in order. now is the node's best estimate of
// the time, and must not be earlier than the newest certified order.
func (c *Controller) Step(now time.Time, e Event) []Decision {
	_, isChange := e.(StateChanged)
	switch e := e.(type) {
	case StateChanged:
		c.changed(now, e.State)
	case Reported:
		if c.state != nil && c.state.component(e.Health.Component) != nil {
			c.inbox.add(e)
		}
	case Presence:
		isChange = !slices.Equal(c.offline, normalize(e.Offline))
		c.offline = normalize(e.Offline)
	case Witnessed:
		c.witnesses, isChange = e.Witnesses, len(e.Witnesses) > 0
	case SnapshotDue:
		c.due = true
	}
	if c.state == nil {
		return nil
	}
	var out []Decision
	if d, ok := c.observe(now, e); ok {
		out = append(out, d)
	}
	if d, ok := c.advance(now, isChange); ok {
		out = append(out, d)
	}
	if c.due && c.noneProposed(now, KindCheckpoint) {
		out = append(out, c.propose(now, Decision{Kind: KindCheckpoint}))
	}
	return out
}

// changed handles a newer state.
func (c *Controller) changed(now time.Time, s *State) {
	switch {
	case c.state == nil:
		c.due = s.Index > s.OrderIndex && s.live()
	case s.OrderIndex > c.state.OrderIndex:
		c.due = false
	case s.fillsGap(c.state):
		c.due = true
	}
	if s.live() && (!c.live() || s.batches() != c.state.batches()) {
		c.inbox.opened = s.OrderIndex // may be too late on a new leader; robots soon report again
	}
	if local := now.Unix(); s.Time > c.clock(now) && s.Time <= local+MaxAheadSeconds {
		c.baseTime, c.baseAt = s.Time, now
	}
	c.state, c.lastChange = s, now
	c.due = c.due || s.OrderTime > now.Unix()+MaxAheadSeconds
	clear(c.proposedAt)
}

// clock returns the timestamp for a proposal. If the swarm's time is ahead of the local time by no
// more than the allowed clock skew, clock returns the swarm's time. Otherwise it returns the local
// time.
func (c *Controller) clock(now time.Time) int64 {
	local, swarm := now.Unix(), c.baseTime+int64(now.Sub(c.baseAt)/time.Second)
	if swarm > local+MaxAheadSeconds {
		return local
	}
	return max(local, swarm)
}

// noneProposed reports whether no proposal of kind k is outstanding.
func (c *Controller) noneProposed(now time.Time, k Kind) bool {
	at, found := c.proposedAt[k]
	return !found || now.Sub(at) >= ProposalTimeout
}

func (c *Controller) propose(now time.Time, d Decision) Decision {
	d.Format, d.Time = DecisionFormat, c.clock(now)
	c.proposedAt[d.Kind] = now
	return d
}

// live reports whether any rollout is unfinished.
func (c *Controller) live() bool { return c.state != nil && c.state.live() }

func (s *State) live() bool { return !s.Rollout.ended() || len(s.Beside) > 0 }

// batches returns a number that changes whenever a rollout starts or opens a batch.
func (s *State) batches() uint64 {
	n := s.Rollouts << 32
	for _, r := range s.unfinishedRollouts() {
		n += uint64(r.Batch)
	}
	return n
}

// observe proposes a decision that writes the relevant health reports to the log. To combine
// several reports in one decision, it waits until the first report has been pending for BatchDelay,
// or until MaxObserved reports are pending. It does not wait for the request or the result of a robot that
// switches alone, as voters do.
func (c *Controller) observe(now time.Time, e Event) (Decision, bool) {
	if !c.live() {
		c.since = time.Time{}
		return Decision{}, false
	}
	t := c.clock(now)
	if e, is := e.(Reported); is && c.emptyAt == t && !c.inbox.mayMatter(c.state, e.Health.Robot, t) {
		return Decision{}, false // reports are frequent, and a selection scans all robots
	}
	worth := c.inbox.selectReports(c.state, t)
	c.emptyAt = 0
	switch {
	case len(worth) == 0:
		c.since, c.emptyAt = time.Time{}, t
		return Decision{}, false
	case c.since.IsZero():
		c.since = now
	}
	reported, is := e.(Reported)
	alone := is && c.state.switchesAlone(reported.Health.Robot) && reported.Health.Phase != member.Trial // nothing waits for that report
	if !c.noneProposed(now, KindObserve) || (now.Sub(c.since) < BatchDelay && len(worth) < MaxObserved && !alone) {
		return Decision{}, false
	}
	c.since = time.Time{}
	return c.propose(now, Decision{Kind: KindObserve, Observe: worth}), true
}

// switchesAlone reports whether the open batch of the current rollout consists of this robot.
func (s *State) switchesAlone(robot member.Index) bool {
	return !s.Rollout.ended() && s.Rollout.Open.Count() == 1 && s.Rollout.Open.Has(int(robot))
}

// advance proposes a decision that advances the rollouts if a transition is due. To find out, it
// applies the decision to a copy of the state. If the log has been idle for pulse() while a robot's
// deadline is running, advance also proposes a decision, so that State.Clock keeps advancing.
// Pending health reports are proposed first, and can delay the advance by up to PollInterval.
func (c *Controller) advance(now time.Time, changed bool) (Decision, bool) {
	soon := now.Sub(c.lastAdvance) < PollInterval
	if !c.live() || !c.noneProposed(now, KindAdvance) || (soon && (!changed || !c.since.IsZero())) {
		return Decision{}, false
	}
	c.lastAdvance = now
	d := Decision{Format: DecisionFormat, Kind: KindAdvance, Time: c.clock(now)}
	if c.state.Level >= feature.BypassOffline {
		d.Offline, d.Witnesses = c.offline, c.witnesses
	}
	quiet := now.Sub(c.lastChange) >= c.pulse() && c.ticking()
	next := c.state.Clone()
	err := next.Apply(c.state.Index+1, &d)
	early := err == nil && c.state.premature(next)
	switch {
	case !quiet && (err != nil || early):
		return Decision{}, false
	case early:
		d.Kind, d.Offline, d.Witnesses = KindCheckpoint, nil, nil // only advance the clock
	}
	return c.propose(now, d), true
}

// premature reports whether an advance would end a stage too early. The argument next is the state
// after that advance. It is too early if no robot of the stage has committed the release and at
// least one robot is still on trial.
//
// Apply allows such an advance if robots shut down during their trial and have since returned,
// because the gate waits for those robots only while they are offline. A leader is always free to
// delay a decision, so the Controller waits for the trial to end. The wait is limited to
// StallSeconds, because the program on trial may have been stopped manually.
func (s *State) premature(next *State) bool {
	for _, r := range s.unfinishedRollouts() {
		for _, n := range append(next.unfinishedRollouts(), next.Rollout) {
			if n != nil && n.ID == r.ID && s.withRollout(r).prematureOne(n) {
				return true
			}
		}
	}
	return false
}

func (s *State) prematureOne(n *Rollout) bool {
	r := s.Rollout
	g, watched := r.currentGate()
	if !watched || (n.Stage == r.Stage && n.Wave == r.Wave) || s.Clock-r.BatchAt >= r.Plan.StallSeconds() {
		return false
	}
	touched := minus(intersect(g.cohort, r.Opened), r.Excused)
	if len(s.robotsWith(touched, committed, silent)) > 0 {
		return false
	}
	for _, i := range members(s.robotsWith(touched, inFlight, deferred)) {
		if at, found := r.record(i); found && r.Records[at].Phase == member.Trial {
			return true
		}
	}
	return false
}

// pulse returns the longest allowed time between log entries while a robot's deadline is running.
func (c *Controller) pulse() time.Duration {
	return min(PulseInterval, time.Duration(c.state.maxClockStep())*time.Second/2)
}

// ticking reports whether some robot's deadline may be running.
func (c *Controller) ticking() bool {
	return slices.ContainsFunc(c.state.unfinishedRollouts(), func(r *Rollout) bool {
		return r.Status == order.RollingOff || (r.Status == order.Running && r.Stage > order.Sim) || len(c.state.withRollout(r).switching()) > 0
	})
}

// Deadline returns when Step next needs a Tick, or the zero time if it needs none.
func (c *Controller) Deadline() time.Time {
	var at time.Time
	sooner := func(t time.Time) {
		if at.IsZero() || t.Before(at) {
			at = t
		}
	}
	if c.live() {
		sooner(c.lastAdvance.Add(PollInterval))
		if out, found := c.proposedAt[KindAdvance]; found {
			at = time.Time{}
			sooner(out.Add(ProposalTimeout))
		}
		if !c.since.IsZero() {
			wait := c.since.Add(BatchDelay)
			if out, found := c.proposedAt[KindObserve]; found && out.Add(ProposalTimeout).After(wait) {
				wait = out.Add(ProposalTimeout)
			}
			sooner(wait)
		}
	}
	if c.due {
		sooner(c.proposedAt[KindCheckpoint].Add(ProposalTimeout))
	}
	return at
}

// An unchanged health report is written to the log again at a fraction of the plan's silence
// deadline. The deadline is divided by inFlightDivisor for a robot that is switching, and by
// idleDivisor for any other robot.
const (
	inFlightDivisor = 4
	idleDivisor     = 2
)

// refreshInterval returns the seconds of State.Clock after which a robot's report is logged again.
func refreshInterval(p *Plan, switching bool) int64 {
	if switching {
		return max(int64(p.SilenceDeadlineSeconds)/inFlightDivisor, 1)
	}
	return max(int64(p.SilenceDeadlineSeconds)/idleDivisor, 1)
}

// clockAt returns the value of Clock after a decision with timestamp t.
func (s *State) clockAt(t int64) int64 {
	return s.Clock + max(0, min(t-s.Time, s.maxClockStep()))
}

// currentGate returns the gate of the current stage, if the stage has one.
func (r *Rollout) currentGate() (gate, bool) {
	if r.Stage < order.Canary || r.Stage > order.Soak {
		return gate{}, false
	}
	return r.gateOf(r.Stage, r.Wave), true
}
