package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// From RecoveryLevel on, a deferred robot gets an extra turn (a place in a new batch) when it
// reports that it is ready, and a wave waits for its deferred robots until one has committed.

const (
	// extraTurnSeconds limits how long a batch waits for a robot to arm in an extra turn. The robot
	// has already staged the release, so the install deadline would be far too long.
	extraTurnSeconds = 300
	// maxMissedTurns is the number of missed turns after which a robot gets no extra turn, unless
	// its stage needs it. It bounds the delay that a flapping robot can cause.
	maxMissedTurns = 8
	// firstBackoffSeconds is the delay after one missed turn. Each further miss quadruples it.
	firstBackoffSeconds = 10
	// If a stage needs a robot, the backoff is limited to the stage's age divided by
	// neededBackoffDivisor, but that limit is at least neededBackoffSeconds.
	neededBackoffSeconds = 30
	neededBackoffDivisor = 20
)

// deferrals tracks the robots that were in a batch and have not switched. It is zero below
// RecoveryLevel. Its sets and slices are never modified in place.
type deferrals struct {
	// Locked are the robots whose last logged report shows a closed update lock.
	Locked member.Set `cbor:"0,keyasint,omitempty"`
	// Unable are the robots that no wave waits for; see noteReadiness.
	Unable member.Set `cbor:"1,keyasint,omitempty"`
	// Extra are the robots for which the latest batch is an extra turn.
	Extra member.Set `cbor:"2,keyasint,omitempty"`
	// Late are the robots that had an extra turn in the final soak. They do not prolong it.
	Late member.Set `cbor:"3,keyasint,omitempty"`
	// Missed[n] are the robots that have missed more than n turns.
	Missed []member.Set `cbor:"4,keyasint,omitempty"`
	// OutsideWindow and UnusableWindow are the robots whose last logged report has the reason
	// ReasonWindowClosed or ReasonWindowUnusable. They are empty below WindowLevel.
	OutsideWindow  member.Set `cbor:"5,keyasint,omitempty"`
	UnusableWindow member.Set `cbor:"6,keyasint,omitempty"`
}

// valid reports whether d is within its bounds.
func (d *deferrals) valid() bool {
	sets := append([]member.Set{d.Locked, d.Unable, d.Extra, d.Late, d.OutsideWindow, d.UnusableWindow}, d.Missed...)
	return len(d.Missed) <= maxMissedTurns && !slices.ContainsFunc(sets, func(s member.Set) bool { return !isNormalized(s) })
}

// misses returns the number of turns that robot i has missed, at most maxMissedTurns.
func (d *deferrals) misses(i member.Index) int {
	return lists.Count(d.Missed, func(s member.Set) bool { return s.Has(int(i)) })
}

// addMiss counts a missed turn of robot i.
func (d *deferrals) addMiss(i member.Index) {
	switch n := d.misses(i); {
	case n < len(d.Missed):
		d.Missed = slices.Clone(d.Missed)
		d.Missed[n] = union(d.Missed[n], setOf(i))
	case n < maxMissedTurns:
		d.Missed = append(slices.Clip(d.Missed), setOf(i))
	}
}

// withMember returns a copy of set that contains i if and only if the argument in is true.
func withMember(set member.Set, i member.Index, in bool) member.Set {
	if in {
		return union(set, setOf(i))
	}
	return minus(set, setOf(i))
}

// noteReadiness updates Locked and Unable from a report. A robot is unable if it is pinned, lacks a
// required component, runs a build that is too old, or still cannot download although the plan
// already put it last, as a plan does with robots that lack disk space.
func (s *State) noteReadiness(h *member.Health) {
	if s.Level < feature.ExtraTurns {
		return
	}
	r := s.Rollout
	d := &r.Deferrals
	d.Locked = withMember(d.Locked, h.Robot, h.Held)
	s.noteWindow(h)
	switch {
	case h.Level < s.Level:
		d.Unable = withMember(d.Unable, h.Robot, true)
	case h.Release == r.Plan.Release.Digest:
		stuck := h.Phase == member.Idle || h.Phase < member.Staged && r.Plan.Choice.Last.Has(int(h.Robot))
		d.Unable = withMember(d.Unable, h.Robot, stuck && h.Result == member.Deferred)
	}
}

// showsReadiness reports whether h should be logged because it shows that a robot which has not
// switched is online, or that its readiness has changed. t is the time of the decision.
func (s *State) showsReadiness(h *member.Health, t int64) bool {
	r, st := s.Rollout, s.statusOf(h.Robot)
	if s.Level < feature.ExtraTurns || (st != waiting && st != deferred) {
		return false
	}
	at, found := r.record(h.Robot)
	if !found { // most robots arm soon, and need no log entry before that
		blocked, _ := s.windowState(h)
		return h.Held || blocked || st == deferred || 2*(s.clockAt(t)-r.BatchAt) >= int64(r.Plan.SecondsWaitedFor(h.Robot))
	}
	rec := &r.Records[at]
	staged := h.Release == r.Plan.Release.Digest && h.Phase == member.Staged
	return staged != (rec.Phase == member.Staged) || h.Held != r.Deferrals.Locked.Has(int(h.Robot)) || s.windowChanged(h) ||
		s.clockAt(t)-rec.SeenAt >= refreshInterval(&r.Plan, false)
}

// onlineRecord returns the record of robot i. It returns nil if the robot has not reported within
// the silence deadline, has announced a shutdown, or is listed as offline.
func (s *State) onlineRecord(i member.Index) *Record {
	r := s.Rollout
	if at, found := r.record(i); found && !s.Offline.Has(int(i)) && !r.Records[at].Leaving && s.Clock-r.Records[at].SeenAt < int64(r.Plan.SilenceDeadlineSeconds) {
		return &r.Records[at]
	}
	return nil
}

// isReady reports whether robot i is online, has staged the release, and has an open update lock and
// an open update window.
func (s *State) isReady(i member.Index) bool {
	rec := s.onlineRecord(i)
	return rec != nil && rec.Phase == member.Staged && !s.Rollout.Deferrals.Locked.Has(int(i)) && !s.Rollout.Deferrals.blockedByWindow(i)
}

// needTimedRetry returns the candidates that get another batch after RetrySeconds. From
// RecoveryLevel on, it omits robots that are downloading or have staged the release, because they
// report when they are ready. It also omits offline robots if their batch would only be in the way.
func (s *State) needTimedRetry(candidates member.Set) member.Set {
	if s.Level < feature.ExtraTurns {
		return candidates
	}
	var offline, preparing member.Set
	for _, i := range members(candidates) {
		if rec := s.onlineRecord(i); rec == nil || s.Rollout.Deferrals.Unable.Has(int(i)) {
			offline = offline.With(int(i))
		} else if rec.Phase >= member.Fetching && rec.Phase <= member.Staged {
			preparing = preparing.With(int(i))
		}
	}
	if len(preparing) > 0 || s.Rollout.Stage == order.Wave && s.awaitsDeferred() {
		candidates = minus(candidates, offline)
	}
	return minus(candidates, preparing)
}

// dueForExtraTurn returns the deferred robots of this and earlier stages that are ready and whose
// backoff has passed. An excused robot must wait for the end of its own stage.
func (s *State) dueForExtraTurn() (out member.Set) {
	r := s.Rollout
	if s.Level < feature.ExtraTurns || r.Stage < order.Canary {
		return nil
	}
	var own, needed member.Set
	if r.Stage != order.Soak {
		if own = r.cohort(); s.lacksEvidence() {
			needed = own
		}
	}
	for _, i := range members(s.robotsWith(minus(minus(r.Opened, r.Bench), intersect(own, r.Excused)), deferred)) {
		var backoff int64
		n := r.Deferrals.misses(i)
		if n > 0 {
			backoff = firstBackoffSeconds << (2 * (n - 1))
		}
		if needed.Has(int(i)) {
			backoff = min(backoff, max(neededBackoffSeconds, (s.Clock-r.StageAt)/neededBackoffDivisor), RetrySeconds)
		} else if n == maxMissedTurns {
			continue
		}
		if s.isReady(i) && s.Clock-r.BatchAt >= backoff {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

// startExtraTurns records that the batch that was just opened is an extra turn for some robots.
// Their results count in their gates, even if they were excused while they were deferred.
func (r *Rollout) startExtraTurns(extra member.Set) {
	r.Deferrals.Extra = extra
	if len(extra) == 0 {
		return
	}
	r.Excused = minus(r.Excused, extra)
	r.Gathered = len(intersect(extra, r.Plan.Choice.Together)) > 0 // their group has had its turn
	if r.Stage == order.Soak {
		r.Deferrals.Late = union(r.Deferrals.Late, extra)
	}
	for _, i := range members(extra) {
		at, _ := r.record(i)
		r.Records[at].Phase = member.Idle // another extra turn requires a new report
	}
}

// closeMissedBatch closes the settled batch if a robot has missed its turn in it, and reports
// whether it did. A robot has missed its turn if it is deferred although it was ready. The miss
// counts twice if the robot kept the batch waiting instead of reporting a deferral.
func (s *State) closeMissedBatch() (closed bool) {
	r := s.Rollout
	if s.Level < feature.ExtraTurns {
		return false
	}
	for _, i := range members(s.robotsWith(r.Open, deferred)) {
		ready := s.isReady(i)
		if !ready && !r.Deferrals.Extra.Has(int(i)) || r.Deferrals.OutsideWindow.Has(int(i)) || s.Offline.Has(int(i)) {
			continue
		}
		r.Deferrals.addMiss(i)
		if ready && s.onlineRecord(i).Result != member.Deferred {
			r.Deferrals.addMiss(i)
		}
		closed = true
	}
	if closed {
		r.Open, r.BatchAt = nil, s.Clock
	}
	return closed
}

// awaited returns the deferred robots that the current canary stage or wave waits for because none
// of its robots has committed the release. busy is the subset that is online.
//
// An offline robot is awaited for the install deadline after its last report, and only in two
// cases: its update lock was closed, or it announced a shutdown and a later wave depends on the
// result. A fleet with absent robots therefore completes its rollouts.
func (s *State) awaited() (all, busy member.Set) {
	r := s.Rollout
	if s.Level < wavesNeedEvidence || (r.Stage != order.Canary && r.Stage != order.Wave) {
		return nil, nil
	}
	opened := intersect(r.cohort(), r.Opened)
	if len(s.robotsWith(opened, committed, silent)) > 0 {
		return nil, nil
	}
	if r.Stage == order.Wave && s.needsExplicitFailure() {
		opened = minus(opened, r.Plan.Choice.Fixed) // their programs may never run
	}
	later := len(minus(minus(r.all(), r.Opened), r.Plan.Choice.Last)) > 0
	for _, i := range members(s.robotsWith(minus(opened, union(r.Excused, r.Deferrals.Unable)), deferred)) {
		at, found := r.record(i)
		switch {
		case s.onlineRecord(i) != nil:
			all, busy = all.With(int(i)), busy.With(int(i))
		case found && (r.Deferrals.Locked.Has(int(i)) || later && r.Records[at].Leaving) && s.Clock-r.Records[at].SeenAt < int64(r.Plan.InstallDeadlineSeconds):
			all = all.With(int(i))
		}
	}
	return normalize(all), normalize(busy)
}

// awaitsDeferred reports whether the current stage waits for deferred or offline robots; see awaited
// and awaitedOffline.
func (s *State) awaitsDeferred() bool {
	all, _ := s.awaited()
	return len(all)+len(s.awaitedOffline()) > 0
}

// deferralReason describes which deferred robots the stage waits for, and how the wait ends. It
// returns nil if the stage waits for none.
func (s *State) deferralReason() cause.Reason {
	r := s.Rollout
	all, busy := s.awaited()
	switch offline := s.offlineReason(); {
	case len(all) == 0 || len(busy) == 0 && offline != nil:
		return offline
	case len(busy) == 0 && r.Stage == order.Canary:
		return because(cause.RolloutAwaitsDeferred, all)
	case len(busy) == 0:
		return because(cause.RolloutAwaitsDeferred, all, "", "", r.Plan.InstallDeadlineSeconds)
	case r.Stage == order.Canary:
		return because(cause.RolloutAwaitsDeferred, all, "", r.Plan.StallSeconds())
	}
	return because(cause.RolloutAwaitsDeferred, all, formatTime(r.Plan.Expires))
}

// publishWaits copies the reason for waiting into the Reason of each running rollout that has
// no open batch, so that orders show it.
func (s *State) publishWaits() {
	if s.Level < publishesWaits {
		return
	}
	for _, r := range s.openRollouts() {
		if r.Status != order.Running {
			continue
		}
		w := s.withRollout(r)
		if len(r.Awaited) > 0 {
			w.setReason(s.needsWait(r)) // w lacks the rollout that orders show
		} else {
			w.setReason(w.waitReason())
		}
	}
}

// waitReason returns the reason why s.Rollout waits between two batches, or nil.
func (s *State) waitReason() cause.Reason {
	if len(s.Rollout.Open) > 0 {
		return nil
	}
	for _, wait := range []func() cause.Reason{s.windowWait, s.interruptionReason, s.deferralReason} {
		if why := wait(); why != nil {
			return why
		}
	}
	return s.soakReason()
}
