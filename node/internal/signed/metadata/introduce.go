package metadata

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/join"
)

// introduceProtocol lets a member prove its admission to a member that does not know it. The request is a
// join.MetaReply without orders and gossip keys. The response is empty.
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

// introduce sends this node's documents to a member that has refused a pull, and reports whether the
// member has accepted them. In a large swarm, new robots are refused often and the roster is large, so a
// robot gets them only after a lasting refusal.
func (sy *Syncer) introduce(ctx context.Context, to envelope.Key, addr string) bool {
	v, t := sy.Cluster.View(), sy.Cluster.Timing
	m := v.Member(to)
	if m == nil || v.Me() == nil || m.Role == member.Robot && sy.Cluster.IsLarge(v) && len(sy.Refusals.Persistent(t.Pull/2)) == 0 ||
		!sy.introductions.due(m.Index, introducePulls*t.Pull) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, t.Call)
	defer cancel()
	docs := join.MetaReply{Format: join.MetaFormat, Trust: v.DecidedBundle(), Roster: v.SealedRoster, Genesis: v.SealedGenesis, Addresses: sy.addresses(v, 1)}
	_, err := sy.RPC.QueryBulk(ctx, to, addr, introduceProtocol, canonical.Encode(docs), 0)
	if err != nil {
		sy.Log.Debug("member has not accepted this node's member list", "peer", m.ID, "err", err)
	}
	return err == nil
}

// handleIntroduction accepts documents that admit the peer, and then pulls the rest from it.
func (sy *Syncer) handleIntroduction(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	r, err := join.DecodeMetaReply(request)
	if err != nil {
		return nil, nodeerr.ErrStranger
	}
	if v := sy.Cluster.View(); !v.IsAdmittedBy(peer, r) {
		if m := v.Omitted(peer, r.Roster); m != nil {
			sy.Discovery.Clones.NoteOmitted(m)
		}
		return nil, nodeerr.ErrStranger
	}
	if err := sy.Cluster.Keeper.OfferDecided(ctx, &join.MetaReply{Format: join.MetaFormat, Trust: r.Trust, Roster: r.Roster, Genesis: r.Genesis}); err != nil {
		sy.Log.Debug("some documents of a new member were rejected", "peer", peer.Short(), "err", err)
	}
	if m := sy.Cluster.View().Member(peer); m != nil && len(r.Addresses) > 0 && r.Addresses[0].Member == m.Index {
		sy.Discovery.Book.Learn(r.Addresses[0], false)
		sy.schedulePull(peer)
	}
	return nil, nil
}
