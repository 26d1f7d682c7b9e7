package voter

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// presenceInterval is the shortest time between two scans for offline robots.
const presenceInterval = time.Second

// A presence finds the offline robots as one voter sees them.
type presence struct {
	*Config
	since     time.Time // the start of the observation
	scannedAt time.Time
}

// scan returns the robots that are offline. It reports false if no scan is due.
func (p *presence) scan(s *rollout.State) (e rollout.Presence, ok bool) {
	if s.Level < rollout.IntermittentLevel || time.Since(p.scannedAt) < presenceInterval || len(s.OpenRollouts()) == 0 {
		return e, false
	}
	p.scannedAt = time.Now()
	return rollout.Presence{Offline: p.offline(s.Offline)}, true
}

// offline returns the robots that have announced a shutdown, and those that are not alive in gossip
// and whose reports have stopped. Either sign alone is common on a lossy link. This node may have just
// started, so it gives the robots time to report, except for those that are known to be offline.
func (p *presence) offline(known member.Set) (out member.Set) {
	members, timeout := p.Cluster.Members(), p.Cluster.Timing.OfflineAfter()
	for _, m := range p.Cluster.View().Roster.Members {
		g, heard := members[m.Index]
		leaving, at := p.Health.LastHeard(m.Index)
		unreachable := m.Revoked || !heard || g.State != gossip.Alive
		silent := time.Since(at) >= timeout && (time.Since(p.since) >= timeout || known.Has(int(m.Index)))
		if m.Role == member.Robot && (leaving || unreachable && silent) {
			out = out.With(int(m.Index))
		}
	}
	return out
}

// isUnlogged reports whether a robot of the open batch has to wait for its permission until the log
// shows its request. The voters can then give the place of any other robot away, without the risk
// that both robots install the release.
func (ab *arbiter) isUnlogged(v *verified.View, a *order.Armed) bool {
	if v.Order == nil || v.Order.Level < rollout.IntermittentLevel {
		return false
	}
	r, replica := v.Order.Rollout, ab.Voter.Replica()
	if r == nil || r.Release.Digest != a.Release || r.Status != order.Running || !r.Open.Has(int(a.Robot)) {
		return false
	}
	return replica == nil || !replica.State().HasArmed(r.ID, a.Robot)
}

// awaitLogged waits until isUnlogged is false, for at most half of a request's timeout.
func (ab *arbiter) awaitLogged(ctx context.Context, a *order.Armed) {
	ctx, cancel := context.WithTimeout(ctx, ab.Cluster.Timing.Call/2)
	defer cancel()
	tick := time.NewTicker(ab.Cluster.Timing.Heartbeat / 30)
	defer tick.Stop()
	for ctx.Err() == nil && ab.isUnlogged(ab.Cluster.View(), a) {
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
