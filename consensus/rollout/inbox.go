package rollout

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

// inbox holds the newest report, the newest failure report and the last report of the previous boot
// for each robot and component. It has at most 3 × member.MaxMembers × order.MaxComponents entries.
type inbox struct {
	newest, failed, lastBoot map[source]Reported
	opened                   uint64 // index of the order that opened the newest batch, or later
}

type source struct {
	robot     member.Index
	component string
}

func newInbox() inbox {
	return inbox{newest: map[source]Reported{}, failed: map[source]Reported{}, lastBoot: map[source]Reported{}}
}

// add stores a health report, unless a newer report from the same robot about the same component is
// known.
func (b *inbox) add(e Reported) {
	k := source{e.Health.Robot, e.Health.Component}
	if old, found := b.newest[k]; found && e.Health.Sequence <= old.Health.Sequence {
		return
	} else if found && e.Health.Boot != old.Health.Boot {
		b.lastBoot[k] = old
	}
	b.newest[k] = e
	if e.Health.Result == member.Failed {
		b.failed[k] = e
	}
}

// selectReports returns the envelopes of the health reports that should be written to the log,
// given state s at time t. Failures come first, followed by the other reports in robot order. The
// result is limited to MaxObserved reports and MaxObservedBytes.
func (b *inbox) selectReports(s *State, t int64) [][]byte {
	var picked []Reported
	for _, r := range s.unfinishedRollouts() {
		s := s.withRollout(r)
		exposed := b.reachesExposure(s)
		for _, i := range members(r.Opened) {
			if e, found := b.relevantReport(s, i, t, exposed); found {
				picked = append(picked, e)
			}
		}
	}
	slices.SortStableFunc(picked, func(a, b Reported) int { return cmp.Compare(b.Health.Result, a.Health.Result) })
	var out [][]byte
	size := 0
	for _, e := range picked {
		if size += len(e.Sealed); len(out) == MaxObserved || size > MaxObservedBytes {
			break
		}
		out = append(out, e.Sealed)
	}
	return out
}

// relevantReport returns robot i's report if it is relevant to s.Rollout.
func (b *inbox) relevantReport(s *State, i member.Index, t int64, exposed bool) (Reported, bool) {
	k := source{i, s.Rollout.Plan.Component}
	if e, found := b.failed[k]; found && s.lacks(e.Health) {
		return e, true
	}
	if e, found := b.failed[source{i, fleetconfig.Component}]; found && s.lacksSettingsFailure(e.Health) {
		return e, true
	}
	if e, found := b.lastBoot[k]; found && s.concerns(e.Health) == nil && s.addsSoakTime(e.Health) {
		return e, true
	}
	e, found := b.newest[k]
	if !found || s.concerns(e.Health) != nil || b.outdated(s, e.Health) {
		return e, false
	}
	// A report from before the newest batch does not show that its robot is still online.
	return e, s.matters(e.Health, t, exposed) || e.Health.Order >= b.opened && s.showsReadiness(e.Health, t)
}

// addsSoakTime reports whether h shows healthy seconds that the log lacks. They would be lost if a
// report of the robot's next boot were logged first.
func (s *State) addsSoakTime(h *member.Health) bool {
	at, found := s.Rollout.record(h.Robot)
	after := s.merged(h)
	return found && after.healthy() > s.Rollout.Records[at].healthy()
}

// mayMatter reports whether a new report from robot i could give selectReports something to return
// at time t. It assumes that selectReports returned nothing before that report arrived.
func (b *inbox) mayMatter(s *State, i member.Index, t int64) bool {
	for _, r := range s.unfinishedRollouts() {
		if !r.Opened.Has(int(i)) {
			continue
		}
		s := s.withRollout(r)
		if _, found := b.relevantReport(s, i, t, false); found || b.reachesExposure(s) {
			return true
		}
	}
	return false
}

// outdated reports whether h is a deferral from an earlier batch, sent by a robot that is now in
// the open batch again. The robot has not seen the new batch yet. Logging the old deferral would
// exclude the robot from the new batch too.
func (b *inbox) outdated(s *State, h *member.Health) bool {
	idle := h.Phase < member.Armed || h.Phase == member.Reverted && s.needsExplicitFailure()
	return h.Result == member.Deferred && idle && !h.Leaving && s.Rollout.Open.Has(int(h.Robot)) &&
		h.Generation == s.Generation && h.Order < b.opened
}

// matters reports whether a report about the rollout should be written to the log.
func (s *State) matters(h *member.Health, t int64, exposed bool) bool {
	r := s.Rollout
	about := h.Release == r.Plan.Release.Digest
	runs := h.Running == r.Plan.Release.Digest
	at, found := r.record(h.Robot)
	if !found {
		back := r.Plan.Choice.Last.Has(int(h.Robot)) // without a record it counts as offline; see absent
		return runs || h.Leaving || (about && (h.Phase >= member.Armed || h.Result > member.Good || back))
	}
	rec := &r.Records[at]
	after := s.merged(h)
	switch {
	case runs != rec.Running, h.Leaving != rec.Leaving, after.Result > member.Good && after.Result != rec.Result, rec.Result == member.Deferred && after.Result != rec.Result:
		return true
	case max(after.Phase, member.Staged) != max(rec.Phase, member.Staged), after.committed() != rec.committed():
		return true
	case after.Phase == member.Armed && !member.SameStart(after.Sequence, rec.Sequence): // the voters wait for it
		return true
	case s.clockAt(t)-rec.SeenAt >= refreshInterval(&r.Plan, s.statusOf(h.Robot) == inFlight):
		return after.Phase >= member.Armed || after.committed()
	}
	g, ok := r.currentGate()
	if !ok || !g.cohort.Has(int(h.Robot)) || !after.committed() {
		return false
	}
	return (rec.healthy() < g.SoakSeconds && after.healthy() >= g.SoakSeconds) || (exposed && after.healthy() > rec.healthy())
}

// reachesExposure reports whether logging the newest reports would bring the robots' total healthy
// time up to the ExposureSeconds that the current stage requires.
func (b *inbox) reachesExposure(s *State) bool {
	r := s.Rollout
	g, ok := r.currentGate()
	if !ok || g.ExposureSeconds == 0 {
		return false
	}
	var have, would uint64
	for _, i := range members(intersect(g.cohort, r.Opened)) {
		if at, found := r.record(i); found && r.Records[at].committed() {
			now := uint64(r.Records[at].healthy())
			have += now
			if e, found := b.newest[source{i, r.Plan.Component}]; found && s.concerns(e.Health) == nil {
				if after := s.merged(e.Health); after.committed() {
					now = uint64(after.healthy())
				}
			}
			would += now
		}
	}
	return have < g.ExposureSeconds && would >= g.ExposureSeconds
}
