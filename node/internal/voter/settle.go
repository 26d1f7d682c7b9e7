package voter

import (
	"context"
	"time"
)

// electionTime is how many heartbeats a voter that was switched on waits for a leader.
const electionTime = 10

// settle waits until this voter can tell which order is the newest, and reports whether it can.
// When all are switched off together, the logs of some hold decisions that nobody has certified:
// the first leader brings them into force, and whoever was let go just before would be one robot
// too many out of service. A voter that has heard of no leader for electionTime goes by what it
// has: robots do not wait for those that are gone.
func (vt *Voter) settle(ctx context.Context) bool {
	if vt.settled.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	look := time.NewTicker(vt.Cluster.Timing.Heartbeat / 4)
	defer look.Stop()
	for !vt.upToDate() {
		select {
		case <-look.C:
		case <-ctx.Done():
			return vt.upToDate()
		}
	}
	vt.settled.Store(true)
	return true
}

func (vt *Voter) upToDate() bool {
	if time.Since(vt.Cluster.Started) >= electionTime*vt.Cluster.Timing.Heartbeat {
		return true
	}
	r, v := vt.Replica(), vt.Cluster.View()
	return r != nil && r.Current() && v.Order != nil && r.State().OrderIndex <= v.Order.Index
}
