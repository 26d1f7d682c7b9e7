package rollout

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
)

// inbox keeps, of each robot and component of the swarm, the newest report and the
// newest that says failed: at most 2 × member.MaxMembers × order.MaxComponents.
type inbox struct {
	newest, failed map[source]Reported
	opened         uint64 // the order that opened the newest batch, or a later one
}

type source struct {
	robot     member.Index
	component string
}

func newInbox() inbox { return inbox{newest: map[source]Reported{}, failed: map[source]Reported{}} }

// add keeps a report unless a newer one is known.
func (b *inbox) add(e Reported) {
	k := source{e.Health.Robot, e.Health.Component}
	if old, found := b.newest[k]; found && e.Health.Sequence <= old.Health.Sequence {
		return
	}
	b.newest[k] = e
	if e.Health.Result == member.Failed {
		b.failed[k] = e
	}
}

// selectReports returns the envelopes of reports that would tell s something that matters
// at time t: failures first, then by robot, within the bounds of one observe.
func (b *inbox) selectReports(s *State, t int64) [][]byte {
	var picked []Reported
	for _, r := range s.unfinishedRollouts() {
		s := s.seen(r)
		exposed := b.exposed(s)
		for _, i := range members(r.Opened) {
			if e, found := b.worthOf(s, i, t, exposed); found {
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

// worthOf is the report of a robot that would tell the rollout that s shows something, if there is one.
func (b *inbox) worthOf(s *State, i member.Index, t int64, exposed bool) (Reported, bool) {
	k := source{i, s.Rollout.Plan.Component}
	if e, found := b.failed[k]; found && s.lacks(e.Health) {
		return e, true
	}
	e, found := b.newest[k]
	return e, found && s.concerns(e.Health) == nil && !b.outdated(s, e.Health) && s.matters(e.Health, t, exposed)
}

// mayMatter is false if selectReports, having found nothing at t, finds nothing after a report of this robot's.
func (b *inbox) mayMatter(s *State, i member.Index, t int64) bool {
	for _, r := range s.unfinishedRollouts() {
		if !r.Opened.Has(int(i)) {
			continue
		}
		s := s.seen(r)
		if _, found := b.worthOf(s, i, t, false); found || b.exposed(s) {
			return true
		}
	}
	return false
}

// outdated reports whether h defers a try that is over: its robot has not seen yet that its
// batch is open again, and would be left out of this one too.
func (b *inbox) outdated(s *State, h *member.Health) bool {
	return h.Result == member.Deferred && h.Phase < member.Armed && !h.Leaving && s.Rollout.Open.Has(int(h.Robot)) &&
		h.Generation == s.Generation && h.Order < b.opened
}

// matters reports whether a report that concerns the rollout is worth a place in
// the log.
func (s *State) matters(h *member.Health, t int64, exposed bool) bool {
	r := s.Rollout
	about := h.Release == r.Plan.Release.Digest
	runs := h.Running == r.Plan.Release.Digest
	at, found := r.record(h.Robot)
	if !found {
		back := r.Plan.Choice.Last.Has(int(h.Robot)) // else its batch takes it to be off: see absent
		return runs || h.Leaving || (about && (h.Phase >= member.Armed || h.Result > member.Good || back))
	}
	rec := &r.Records[at]
	after := s.merged(h)
	switch {
	case runs != rec.Running, h.Leaving != rec.Leaving, after.Result > member.Good && after.Result != rec.Result, rec.Result == member.Deferred && after.Result != rec.Result:
		return true
	case max(after.Phase, member.Staged) != max(rec.Phase, member.Staged), after.committed() != rec.committed():
		return true
	case s.clockAt(t)-rec.SeenAt >= refresh(&r.Plan, s.statusOf(h.Robot) == inFlight):
		return after.Phase >= member.Armed || after.committed()
	}
	g, ok := r.watched()
	if !ok || !g.cohort.Has(int(h.Robot)) || !after.committed() {
		return false
	}
	return (rec.healthy() < g.SoakSeconds && after.healthy() >= g.SoakSeconds) || (exposed && after.healthy() > rec.healthy())
}

// exposed reports whether the newest reports together reach the exposure that the
// open stage still lacks.
func (b *inbox) exposed(s *State) bool {
	r := s.Rollout
	g, ok := r.watched()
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
