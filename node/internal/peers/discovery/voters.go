package discovery

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// SeekVoters tries to contact the voters that the operator has chosen, while too few of them are
// online. Gossip retries all offline members in random order, which takes minutes if most of the
// fleet is off. A robot may be on for only a few minutes.
//
// The members that are online share the work, so a group of any size makes one attempt per
// Timing.Retry on average.
func (ds *Service) SeekVoters(ctx context.Context) error {
	for round := 0; ; round++ {
		v := ds.Cluster.View()
		if !policy.Of(v.Roster).FixedVoters {
			if !v.Await(ctx, nil) {
				return nil
			}
			continue
		}
		if missing := ds.missingVoters(v); len(missing) > 0 {
			ds.meetVoters(ctx, missing, round%neighbourSearchInterval == 0)
		}
		online := max(ds.Cluster.Gossip.Stats().Alive, 1)
		if !async.Sleep(ctx, async.Jitter(time.Duration(online)*ds.Cluster.Timing.Retry)) {
			return nil
		}
	}
}

// missingVoters returns the chosen voters that are offline, if the others are too few for a quorum.
// It returns none while this node is relayed or has not confirmed its address; see gossipSeeds.
func (ds *Service) missingVoters(v *verified.View) (missing []member.Index) {
	if v.Electorate == nil || ds.hasChoice() && !ds.confirmed.Load() {
		return nil
	}
	if self, _ := ds.Cluster.Gossip.Lookup(v.Self); self.Relayed || ds.Cluster.Leaving.Load() {
		return nil
	}
	voters := v.Electorate.Voters
	for _, seat := range voters {
		if seat.Member != v.Self && !ds.Cluster.MayBeOnlineAt(seat.Member) {
			missing = append(missing, seat.Member)
		}
	}
	if len(voters)-len(missing) >= order.Quorum(len(voters)) {
		return nil
	}
	return missing
}

// meetVoters tries the last known addresses of the voters. If search is true, it also looks for them
// on the local network.
func (ds *Service) meetVoters(ctx context.Context, voters []member.Index, search bool) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	meet := func(addr string) {
		attempts.Go(func() {
			if err := ds.Cluster.Gossip.Meet(addr); err != nil {
				ds.Log.Debug("voter unreachable", "addr", addr, "err", err)
			}
		})
	}
	for _, i := range voters {
		if a, known := ds.Book.Lookup(i); known && !ds.IsOwnAddress(hostPort(a.Host, a.Gossip)) {
			meet(hostPort(a.Host, a.Gossip))
		}
	}
	if !search {
		return
	}
	for _, n := range ds.Neighbours(ctx, ds.Cluster.View().Swarm) {
		if slices.Contains(voters, n.Member) {
			meet(netip.AddrPortFrom(n.Host, n.Gossip).String())
		}
	}
}
