package planning

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Confirm asks whether to carry out the action that starts a rollout, unless the rollout is unattended.
func Confirm(c *cli.Env, k *planflags.Flags, action string) error {
	if k.Unattended(c) {
		return nil
	}
	if k.Immediate(c) {
		action += " NOW, without canaries or soak times"
	}
	return c.Confirm(action + "?")
}

// endNoticeTimeout is how long the local node may take to learn that a rollout has ended.
const endNoticeTimeout = 3 * time.Second

// RetryImmediate handles the failure of Start for a published release. A rollout with --now lasts
// seconds, so it often ends just before the next one replaces it. RetryImmediate then plans and starts
// the new rollout again. Otherwise it returns the failure.
func RetryImmediate(ctx context.Context, c *cli.Env, v *operator.Operator, k *planflags.Flags, p *Plan, failure error) (*node.RolloutView, error) {
	replaced := p.Plan.Choice.Replaces
	_, published := v.Trust.ReleaseByDigest(p.Release.Digest())
	if replaced == 0 || !k.Immediate(c) || !problem.HasCode(failure, api.Refused) || !published {
		return nil, failure
	}
	limited, cancel := context.WithTimeout(ctx, endNoticeTimeout)
	defer cancel()
	if _, err := operator.Watch(limited, v.Client, replaced, []string{order.RollingOff.String()}, nil); err != nil {
		return nil, failure
	}
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	k.Replace = false
	again, err := DraftVersion(ctx, c, v, p.Release.Target(), k)
	if err != nil {
		return nil, err
	}
	return Start(ctx, c, v, again.Draft, operator.StartOptions{})
}
