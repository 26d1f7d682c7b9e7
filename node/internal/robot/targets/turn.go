package targets

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// AwaitTurnEnd blocks until this robot should repeat a refused request, and returns true. A voter
// should when another voter reports that it has finished switching. Any other robot should when the
// voter that queued it has a free place. AwaitTurnEnd returns false when ctx ends.
func (ho *Host) AwaitTurnEnd(ctx context.Context) bool {
	var before member.Set
	woken := ho.Permits.catchUp.woken.Next()
	for {
		changed, v := ho.History.Changed(), ho.Cluster.LoadedView()
		if v == nil || v.Order == nil {
			return false
		}
		now := ho.switchingVoters(v)
		if before.Minus(now).Count() > 0 {
			return true
		}
		before = now
		select {
		case <-woken:
			return true
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// switchingVoters returns the other voters that report a trial or a rollback.
func (ho *Host) switchingVoters(v *verified.View) (out member.Set) {
	for _, seat := range v.Electorate.Voters {
		for _, c := range v.Order.Components {
			h, _, ok := ho.Reports.Health.Newest(seat.Member, c.Name)
			if ok && seat.Member != v.Self && (h.Phase == member.Trial || h.Phase == member.Reverting) {
				out = out.With(int(seat.Member))
			}
		}
	}
	return out
}

// rollsBackEagerly reports whether this robot must roll back, and extra requests are cheap. An older voter
// without a free place will not wake it, so it then repeats its request soon instead of backing off.
func (ho *Host) rollsBackEagerly(component string) bool {
	v, r := ho.Cluster.View(), ho.Programs.Named(component)
	return ho.Cluster.IsEager(v) && r != nil && r.MustRollBack(v)
}
