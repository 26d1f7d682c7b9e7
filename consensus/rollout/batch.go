package rollout

import (
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// batchSize is how many of n robots may switch at once.
func (p *Plan) batchSize(n int) int {
	size := n
	if p.BatchPermille > 0 {
		size = n * int(p.BatchPermille) / 1000
	}
	if p.BatchMax > 0 {
		size = min(size, int(p.BatchMax))
	}
	return max(size, 1)
}

// chooseBatch selects the next batch from candidates. The batch is as large as the plan's batch
// size and minimum availability (see Floor) allow. switching holds the robots that are already
// switching, which count against both limits. Non-voters go first. A voter switches alone, and
// never while another voter is switching. The computers of one robot go together, even if they alone
// exceed the batch size. The result is nil if no robot may switch yet.
func (r *Rollout) chooseBatch(candidates, switching member.Set, e *order.Electorate) member.Set {
	if len(r.Plan.Choice.Together) > 0 {
		if group := r.together(candidates, e); group.Count() > 1 {
			if len(switching) > 0 {
				return nil
			}
			return group
		}
	}
	room := r.Plan.batchSize(r.all().Count()) - switching.Count()
	batch, away := member.Set(nil), switching.Clone()
	var voter member.Set // the first voter, with the other computers of its robot
	if rest := minus(candidates, r.Plan.Choice.Together); len(rest) > 0 {
		candidates = rest
	}
	for _, i := range candidates.All() {
		if batch.Count() >= room {
			break
		}
		robot := intersect(r.Plan.Choice.computersOf(member.Index(i)), candidates)
		switch {
		case len(intersect(robot, away)) > 0 || !r.floorsAllow(away, robot):
		case votersIn(robot, e):
			if voter == nil {
				voter = withOneVoter(robot, e)
			}
		case len(batch) == 0 || batch.Count()+robot.Count() <= room:
			batch, away = union(batch, robot), union(away, robot)
		}
	}
	if len(batch) == 0 && room > 0 && !votersIn(switching, e) {
		batch = voter
	}
	return normalize(batch)
}

// withOneVoter returns the robots without all voters but the first.
func withOneVoter(robots member.Set, e *order.Electorate) (out member.Set) {
	for _, i := range members(robots) {
		if !e.Has(i) || !votersIn(out, e) {
			out = out.With(int(i))
		}
	}
	return out
}

// floorsAllow reports whether the availability floors let the robots in next switch. The set away
// holds the robots that are already unavailable.
func (r *Rollout) floorsAllow(away, next member.Set) bool {
	for f, covered := range r.Extract.Floors {
		if len(intersect(covered, next)) > 0 && minus(covered, union(away, next)).Count() < int(r.Plan.Floors[f].MinAvailable) {
			return false
		}
	}
	return true
}

// votersIn reports whether robots includes a voter.
func votersIn(robots member.Set, e *order.Electorate) bool {
	return slices.ContainsFunc(e.Voters, func(v order.Voter) bool { return robots.Has(int(v.Member)) })
}

// all returns the robots of the canary stage and of all waves. These are all robots that the
// release targets, except for hardware-in-the-loop test benches.
func (r *Rollout) all() member.Set {
	var all member.Set
	for _, c := range r.Cohorts {
		all = union(all, c)
	}
	return all
}

// cohortOf returns the robots of a stage, or nil for a stage without robots.
func (r *Rollout) cohortOf(stage order.Stage, wave uint8) member.Set {
	switch stage {
	case order.HIL:
		return r.Bench
	case order.Canary:
		return r.Cohorts[0]
	case order.Wave:
		return r.Cohorts[wave]
	case order.Soak:
		return r.all()
	}
	return nil
}

// cohort returns the robots of the current stage.
func (r *Rollout) cohort() member.Set { return r.cohortOf(r.Stage, r.Wave) }

// nextStage returns the next stage that the plan requires, skipping empty cohorts.
func (r *Rollout) nextStage(stage order.Stage, wave uint8) (order.Stage, uint8) {
	for {
		switch {
		case stage == order.Wave && int(wave) < len(r.Plan.Waves):
			wave++
		case stage == order.Canary:
			stage, wave = order.Wave, 1
		case stage >= order.Soak:
			return order.Done, wave
		default:
			stage++
		}
		switch {
		case stage == order.Sim && r.Plan.Sim, stage == order.HIL && r.Plan.HIL, stage >= order.Soak,
			(stage == order.Canary || stage == order.Wave) && len(r.cohortOf(stage, wave)) > 0:
			return stage, wave
		}
	}
}

// mayFetch returns the robots that may download the release at this point.
func (r *Rollout) mayFetch() member.Set {
	if r.Status != order.Running && r.Status != order.Held {
		return nil
	}
	set := union(r.Opened, r.cohort())
	switch r.Plan.Prefetch {
	case FetchNext:
		stage, wave := r.nextStage(r.Stage, r.Wave)
		for stage < order.Soak && len(r.cohortOf(stage, wave)) == 0 {
			stage, wave = r.nextStage(stage, wave)
		}
		if stage < order.Soak {
			set = union(set, r.cohortOf(stage, wave))
		}
	case FetchAll:
		set = union(set, r.all())
		if r.Plan.HIL {
			set = union(set, r.Bench)
		}
	}
	return set
}
