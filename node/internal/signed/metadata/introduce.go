package metadata

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/join"
)

// introduceProtocol lets a member prove its admission to a member that does not know it. The request is a
// signed roster. The response is empty.
const introduceProtocol = "/starling/introduce/1"

// introducePulls is the interval between two introductions to one member, in multiples of Timing.Pull.
const introducePulls = 4

// introductions records when this node has last introduced itself to each member.
type introductions struct {
	mu   sync.Mutex
	last map[member.Index]time.Time
}

// due reports whether the interval has passed, and then restarts it.
func (in *introductions) due(to member.Index, interval time.Duration) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if time.Since(in.last[to]) < interval {
		return false
	}
	in.last[to] = time.Now()
	return true
}

// introduce sends this node's roster to a member that has refused a pull, and reports whether the member
// has accepted it. In a large swarm, new robots are refused often and the roster is large, so a robot gets
// it only after a lasting refusal.
func (sy *Syncer) introduce(ctx context.Context, to envelope.Key, addr string) bool {
	v, t := sy.Cluster.View(), sy.Cluster.Timing
	m := v.Member(to)
	if m == nil || v.Me() == nil || m.Role == member.Robot && sy.Cluster.IsLarge(v) && len(sy.Refusals.Persistent(t.Pull/2)) == 0 ||
		!sy.introductions.due(m.Index, introducePulls*t.Pull) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, t.Call)
	defer cancel()
	_, err := sy.RPC.QueryBulk(ctx, to, addr, introduceProtocol, v.SealedRoster, 0)
	if err != nil {
		sy.Log.Debug("member has not accepted this node's member list", "peer", m.ID, "err", err)
	}
	return err == nil
}

// handleIntroduction accepts a roster that admits the peer. It refuses a roster that a revoked laptop has
// changed, because that laptop's invites must stop working.
func (sy *Syncer) handleIntroduction(ctx context.Context, peer envelope.Key, sealed []byte) ([]byte, error) {
	v := sy.Cluster.View()
	r, err := v.OpenRoster(sealed)
	if err != nil || rostermerge.ChangedByRevoked(v.Roster, r.Roster) || rostermerge.Merge(v.Roster, r.Roster, nil).Roster.ByKey(peer) == nil {
		return nil, model.ErrStranger
	}
	return nil, sy.Cluster.Keeper.Offer(ctx, &join.MetaReply{Roster: sealed})
}
