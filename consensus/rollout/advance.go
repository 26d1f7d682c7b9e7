package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// RetrySeconds is the delay before a stage retries its deferred robots, counted from the opening of
// its last batch. A stage retries them only if too few robots have run the release for its gate to
// pass. From RecoveryLevel on, robots that report that they are ready are retried sooner.
const RetrySeconds = 600

// advanceOne performs every transition that is due in s.Rollout: evaluating the gates, closing or
// opening a batch, entering the next stage, or ending. If none is due it returns ErrNotYet with the
// reason.
func (s *State) advanceOne() error {
	r := s.Rollout
	if r == nil || r.Status.Final() {
		return fmt.Errorf("%w: no rollout is in progress", ErrNoRollout)
	}
	moved := s.enforceGates()
	if r.Status == order.RollingOff {
		return s.finishRollback(moved)
	}
	for why := ""; ; moved = true {
		if why = s.step(); why != "" {
			if !moved {
				return notYet(why)
			}
			return nil
		}
		if r.Status.Final() {
			return nil
		}
	}
}

// step performs one transition, or returns the reason for waiting. Each transition opens a batch,
// enters a stage or changes the status, so repeated calls terminate.
func (s *State) step() (wait string) {
	r := s.Rollout
	s.updateDeferred()
	switch {
	case s.expired():
		s.expire()
		return ""
	case r.Status == order.Held:
		return r.inOrder().Why(nil).String()
	case s.Time > r.LeaseUntil && r.LeaseUntil > 0 && r.Plan.OnOperatorLost == Hold:
		s.holdByLease("")
		return ""
	}
	if r.Stage == order.Verify {
		switch why := s.needsWait(r); why.Code() {
		case cause.RolloutAwaitsNeed:
			return why.String()
		case cause.RolloutNeedLost:
			s.end(order.Reverted, why)
			return ""
		}
		r.Awaited = nil
		s.enterStage(r.nextStage(r.Stage, r.Wave))
		return ""
	}
	if s.fillVacancies() || s.followWindows() || s.gather() {
		return ""
	}
	if r.gathers() {
		return fmt.Sprintf("%s: waiting for %s to be ready, because the robots of this batch update together", stageDisplayName(r.Stage, r.Wave), robots(s.unready()))
	}
	if open := s.unsettled(); len(open) > 0 {
		return fmt.Sprintf("%s: waiting for %s to finish updating", stageDisplayName(r.Stage, r.Wave), robots(open))
	}
	if why := s.stalled(); why != nil {
		r.Open = nil // the batch has timed out; a resume excuses its robots
		s.hold(ByStall, why)
		return ""
	}
	if s.closeMissedBatch() {
		return ""
	}
	if len(r.Open) > 0 && len(s.interruptedRobots()) > 0 {
		r.Open = nil // so that orders show the reason
		return ""
	}
	if batch, why, closed := s.nextBatch(); len(batch) > 0 {
		s.openBatch(batch)
		return ""
	} else if closed {
		return ""
	} else if why != "" {
		return why
	}
	if len(r.Open) > 0 {
		r.Open = nil
		return ""
	}
	return s.passStage()
}

// updateDeferred recomputes Rollout.Deferred, the robots that were in a batch but could not switch.
// While any robot of the open batch is waiting or switching, the robots of that batch are left out.
func (s *State) updateDeferred() {
	r := s.Rollout
	s.releaseRecalled()
	r.Deferred = s.robotsWith(r.Opened, deferred)
	if len(s.unsettled()) > 0 {
		r.Deferred = minus(r.Deferred, r.Open)
	}
}

// nextBatch selects the next batch to open. If no batch can open yet, the result why gives the
// reason for waiting. If the stage needs no more batches, why is "". The result closed is true if
// nextBatch closed the batch of another rollout to let this rollout go next.
func (s *State) nextBatch() (batch member.Set, why string, closed bool) {
	r := s.Rollout
	if (r.Stage == order.Soak && s.Level < feature.ExtraTurns) || s.Time > r.Plan.Expires || s.windowClosed() {
		return nil, "", false
	}
	if len(r.Recalled) > 0 {
		return nil, fmt.Sprintf("%s: waiting for a report from %s, which may have started to update", stageDisplayName(r.Stage, r.Wave), robots(r.Recalled)), false
	}
	candidates := minus(minus(r.cohort(), r.Opened), s.bypassed())
	if len(candidates) == 0 && (r.Stage == order.Canary || r.Stage == order.Wave) && s.Clock-r.BatchAt >= RetrySeconds && s.lacksEvidence() {
		candidates = s.needTimedRetry(minus(s.retryCandidates(), s.bypassed()))
	}
	if candidates = union(candidates, s.dueForExtraTurn()); len(candidates) == 0 {
		return nil, "", false
	}
	if why, closed := s.takeTurn(); why != "" || closed {
		return nil, why, closed
	}
	switching := union(union(s.switchingFor(), s.interruptedRobots()), s.leavingFailedTrial())
	if batch = r.chooseBatch(candidates, switching, &s.Electorate); len(batch) == 0 {
		why = fmt.Sprintf("%s: waiting for %s (of an earlier batch) to finish updating", stageDisplayName(r.Stage, r.Wave), robots(switching))
	}
	return batch, why, false
}

// retryCandidates returns the deferred robots of the current stage that may be retried. It omits
// robots that have shut down, and robots that the operator has excused by resuming the rollout.
func (s *State) retryCandidates() member.Set {
	r := s.Rollout
	var out member.Set
	for _, i := range members(minus(intersect(r.Deferred, r.cohort()), r.Excused)) {
		if at, found := r.record(i); !found || !r.Records[at].Leaving {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

// openBatch allows the robots in batch to request their switch (to arm), and clears their earlier
// deferrals.
func (s *State) openBatch(batch member.Set) {
	r := s.Rollout
	extra := intersect(batch, s.dueForExtraTurn())
	if s.Level >= excusalEndsWithBatch {
		r.Excused = minus(r.Excused, minus(batch, r.Opened)) // they were excused for being offline
	}
	r.Open, r.Opened, r.Deferred = batch, union(r.Opened, batch), minus(r.Deferred, batch)
	r.BatchAt, r.Gathered = s.Clock, false
	if r.Batch < 1<<16-1 {
		r.Batch++
	}
	for _, i := range members(batch) {
		if at, found := r.record(i); found && r.Records[at].Result == member.Deferred {
			r.Records[at].Result, r.Records[at].Phase = member.Unknown, member.Idle
		}
	}
	r.startExtraTurns(extra)
}

// passStage ends the current stage if the stage has passed, and otherwise returns the reason for
// waiting. A simulation or hardware-in-the-loop stage passes with a signed report. Any other stage
// passes when its gate is met. The rollout then enters the next stage, unless the plan requires a
// hold.
func (s *State) passStage() (wait string) {
	r := s.Rollout
	if why := s.windowWait(); why != nil {
		return why.String()
	}
	onPass := Advance
	switch r.Stage {
	case order.Sim, order.HIL:
		if (r.Stage == order.Sim && r.SimReport.IsZero()) || (r.Stage == order.HIL && r.HILReport.IsZero()) {
			return fmt.Sprintf("%s: waiting for a signed result", stageDisplayName(r.Stage, 0))
		}
	default:
		g := r.gateOf(r.Stage, r.Wave)
		if why := s.passBlocker(g); why != nil {
			return stageDisplayName(r.Stage, r.Wave) + ": " + why.String()
		}
		if wait, passed := s.compare(g); !passed {
			return wait
		}
		onPass = g.OnPass
	}
	switch {
	case onPass == Hold:
		s.hold(ByPass, because(cause.RolloutAwaitsApproval, nil, stageName(r.Stage, r.Wave)))
	case s.Time > r.LeaseUntil && r.LeaseUntil > 0 && r.Plan.OnOperatorLost == FinishHold && r.Stage < order.Soak:
		s.holdByLease(stageName(r.Stage, r.Wave))
	default:
		s.enterStage(r.nextStage(r.Stage, r.Wave))
	}
	return ""
}

// enterStage starts a stage. Entering order.Done completes the rollout.
func (s *State) enterStage(stage order.Stage, wave uint8) {
	r := s.Rollout
	if s.Level >= defersOfflineAtStageEnd && (r.Stage == order.Canary || r.Stage == order.Wave) {
		r.Opened = union(r.Opened, r.cohort()) // its offline robots are deferred, and get extra turns
		s.updateDeferred()
	}
	r.Stage, r.Wave, r.StageAt, r.BatchAt, r.Open = stage, wave, s.Clock, s.Clock, nil
	if stage != order.Done {
		return
	}
	if len(r.Plan.Choice.Only) == 0 { // a partial rollout does not change the active release
		c := s.component(r.Plan.Component)
		c.Previous, c.Active, c.Floor = c.Active, r.Plan.Release, max(c.Floor, r.Floor)
		s.setFallbacks(c.Name, r.Fallbacks)
		s.dropKept(c)
		s.activateSettings(&r.Plan)
	} else {
		s.keep(r)
		s.recordSelection(r)
	}
	s.end(order.Finished, nil)
}

// hold prevents further robots from switching. Robots that are already switching finish.
func (s *State) hold(by HeldBy, why cause.Reason) {
	s.Rollout.Status, s.Rollout.Held = order.Held, by
	s.setReason(why)
}

// proceed ends a hold.
func (r *Rollout) proceed() { r.Status, r.Held, r.Reason, r.Code = order.Running, Nobody, "", "" }

// startRollback starts rolling back every robot that has the release. It also blocks the release if
// any robot may have installed it.
func (s *State) startRollback(why cause.Reason) {
	r := s.Rollout
	if len(r.Opened) > 0 || (s.Level >= blocksAfterRecall && r.Batch > 0) { // a robot of a recalled batch may have it
		s.quarantine(r.Plan.Component, r.Plan.Release)
	}
	r.Status, r.Held, r.Open, r.StageAt = order.RollingOff, Nobody, nil, s.Clock
	s.setReason(why)
}

// hasRollbackTarget reports whether robots that have committed the rollout's release can leave it. From
// the first fleet configuration, they return to having no settings.
func (s *State) hasRollbackTarget() bool {
	p := &s.Rollout.Plan
	return !p.From.IsZero() || s.Level >= rollsBackFirstSettings && p.Component == fleetconfig.Component
}

// finishRollback ends the rollback once no reachable robot runs the release. The release stays
// blocked, so offline robots roll back when they return.
func (s *State) finishRollback(moved bool) error {
	r := s.Rollout
	var left member.Set
	var stays member.Set // no previous release: they keep this one until the next release
	for _, rec := range r.Records {
		switching := rec.Phase == member.Armed || rec.Phase == member.Trial || rec.Phase == member.Reverting
		switch {
		case rec.Leaving:
		case rec.Running && !switching && !s.hasRollbackTarget():
			stays = stays.With(int(rec.Robot))
		case rec.Running || switching:
			left = left.With(int(rec.Robot))
		}
	}
	waits := len(left) > 0
	if s.Level >= rollbackIgnoresLost { // do not wait a second silence deadline for robots that are lost
		waits = slices.ContainsFunc(members(left), func(i member.Index) bool { return s.onlineRecord(i) != nil })
	}
	if waits && s.Clock-r.StageAt < int64(r.Plan.SilenceDeadlineSeconds) {
		if moved {
			return nil
		}
		return notYet("waiting for " + robots(left) + " to roll back")
	}
	why := legacy.ParseRolloutReason(r.Reason)
	if len(left) > 0 {
		why = append(why, because(cause.NoteUnconfirmed, left)...)
	}
	if len(stays) > 0 {
		why = append(why, because(cause.NoteNoPrevious, stays)...)
	}
	s.end(order.Reverted, why)
	return nil
}

// revert starts an automatic rollback. From RecoveryLevel on, a rollout that replaced others also
// blocks their releases. The operator has abandoned those, and its canaries would return to them.
func (s *State) revert(why cause.Reason) {
	r, kept := s.Rollout, len(s.Kept)
	if r.Plan.Choice.Replaces != 0 {
		if s.blockAbandoned(r.Plan.Component); len(s.Kept) < kept {
			why = append(why, because(cause.NoteReplacedToo, nil)...)
		}
	}
	s.startRollback(why)
}

// end sets a final status. Only the records of failed robots are kept, for display.
func (s *State) end(status order.Status, why cause.Reason) {
	r := s.Rollout
	r.Status, r.Held, r.Open = status, Nobody, nil
	s.setReason(why)
	if s.Level >= feature.ConcurrentRollouts {
		r.BatchAt = s.Clock // see showSeconds
	}
	if status == order.Expired {
		s.keep(r)
		return // it may still be rolled back
	}
	r.Records = lists.Filter(r.Records, func(rec Record) bool { return rec.Result == member.Failed })
}
