package intervene

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Skip excludes robots from an open rollout.
func Skip(ctx context.Context, c *cli.Env, v *operator.Operator, r *node.RolloutView, set member.Set, reason string) error {
	if level := v.Status.Order.Level; level < rollout.ChoiceLevel {
		return problem.New(api.Refused, fmt.Sprintf("run starling rollout resume %d to continue without the robots that missed their deadline, or %s", r.ID, operator.UpgradeHint),
			"skipping robots requires feature level %d, but the swarm is at level %d", rollout.ChoiceLevel, level)
	}
	return v.Submit(ctx, rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: r.ID, Robots: new(set.Trim()), Reason: reason})
}

// SkipRevoked removes a revoked member from the rollouts that wait for it. A failure is only a
// warning, because the revocation has succeeded.
func SkipRevoked(ctx context.Context, c *cli.Env, id member.ID) {
	v, err := c.Connect(ctx)
	if err != nil {
		c.Note("warning: %s is revoked, but a rollout may still wait for it until the batch times out: %v", id, err)
		return
	}
	i := slices.IndexFunc(v.Roster.Members, func(m member.Member) bool { return m.ID == id })
	if i < 0 || v.Roster.Members[i].Role != member.Robot {
		return
	}
	for _, r := range v.Status.Open() {
		if err := Skip(ctx, c, v, r, member.Set(nil).With(i), "revoked"); err != nil {
			c.Note("warning: rollout %d may wait for %s until the deadline, because the robot could not be skipped: %v", r.ID, id, err)
		}
	}
}
