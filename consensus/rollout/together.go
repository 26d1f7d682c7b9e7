package rollout

import (
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// Robots that switch together form one batch. Each prepares the release and arms. When all are
// armed, the log records it and they switch. Until then none of them counts as switching, whatever
// it reports.

// together returns the candidates that the plan requires to switch simultaneously
// (Choice.Together). While any candidate is outside that group, it returns nil. The result includes
// at most one voter. The group's other voters switch later, one at a time, to preserve the quorum.
func (r *Rollout) together(candidates member.Set, e *order.Electorate) member.Set {
	var out member.Set
	voter := false
	for _, i := range candidates.All() {
		switch votes := e.Has(member.Index(i)); {
		case !r.Plan.Choice.Together.Has(i):
			return nil
		case votes && voter:
		default:
			out, voter = out.With(i), voter || votes
		}
	}
	return normalize(out)
}

// gathers reports whether robots of the open batch are waiting for each other before they switch.
func (r *Rollout) gathers() bool {
	return !r.Gathered && len(r.Plan.Choice.Together) > 0 && intersect(r.Open, r.Plan.Choice.Together).Count() > 1
}

// gather handles a batch whose robots must switch together. Once all of them are ready or the
// install deadline has passed, gather allows them to start switching. It reports whether it allowed
// the switch.
func (s *State) gather() bool {
	r := s.Rollout
	if !r.gathers() || len(s.unready()) > 0 && s.Clock-r.BatchAt < int64(r.Plan.InstallDeadlineSeconds) {
		return false
	}
	if len(intersect(r.Open, s.outsideWindow())) > 0 {
		return false
	}
	r.Gathered = true
	for i := range r.Records {
		if rec := &r.Records[i]; r.Open.Has(int(rec.Robot)) && rec.Phase == member.Armed {
			rec.ArmedAt = s.Clock // restart its deadline
		}
	}
	return true
}

// unready returns the robots of the open batch that the others are waiting for. It excludes robots
// that announced a shutdown or are absent.
func (s *State) unready() member.Set {
	r := s.Rollout
	var out member.Set
	for _, i := range members(r.Open) {
		at, found := r.record(i)
		if !found {
			if !s.absent(i) {
				out = out.With(int(i))
			}
			continue
		}
		rec := &r.Records[at]
		quiet := s.Clock-rec.SeenAt >= int64(r.Plan.SilenceDeadlineSeconds)
		if done := rec.Result == member.Failed || rec.committed() || rec.Leaving; !done && (rec.Phase != member.Armed || quiet) {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

// Awaits returns the other robots that must be ready before robot i may switch. There are such
// robots only in a batch that must switch together. The result gathers is true while that batch is
// waiting, that is, until the log records that its robots may switch. The result open is false if
// robot i is not in the rollout's open batch.
func (s *State) Awaits(rollout uint64, i member.Index) (others member.Set, gathers, open bool) {
	for _, r := range s.openRollouts() {
		if r.ID != rollout || !r.Open.Has(int(i)) {
			continue
		}
		if !r.gathers() {
			return nil, false, true
		}
		return minus(s.withRollout(r).unready(), setOf(i)), true, true
	}
	return nil, false, false
}
