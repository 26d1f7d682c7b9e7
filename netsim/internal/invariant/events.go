package invariant

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// This file checks events: new orders, switches and operator commands.

// slotFindings converts a verification error of a slot into findings. The slot is verified just
// before its release starts to run.
func slotFindings(p *Payload, wrong error) []finding {
	switch {
	case wrong == nil:
		return nil
	case errors.Is(wrong, ErrNotAgreed):
		return []finding{newFinding("only-agreed-bytes", "%s: %v", p.Robot.Name, wrong)}
	}
	return []finding{newFinding("verified-first", "%s: %v", p.Robot.Name, wrong)}
}

// proofOf returns the proof of the order in a view, or nil if there is no order.
func proofOf(v *node.View) *proof {
	if v == nil || v.Order == nil || v.Genesis == nil {
		return nil
	}
	_, chain, newest := v.Proof()
	return &proof{genesis: v.Genesis, digest: v.GenesisRef, chain: chain, newest: newest}
}

// highWatermarkOf returns the monotonic counters of a view.
func highWatermarkOf(v *node.View) highWatermark {
	h := highWatermark{Position: PositionOf(v), view: v, roster: v.RosterRef.Epoch, halt: v.HaltCounter()}
	if v.Order != nil {
		h.rosterDecided = v.Order.Roster == v.RosterRef
	}
	if v.Trust != nil {
		t := v.Trust.Ref()
		h.root, h.targets, h.snapshot, h.timestamp = t.Root, t.Targets, t.Snapshot, t.Timestamp
		if me := v.Me(); me == nil || me.Role != member.Operator || v.Order != nil && v.Order.Trust == t {
			h.decidedRoot, h.decidedTargets = t.Root, t.Targets
		}
	}
	return h
}

// OnBadDisk records that a machine's disk damages synced writes. Its node may then forget any state.
func (c *Checker) OnBadDisk(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.badDisks[name] = true
}

// verifiedProblems checks a view of a machine's node, and records its order.
func (c *Checker) verifiedProblems(m *Machine, v *node.View) (list []finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := highWatermarkOf(v)
	if c.badDisks[m.Name] {
		delete(c.highWatermarks, m)
	}
	list = c.checkChangesKept(m, v)
	floor := c.highWatermarks[m]
	if c.cfg.MaySplit {
		floor = floor.afterMerge(now)
	}
	if c.leftDismissedGenesis(m, v, floor) {
		floor.Position = Position{}
	}
	if c.hasDismissedFreezer(v, floor.view) {
		floor.halt = 0
	}
	for _, fall := range floor.regressions(now) {
		list = append(list, newFinding("never-backwards", "%s: %s", m.Name, fall))
	}
	if was := floor.pointer.Generation; now.pointer.Generation < was {
		list = append(list, newFinding("one-generation", "%s has seen generation %d, but follows generation %d", m.Name, was, now.pointer.Generation))
	}
	c.reachIf(m.Starts() > 1 && c.highWatermarks[m].pointer.Index > 0, "never-backwards")
	c.reachIf(now.pointer.Generation > 1, "one-generation")
	now.decidedRoot = max(now.decidedRoot, min(floor.decidedRoot, floor.root))
	now.decidedTargets = max(now.decidedTargets, min(floor.decidedTargets, floor.targets))
	c.highWatermarks[m] = now
	p := proofOf(v)
	if p == nil {
		return list
	}
	_, known := c.orders.at[p.position()]
	if !known {
		list = append(list, overLimit(m.Name, sizesOf(v))...)
	}
	c.reachIf(known && v.Order.Index > 0, "one-order")
	if _, seen := c.orders.genesis[p.digest]; !seen {
		p.signer = GenesisSigner(v)
	}
	more, over := c.orders.learn(m.Name, p, c.now())
	list = append(list, more...)
	r := v.Order.Rollout
	if r == nil {
		return list
	}
	plan := c.plans[r.Plan]
	if plan == nil {
		return list
	}
	c.reachIf(c.orders.predecessor(v.Order, c.orders.rollouts[keyOf(r)]) != nil, "one-active-rollout")
	c.reachIf(r.Opened.Count() > 0, "same-cohort")
	c.reachIf(!r.Status.Final() && r.Open.Count() > 0 && (v.Halted || r.Status == order.Held), "stop-stops")
	var away member.Set
	if v.Order.Level >= feature.BypassOffline && plan.outsideCohorts(r, c.skipped[keyOf(r)], nil) != "" {
		away = c.wasAway(plan)
	}
	if text := plan.outsideCohorts(r, c.skipped[keyOf(r)], away); text != "" && c.orders.rollouts[keyOf(r)].voters == plan.voters {
		list = append(list, newFinding("same-cohort", "%s: %s", m.Name, text))
	}
	for _, stage := range over {
		list = append(list, c.checkPassedStage(v, plan, r, stage)...)
	}
	return list
}

// checkPassedStage checks that a stage that the rollout has left really met its gate, the plan's
// conditions for moving on. The caller holds mu.
func (c *Checker) checkPassedStage(v *node.View, plan *signedPlan, r *order.Rollout, s stageRecord) []finding {
	gate, has := gateOf(plan.plan, s.stage)
	if !has || c.resumed[keyOf(r)] {
		return nil // resuming overrides the gate
	}
	c.cfg.World.Exercised("gate-first")
	robots := s.opened
	if s.stage != order.Soak {
		robots = robots.Minus(c.orders.rollouts[keyOf(r)].openedBefore(s.stage, s.wave))
	}
	skipped := c.skipped[keyOf(r)]
	// A skip may reach the voters after the stage has passed, so the skipped canaries must then have met the gate.
	unreplaced := s.stage == order.Canary && robots.Minus(skipped).Count() == 0 && plan.hasSubstitute(skipped)
	if !unreplaced {
		robots = robots.Minus(skipped)
	}
	earliestPass := c.orders.rollouts[keyOf(r)].earliestChange(c.now())
	var results []robotResult
	for _, i := range robots.All() {
		if v.Roster == nil || i >= len(v.Roster.Members) {
			continue
		}
		name := string(v.Roster.Members[i].ID)
		robot := c.machine(name)
		if robot == nil {
			continue
		}
		if c.adversaries[name] { // it can report any run time
			results = append(results, robotResult{robot: name, held: 365 * 24 * time.Hour, activated: true, present: true})
			continue
		}
		for _, p := range robot.Payloads {
			if p.Component != r.Component {
				continue
			}
			h := c.historyOf(p)
			t := h.release(r.Release.Digest)
			// A robot that continues an interrupted trial, or whose settings follow without a batch, counts as
			// deferred until the leader learns of its commit.
			deferred := h.trying == r.Release && (h.interrupted || p.StoppedByHand() || h.outsideBatch) && t.longest(earliestPass) < reportDelay
			if t.reverted && p.isSettings() && c.failsByItself(robot) {
				continue // the failure proves nothing about the settings, so the robot counts as deferred
			}
			leavesByHand := h.leftByHand == r.Release && !h.trying.IsZero() && h.trying != r.Release // that trial has not ended yet
			up := time.Since(robot.StartedAt())
			// The leader may still list the robot as offline, or as shut down.
			justStarted := plan.plan.HoldsOnSilence() && up < limitsOf(c.cfg.Profile, 1).order || robot.Returned() && up < reportDelay
			results = append(results, robotResult{
				robot: name, held: t.longest(c.now()), activated: t.activated, reverted: t.reverted || leavesByHand,
				present: robot.Up() && !justStarted && v.Roster.At(member.Index(i)) != nil, late: deferred || c.orders.rollouts[keyOf(r)].late.Has(i),
			})
		}
	}
	soaked := func(t robotResult) bool { return t.activated && t.held >= time.Duration(gate.SoakSeconds)*time.Second }
	if unreplaced && !slices.ContainsFunc(results, soaked) {
		return []finding{newFinding("gate-first", "rollout %d passed the canary stage although all canaries were skipped and none was replaced", r.ID)}
	}
	n := robots.Count()
	if i := cohortAt(s); i < len(plan.cohorts) {
		n = plan.cohorts[i].Count()
	}
	if s.stage == order.Soak {
		n = plan.eligible.Count()
	}
	if text := gateNotMet(gate, n, results); text != "" {
		return []finding{newFinding("gate-first", "rollout %d passed %s too early: %s", r.ID, format.Stage(&order.Rollout{Stage: s.stage, Wave: s.wave}), text)}
	}
	return nil
}

// cohortAt returns the index in signedPlan.cohorts for a canary stage or wave.
func cohortAt(s stageRecord) int {
	if s.stage == order.Wave {
		return int(s.wave)
	}
	return 0
}

// OnActivate checks a switch at the moment that it happens. The argument was holds the state before
// the switch, and the argument back is true for a rollback.
func (c *Checker) OnActivate(p *Payload, was PayloadState, to install.Payload, back bool) {
	list := slotFindings(p, p.Verify(to))
	c.mu.Lock()
	slot := c.historyOf(p).slot
	c.mu.Unlock()
	var intact error
	if !was.Committed.IsZero() && !back {
		intact = p.Verify(install.Payload{Slot: slot, Release: was.Committed})
	}
	v := p.Robot.LastView()
	if v != nil {
		list = append(list, c.verifiedProblems(p.Robot, v)...)
	}
	c.mu.Lock()
	h := c.historyOf(p)
	list = append(list, c.checkNotRefused(p, was, to.Release)...)
	list = append(list, c.checkUpdateKept(p, v, was.Committed, to.Release)...)
	if back {
		list = append(list, c.checkRevert(p, h, was, to.Release)...)
	} else {
		forgotten := c.badDisks[p.Robot.Name] && to.Release == was.Committed // the record of the commit was damaged
		if text := h.switchProblem(p.Robot.Name, was, to.Slot, intact); text != "" && !forgotten {
			list = append(list, newFinding("good-slot", "%s", text))
		}
		list = append(list, c.checkSwitch(p, h, v, was, to.Release)...)
		h.noteUpdate(v, p.Component, to.Release)
	}
	c.mu.Unlock()
	c.report(list)
}

// checkRevert checks a rollback on one robot. The caller holds mu.
func (c *Checker) checkRevert(p *Payload, h *payloadHistory, was PayloadState, to manifest.Ref) []finding {
	now := c.now()
	c.cfg.World.Exercised("good-slot")
	if was.Trial && !h.trying.IsZero() {
		h.release(h.trying.Digest).reverted = true
	}
	if !was.Committed.IsZero() && was.Committed.Digest != to.Digest {
		h.endCommit(was.Committed.Digest, now)
		h.release(was.Committed.Digest).reverted = true
	}
	h.out, h.trying, h.begun, h.served = 0, manifest.Ref{}, now, 0
	if text := h.rollbackProblem(p.Robot.Name, to); text != "" {
		return []finding{newFinding("good-slot", "%s", text)}
	}
	return nil
}

// checkSwitch checks a switch to a new release. The caller holds mu.
func (c *Checker) checkSwitch(p *Payload, h *payloadHistory, v *node.View, was PayloadState, to manifest.Ref) (list []finding) {
	resumes := was.Trial && len(was.Ran) > 0 && was.Ran[len(was.Ran)-1] == to.Digest
	t := h.release(to.Digest)
	t.activated, t.reverted = true, false
	if v == nil {
		return []finding{newFinding("permitted-switch", "%s activates %s without any swarm state", p.Robot.Name, to)}
	}
	h.trying, h.begun, h.served, h.interrupted = to, c.now(), 0, false
	if h.returnsByHand(was, to) { // it needs no rollout and no voter, and refusal-lasts covers its target
		h.out = 0
		return nil
	}
	follows := p.isSettings() && c.followsProgram(p.Robot, to) // the program's switch was checked
	h.formality = follows || p.isSettings() && changesNoValue(p.Robot, was.Committed, to)
	installed := slices.ContainsFunc(p.Robot.Payloads, func(q *Payload) bool { return !q.isSettings() && len(c.historyOf(q).good) > 0 })
	if was.Committed.IsZero() || follows || !installed { // the switch takes no program out of service
		h.out = 0
	} else if !resumes {
		h.out = p.Robot.Starts()
	}
	s := &switching{robot: p.Robot.Name, me: v.Self, component: p.Component, from: was.Committed, to: to, order: v.Effective(), stopped: haltReason(v), follows: follows}
	h.outsideBatch = follows && s.rollout() != nil && !s.rollout().Open.Has(int(v.Self))
	permitsItself := !installed && v.Electorate.Has(v.Self) // any voter may permit a first install
	if !s.leavesBlocked() && !follows && !permitsItself {   // a rollback needs no voter
		s.noVoter = c.noVoterReachable(p.Robot, v)
	}
	s.selected = c.maySelect(p.Component, v.Self, to)
	s.selected = s.selected || p.isSettings() && c.isCarried(to, v.Self)
	if pr := proofOf(v); pr != nil {
		s.proofErr = pr.check(c.orders.links)
	}
	if resumes {
		return nil // the switch was permitted before a restart
	}
	c.reachIf(!s.from.IsZero(), "permitted-switch")
	c.reachIf(p.isSettings() && c.keepsValues(p.Robot, to), "no-needless-restart")
	check := func(invariant, prefix, problem string) {
		if problem != "" {
			list = append(list, finding{invariant, prefix + problem})
		}
	}
	robot, activates := p.Robot.Name+": ", fmt.Sprintf("%s activates %s", p.Robot.Name, to)
	check("permitted-switch", activates+": ", s.forbidden())
	if x := c.promises[p.Robot]; v.Order != nil && x.brokenBy(premiseOf(v), s.from.Digest) {
		check("explain-is-true", activates+", although ", x.text)
	}
	check("stop-stops", activates+": ", s.ignoredHalt())
	check("never-backwards", robot, s.downgrade())
	if text := c.orders.notInBatch(s); !c.rollbacks.isTarget(to) {
		check("cohort-only", robot, text)
	}
	if o := v.Order; o != nil && o.Rollout != nil && o.Rollout.Release == to {
		check("cohort-only", robot, c.tooManyCanaries(o, PositionOf(v), v.Self))
	}
	if follows {
		return list
	}
	check("in-step", "", c.outOfStep(p, s))
	return append(list, c.checkService(s, v.GenesisRef)...)
}

// ackWindow is the time after a new order appears in which a voter may still have granted a switch
// under the previous order.
const ackWindow = 2 * time.Second

// isRecent reports whether the newest order has appeared within ackWindow, given a voter's order at p. An order
// that the checker has not seen has appeared since the last poll. The caller holds mu.
func (c *Checker) isRecent(p Position) bool {
	return c.orders.position.Before(p) || c.now()-c.orders.since < ackWindow
}

// noVoterReachable checks that a voter other than robot m could have permitted the switch that m
// has just made. That requires a reachable voter whose order is not newer than the robot's order.
// It returns "" if there is such a voter, and a description of the violation otherwise. The caller
// holds mu.
func (c *Checker) noVoterReachable(m *Machine, v *node.View) string {
	if v.Order == nil || v.Roster == nil || len(v.Electorate.Voters) == 1 {
		return ""
	}
	best := "the robot cannot reach any voter"
	if met, ok := c.voterReachable[m]; ok && c.now()-met <= reachWindow {
		return ""
	}
	for _, voter := range c.voters(v) {
		if voter.Node() == nil && voter.WasOn(reachWindow) {
			return ""
		}
	}
	for _, voter := range c.reachableVoters(m, v) {
		u := voter.View()
		if u == nil || !PositionOf(v).Before(PositionOf(u)) || c.isRecent(PositionOf(u)) {
			return "" // nil means an adversary, or a voter that has just gone down
		}
		best = fmt.Sprintf("the robot is at state %s, but every reachable voter has a newer state", v.Pointer())
	}
	return best
}

// haltReason returns why a node has suspended updates, or "".
func haltReason(v *node.View) string {
	switch {
	case v.Alarm != "":
		return "the robot has raised an alarm: " + v.Alarm
	case v.Halted:
		return underHalt
	}
	return ""
}

// checkService checks the number of robots and voters that an update has taken out of service. It
// does not count robots that have since been switched off, are shutting down, or whose program a
// person has stopped. The caller holds mu.
func (c *Checker) checkService(s *switching, genesis manifest.Digest) (list []finding) {
	var inPlan, voting member.Set
	var underWay []*rolloutHistory // robots that any of these has switched count against the plan
	if s.order != nil {
		underWay = c.orders.underWay(s.order)
	}
	for p, h := range c.histories {
		v := p.Robot.View()
		if h.out != p.Robot.Starts() || !p.Robot.Up() || v == nil || p.StoppedByHand() {
			continue
		}
		if c.cfg.MaySplit && v.GenesisRef != genesis {
			continue // the voters of another history have permitted its update
		}
		// The others refuse a revoked voter, so the quorum is the same whether it runs or restarts.
		if !c.cfg.World.Revoked(p.Robot.Name) {
			voting = voting.With(int(v.Self))
		}
		if h.trying.Digest == s.to.Digest || slices.ContainsFunc(underWay, func(x *rolloutHistory) bool { return x.last.Rollout.Release.Digest == h.trying.Digest }) {
			inPlan = inPlan.With(int(v.Self))
		}
	}
	if r := s.rollout(); r != nil && !r.Status.Final() {
		if plan := c.plans[r.Plan]; plan != nil {
			c.reachIf(plan.eligible.Minus(r.Opened).Count() > 0, "cohort-only")
			c.reachIf(inPlan.Count() >= plan.batchLimit(), "enough-in-service")
			if text := plan.tooManyOut(inPlan.Minus(c.skipped[keyOf(r)])); text != "" {
				list = append(list, newFinding("enough-in-service", "when %s activates %s: %s", s.robot, s.to, text))
			}
		}
	}
	if s.order != nil && s.order.Electorate.Has(s.me) && !(s.leavesBlocked() && c.rollbacks.lackedQuorum(c.now())) {
		c.reachIf(!s.from.IsZero() && len(s.order.Electorate.Voters) > 1, "quorum-kept")
		if text := quorumAtRisk(&s.order.Electorate, voting); text != "" {
			list = append(list, newFinding("quorum-kept", "when %s activates %s: %s", s.robot, s.to, text))
		}
	}
	return list
}

// OnShip records a plan that an operator proposes. v is the operator's view, which provides the
// roster and the voters.
func (c *Checker) OnShip(p *rollout.Plan, digest manifest.Digest, rel *manifest.Release, v *node.View) {
	s := plannedCohorts(p, digest, rel, v.Roster, &v.Order.Electorate)
	for _, r := range c.robots() {
		c.reachIf(!c.release(rel.Digest()).fits(r.Model), "only-agreed-bytes")
		if r.Node() == nil {
			s.off[r] = r.Starts()
		} else if at := r.View(); at != nil && !at.Votes() && s.includes(at.Self) && s.eligible.Minus(p.Choice.Together).Minus(p.Choice.Last).Has(int(at.Self)) {
			s.present = s.present.With(int(at.Self))
		}
	}
	s.longOffline, s.shipped = c.longOffline(), time.Now()
	c.requestUpdates(s, v)
	if p.DespiteQuarantine {
		c.changes.AllowBlocked(p.Release)
		c.changes.AllowBlocked(p.Settings)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plans[digest], c.orders.expires[digest], c.orders.replaces[digest] = s, p.Expires, p.Choice.Replaces
	c.orders.partial[digest] = p.Choice.Only.Count() > 0
}

// OnResume records that an operator resumes a rollout.
func (c *Checker) OnResume(r *node.RolloutView) {
	id := rolloutKey{r.ID, r.Plan}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumed[id] = true
	delete(c.paused, id)
}

// OnPause records that an operator pauses a rollout.
func (c *Checker) OnPause(r *node.RolloutView) {
	id := rolloutKey{r.ID, r.Plan}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused[id] = true
}
