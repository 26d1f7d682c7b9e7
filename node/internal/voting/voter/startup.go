package voter

import (
	"context"
	"time"
)

// electionHeartbeats is how many heartbeats a voter waits for a leader after it starts.
const electionHeartbeats = 10

// awaitUpToDate waits briefly until this voter, which may have just started, knows the newest
// order. It reports whether the voter knows that order.
//
// If all voters shut down together, their Raft logs may hold decisions that are not certified yet.
// These decisions take effect under the first new leader. If a voter permitted a robot to switch
// before then, too many robots could be out of service at once. After electionHeartbeats heartbeat
// intervals without a leader, the voter uses the order that it has, so that robots do not wait for
// offline voters.
func (vt *Voter) awaitUpToDate(ctx context.Context) bool {
	if vt.wasUpToDate.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	tick := time.NewTicker(vt.Cluster.Timing.Heartbeat / 4)
	defer tick.Stop()
	for !vt.upToDate() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return vt.upToDate()
		}
	}
	vt.wasUpToDate.Store(true)
	return true
}

func (vt *Voter) upToDate() bool {
	if time.Since(vt.Cluster.Started) >= electionHeartbeats*vt.Cluster.Timing.Heartbeat {
		return true
	}
	r, v := vt.Replica(), vt.Cluster.View()
	return r != nil && r.Current() && v.Order != nil && r.State().OrderIndex <= v.Order.Index
}
