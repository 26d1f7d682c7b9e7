package rollout

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// A swarm models robots that follow orders and a leader that receives their reports with a delay.
// It has no network, so thousands of rollouts take seconds.
type swarm struct {
	*rig
	rng    *rand.Rand
	leader *Controller
	parts  []*part
	mail   []letter
	bad    map[manifest.Digest]bool // releases that fail on every robot
	off    map[member.Index]int64   // when each offline robot returns
	boots  map[member.Index]uint64
	ended  map[uint64]bool // rollouts that orders have shown as ended, or that were replaced
}

// A part is one component of one robot.
type part struct {
	robot     member.Index
	component string
	runs      manifest.Ref // committed
	tries     manifest.Ref // on trial; zero is none
	rollout   uint64       // rollout of the trial; 0 is none
	since     int64        // start of the preparation, trial or commit
	prepares  manifest.Ref
	asks      bool         // staged, and waiting for its group
	failed    manifest.Ref // last release that it rolled back
	said      int64        // time of its last report
	missed    bool         // it was offline, so the leader may not have counted it
}

// A letter is a report in transit.
type letter struct {
	at     int64
	health *member.Health
	sealed []byte
}

func newSwarm(t *testing.T, seed uint64, robots int, components ...string) *swarm {
	s := &swarm{rig: newRig(t, robots, 3, 1), rng: rand.New(rand.NewPCG(seed, 7)), leader: NewController(), bad: map[manifest.Digest]bool{}, off: map[member.Index]int64{}, boots: map[member.Index]uint64{}, ended: map[uint64]bool{}}
	s.at([]uint{ChoiceLevel, RecoveryLevel}[seed%2])
	for _, c := range components {
		first := s.release(c+"-0", 1, func(r *manifest.Release) { r.Component = c })
		require.NoError(t, s.apply(s.startOf(c+"-0")))
		s.finish()
		s.look()
		for i := range robots {
			s.parts = append(s.parts, &part{robot: member.Index(i), component: c, runs: first.Ref(), since: s.now})
		}
	}
	s.plan.BatchPermille, s.plan.BatchMax = 0, 2
	s.plan.CanaryGate, s.plan.WaveGate, s.plan.SoakGate = Gate{SoakSeconds: 20, OnFail: Revert}, Gate{MaxFailures: 1, SoakSeconds: 10, OnFail: Revert}, Gate{MaxFailures: 1, SoakSeconds: 30, OnFail: Revert}
	s.plan.MinHealthySeconds, s.plan.HealthyDeadlineSeconds, s.plan.SilenceDeadlineSeconds, s.plan.InstallDeadlineSeconds = 5, 60, 120, 300
	s.step(StateChanged{State: s.state.Clone()})
	return s
}

// step passes an event to the leader and applies its decisions.
func (s *swarm) step(e Event) {
	for _, d := range s.leader.Step(time.Unix(s.now, 0), e) {
		_ = s.stamped(d.Time, &d)
		s.look()
		s.step(StateChanged{State: s.state.Clone()})
	}
}

// look records what orders show.
func (s *swarm) look() {
	if r := s.state.Rollout; r != nil {
		s.ended[r.ID] = s.ended[r.ID] || r.Status.Final()
	}
	for _, r := range s.state.openRollouts() {
		s.ended[r.Plan.Choice.Replaces] = true
	}
}

// say sends a part's report, which reaches the leader a little later.
func (s *swarm) say(p *part) {
	s.sequence[p.robot]++
	h := &member.Health{
		Format: 1, Robot: p.robot, Boot: 1 + s.boots[p.robot], Sequence: s.sequence[p.robot], Component: p.component, Generation: 1, Order: s.state.OrderIndex, Level: s.state.Level,
		Release: p.runs.Digest, Running: p.runs.Digest, Phase: member.Committed, Result: member.Good, Healthy: uint32(s.now - p.since),
	}
	switch {
	case !p.tries.IsZero():
		h.Release, h.Running, h.Phase, h.Result, h.Healthy = p.tries.Digest, p.tries.Digest, member.Trial, member.Unknown, 0
	case !p.prepares.IsZero():
		h.Release, h.Phase, h.Result, h.Healthy = p.prepares.Digest, member.Staged, member.Unknown, 0
		if p.asks {
			h.Phase = member.Armed
		}
	case !p.failed.IsZero():
		h.Release, h.Phase, h.Result, h.Healthy, h.Reason = p.failed.Digest, member.Reverted, member.Failed, 0, "probe"
	}
	p.said = s.now
	s.mail = append(s.mail, letter{s.now + int64(s.rng.IntN(5)), h, h.Seal(swarmID).Sign(robotKey(p.robot)).Encode()})
}

// act makes a part follow the newest order.
func (s *swarm) act(p *part) {
	o := s.state.Order()
	t := TargetFor(o, p.robot, p.component, p.runs)
	busy := false // a robot switches one component at a time
	for _, q := range s.parts {
		busy = busy || q != p && q.robot == p.robot && !q.tries.IsZero()
	}
	if asks := p.asks; p.gathers(s.state, &t) != asks {
		s.say(p)
	}
	switch {
	case !p.tries.IsZero():
		goesOn := t.Release == p.tries && t.May == MayArm || t.Cause == Stay && GoesOn(o, p.component, p.tries)
		switch {
		case !goesOn: // it abandons the update
			p.tries, p.rollout = manifest.Ref{}, 0
		case s.now-p.since >= 5 && s.bad[p.tries.Digest]:
			p.failed, p.tries, p.rollout = p.tries, manifest.Ref{}, 0
		case s.now-p.since >= 5:
			p.runs, p.tries, p.failed, p.rollout, p.since = p.tries, manifest.Ref{}, manifest.Ref{}, 0, s.now
		default:
			return
		}
	case t.Cause == Stay || t.Release == p.failed:
		if p.prepares.IsZero() {
			return
		}
		p.prepares = manifest.Ref{}
	case t.Cause == GoingBack:
		p.runs, p.since, p.prepares = t.Release, s.now, manifest.Ref{}
	case p.prepares != t.Release:
		p.prepares, p.since = t.Release, s.now
	case t.May == MayArm && !busy && s.rng.IntN(4) == 0 && !p.asks && (t.Cause != InRollout || s.isOpen(o.Rollout.ID, p)):
		p.missed = false
		p.tries, p.prepares, p.since = t.Release, manifest.Ref{}, s.now
		if t.Cause == InRollout {
			p.rollout = o.Rollout.ID
		}
	default:
		return
	}
	s.say(p)
}

// gathers records whether a part is ready and waiting for its group.
func (p *part) gathers(s *State, t *Target) bool {
	p.asks = false
	if r := s.Rollout; r != nil && t.Cause == InRollout && t.May == MayArm && p.prepares == t.Release && p.tries.IsZero() {
		_, p.asks, _ = s.Awaits(r.ID, p.robot)
	}
	return p.asks
}

// isOpen returns a voter's response to a part's request to switch.
func (s *swarm) isOpen(id uint64, p *part) bool {
	_, gathers, open := s.state.Awaits(id, p.robot)
	return open && !gathers
}

// mostAtOnce checks that no more robots switch than the plans allow, except for a group that
// switches together.
func (s *swarm) mostAtOnce(t *testing.T, seed uint64) {
	if now := s.between(); len(minus(now, together)) > 0 {
		require.LessOrEqual(t, now.Count(), 2, "seed %d: %v: %s", seed, now.All(), s)
	}
}

// together is the group used by plans with Choice.Together.
var together = setOf(4, 5, 6, 7)

// second advances the swarm by one second.
func (s *swarm) second() {
	s.now++
	for _, i := range s.rng.Perm(len(s.parts)) {
		p := s.parts[i]
		if s.off[p.robot] > s.now {
			p.missed = !p.tries.IsZero()
			continue
		}
		s.act(p)
		if s.now-p.said >= 10 {
			s.say(p)
		}
	}
	var later []letter
	for _, l := range s.mail {
		if l.at > s.now {
			later = append(later, l)
			continue
		}
		s.step(Reported{Health: l.health, Sealed: l.sealed})
	}
	s.mail = later
	s.step(Tick{})
}

// between returns the robots that are on trial for a rollout.
func (s *swarm) between() (out member.Set) {
	for _, p := range s.parts {
		if p.rollout != 0 && !p.missed {
			out = out.With(int(p.robot))
		}
	}
	return out
}

func (s *swarm) String() string {
	text := Explain(s.state.Order())
	for _, r := range s.state.Beside {
		text += fmt.Sprintf("; beside %d of %s, %s in %s", r.ID, r.Plan.Component, r.Status, r.Stage)
	}
	return text
}

// With any operator commands on two components, no more robots switch at once than the plans allow,
// and all rollouts end. Each robot ends up on the active release or on one that it may keep.
func TestSwarmOfTwoComponents(t *testing.T) {
	slowtest.Skip(t)
	for seed := range uint64(24) {
		s := newSwarm(t, seed, 8, "app", "maps")
		for n := uint64(2); n < 24; {
			if s.rng.IntN(15) == 0 {
				s.decide(&n)
			}
			if i := member.Index(s.rng.IntN(8)); s.rng.IntN(100) == 0 && s.off[i] <= s.now {
				s.off[i] = s.now + int64(s.rng.IntN(300))
				s.boots[i]++
			}
			if s.rng.IntN(200) == 0 { // leader change
				s.leader = NewController()
				s.step(StateChanged{State: s.state.Clone()})
			}
			s.second()
			s.mostAtOnce(t, seed)
		}
		for n := 0; s.state.live(); n++ {
			require.Less(t, n, 20_000, "seed %d: no end: %s", seed, s)
			if n%600 == 599 {
				for _, r := range s.state.openRollouts() {
					_ = s.apply(&Decision{Kind: KindIntent, Intent: s.intent(Intent{Verb: VerbResume, Rollout: r.ID})})
					s.step(StateChanged{State: s.state.Clone()})
				}
			}
			s.second()
			s.mostAtOnce(t, seed)
		}
		for range 400 {
			s.second()
		}
		for id := range s.state.Rollouts {
			require.True(t, s.ended[id+1], "seed %d: nobody was told how rollout %d ended: %s", seed, id+1, s)
		}
		for _, p := range s.parts {
			c := s.state.component(p.component)
			kept := false
			for _, k := range s.state.Kept {
				kept = kept || k.Digest == p.runs.Digest
			}
			require.True(t, p.runs == c.Active || kept || p.failed == c.Active, "seed %d: robot %d runs %s, active is %s: %s", seed, p.robot, p.runs, c.Active, s)
			require.False(t, s.state.quarantined(p.runs.Digest), "seed %d: robot %d runs %s", seed, p.robot, p.runs)
		}
	}
}

// decide issues a random operator command.
func (s *swarm) decide(n *uint64) {
	component := []string{"app", "maps"}[s.rng.IntN(2)]
	open := s.state.unfinishedOf(component)
	intent := func(in Intent) {
		_ = s.apply(&Decision{Kind: KindIntent, Intent: s.intent(in)})
	}
	switch what := s.rng.IntN(10); {
	case open == nil || what < 4:
		name := fmt.Sprint(component, "-", *n)
		rel := s.release(name, *n, func(r *manifest.Release) { r.Component = component })
		s.bad[rel.Digest()] = s.rng.IntN(4) == 0
		*n++
		c := Choice{}
		switch s.rng.IntN(6) {
		case 0:
			c.Only = setOf(1, 2, 4, 5)
		case 1:
			c.Together = together
		}
		if open != nil {
			c.Replaces = open.ID
		}
		if !c.IsZero() {
			c.Generation = 1
		}
		s.plan.Choose(c)
		_ = s.apply(s.startOf(name))
	case what == 4:
		intent(Intent{Verb: VerbRollback, Rollout: open.ID})
	case what == 5:
		intent(Intent{Verb: VerbSkip, Rollout: open.ID, Robots: new(setOf(member.Index(s.rng.IntN(8))))})
	case what == 6:
		intent(Intent{Verb: VerbPause, Rollout: open.ID})
	case open.Status == order.Held:
		intent(Intent{Verb: VerbResume, Rollout: open.ID})
	}
	s.look()
	s.step(StateChanged{State: s.state.Clone()})
}
