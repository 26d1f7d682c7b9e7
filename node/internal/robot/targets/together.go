package targets

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// AwaitGroup blocks until a voter permits this robot's group to switch together. If the robot is in
// no such group, AwaitGroup returns at once. During the wait, the robot reports that it is ready,
// and its program keeps running. Afterwards the caller must still call Request to obtain this
// robot's own permission.
func (pm *Permits) AwaitGroup(ctx context.Context, component string, release manifest.Ref) error {
	for {
		v := pm.Cluster.View()
		if !pm.switchesTogether(v, release) {
			return nil
		}
		voters := v.Electorate.Voters
		to := voters[rand.IntN(len(voters))]
		sealed, err := pm.armRequest(v, component, release, false)
		if err != nil {
			return err
		}
		if err := pm.requestAck(ctx, v, to, sealed); err == nil {
			return nil
		} else if !errors.Is(err, errSwitchRefused) {
			pm.Log.Debug("checked whether all robots are ready to switch together", "voter", to.Member, "err", err)
		}
		if !async.Sleep(ctx, async.Jitter(pm.Cluster.Timing.Retry)) {
			return ctx.Err()
		}
	}
}

// switchesTogether reports whether this robot is in a group of the open batch that switches
// together.
func (pm *Permits) switchesTogether(v *verified.View, release manifest.Ref) bool {
	if v.Order == nil || v.Halted || v.Alarm != "" || pm.Cluster.Leaving.Load() || !plans.InOpenBatch(v, release) || v.Order.Rollout.Open.Count() < 2 {
		return false
	}
	p := pm.Plans.Plan(v, v.Order.Rollout)
	return p != nil && p.Choice.Together.Has(int(v.Self))
}
