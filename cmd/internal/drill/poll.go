package drill

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// pollInterval is the time between two queries in Poll.
const pollInterval = 250 * time.Millisecond

// Poll queries the node's status and member list repeatedly, until the condition function returns
// true or the deadline passes. It reports whether the condition was met. The parameter late is the
// deadline; zero means no limit.
func Poll(ctx context.Context, cl *api.Client, late time.Time, so func(*node.Status, []node.NodeView) bool) (bool, error) {
	for late.IsZero() || time.Now().Before(late) {
		s, err := cl.Status(ctx)
		if err != nil {
			return false, err
		}
		all, err := cl.Nodes(ctx)
		if err != nil || so(s, all.Nodes) {
			return err == nil, err
		}
		if !async.Sleep(ctx, pollInterval) {
			return false, ctx.Err()
		}
	}
	return false, nil
}

// ReportOf returns a robot's report on a component, or zero if the robot is offline or has sent
// none.
func ReportOf(all []node.NodeView, robot, component string) (out node.ReportView) {
	for _, n := range all {
		for _, rep := range n.Reports {
			if string(n.ID) == robot && n.StateValue() == gossip.Alive && rep.Component == component {
				out = rep
			}
		}
	}
	return out
}
