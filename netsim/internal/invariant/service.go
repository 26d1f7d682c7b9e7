package invariant

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
)

// A signedPlan is a plan that an operator has proposed, with facts about the swarm at that time.
type signedPlan struct {
	plan        *rollout.Plan
	eligible    member.Set                     // robots that have a variant, except for benches
	floors      []member.Set                   // for each of Plan.Floors, the robots with its label
	cohorts     []member.Set                   // the canaries, then each wave
	voters      uint32                         // the electorate version used to compute cohorts
	variants    map[int]string                 // of the eligible robots, by roster index
	longOffline []string                       // see Checker.longOffline
	present     member.Set                     // online robots that could have been canaries
	off         map[*Machine]int               // start counts of the robots that were offline
	shipped     time.Time                      // when the operator proposed it
	tested      []activation                   // in the canary stage
	updates     map[*Payload]*confirmed.Update // of the programs that it is for
}

// includes reports whether the plan's robot selection includes a robot.
func (p *signedPlan) includes(i member.Index) bool {
	return p.plan.Choice.Only.Count() == 0 || p.plan.Choice.Only.Has(int(i))
}

// batchLimit returns how many of the plan's robots may switch at once.
func (p *signedPlan) batchLimit() int {
	limit := p.eligible.Count()
	if p.plan.BatchPermille > 0 {
		limit = limit * int(p.plan.BatchPermille) / 1000
	}
	if p.plan.BatchMax > 0 && int(p.plan.BatchMax) < limit {
		limit = int(p.plan.BatchMax)
	}
	return max(limit, 1)
}

// tooManyOut checks the set of robots that are out of service because they are between two
// releases. It describes a violation of the plan's batch limit or of a floor, which is a minimum
// number of robots with a given label that must stay in service. It returns "" if there is no
// violation.
func (p *signedPlan) tooManyOut(out member.Set) string {
	together := out.Minus(p.plan.Choice.Together).Count() == 0
	if n, limit := out.Count(), p.batchLimit(); n > limit && !together {
		return fmt.Sprintf("%d robots are out of service, but the plan allows %d", n, limit)
	}
	for i, floor := range p.plan.Floors {
		covered, away := p.floors[i].Count(), lists.Count(p.floors[i].All(), out.Has)
		if left := covered - away; away > 0 && left < int(floor.MinAvailable) {
			return fmt.Sprintf("the number of robots with %s=%s in service is %d, but the plan requires %d", floor.Label, floor.Value, left, floor.MinAvailable)
		}
	}
	return ""
}

// quorumAtRisk checks that a quorum of voters remains while the given robots are out of service. It
// describes the violation, or returns "". One voter may always be out of service, so that a swarm
// without a spare voter can update too.
func quorumAtRisk(e *order.Electorate, out member.Set) string {
	n := len(e.Voters)
	away := lists.Count(e.Voters, func(v order.Voter) bool { return out.Has(int(v.Member)) })
	if q := quorumOf(n); away > 1 && n-away < q {
		return fmt.Sprintf("%d of %d voters are updating at once, but the quorum is %d", away, n, q)
	}
	return ""
}
