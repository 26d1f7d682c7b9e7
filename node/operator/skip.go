package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// offlineNoticeTimeout is how long Skip waits for the voters to notice that a robot is offline.
	offlineNoticeTimeout = time.Minute
	skipRetryInterval    = 2 * time.Second
)

// Skip excludes robots from the open rollout id. The voters refuse that for a robot in the middle of its update
// until they have noticed that it is offline, so Skip retries if this node has noticed it first.
func (v *Operator) Skip(ctx context.Context, id uint64, set member.Set, reason string) error {
	if level := v.Status.Order.Level; level < feature.SkipRobots {
		return problem(api.Refused, fmt.Sprintf("run starling rollout resume %d to continue without the robots that missed their deadline, or %s", id, UpgradeHint),
			"skipping robots requires feature level %d, but the swarm is at level %d", feature.SkipRobots, level)
	}
	in := rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: id, Robots: new(set.Trim()), Reason: reason}
	for began := time.Now(); ; {
		err := v.Submit(ctx, in)
		if cause.Of(err).Code != cause.RobotUpdating || v.Status.Order.Level < feature.SkipOfflineUpdate || time.Since(began) >= offlineNoticeTimeout {
			return err
		}
		all, nodesErr := v.Client.Nodes(ctx)
		if nodesErr != nil || !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
			return set.Has(int(n.Index)) && (n.Revoked || n.StateValue() != gossip.Alive)
		}) {
			return cmp.Or(nodesErr, err)
		}
		if !async.Sleep(ctx, skipRetryInterval) {
			return err
		}
	}
}
