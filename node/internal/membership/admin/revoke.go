package admin

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// Revoke permanently removes a member from the roster and rotates the gossip key. Robots receive
// the new key with the roster. The revoked member cannot read gossip once the new key has
// propagated; see verified.KeyPropagationPulls.
func (ad *Service) Revoke(ctx context.Context, id member.ID) (*model.Revocation, error) {
	var out *model.Revocation
	err := ad.changeRoster(ctx, func(ctx context.Context, v *verified.View) (err error) {
		out, err = ad.revokeOnce(ctx, v, id)
		return err
	}, func(r *member.Roster) bool { return r.ByID(id) == nil })
	if err != nil {
		return nil, err
	}
	if mayBeSuperseded(ad.Cluster.View()) {
		out.Text += ". The voters have not confirmed the revocation yet, so keep this laptop on until it has reached another member"
	}
	return out, nil
}

func (ad *Service) revokeOnce(ctx context.Context, v *verified.View, id member.ID) (*model.Revocation, error) {
	m := v.Roster.ByID(id)
	if m == nil {
		return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
	}
	if m.Index == v.Self {
		return nil, fmt.Errorf("%w: %s is this node; revoke it from another operator's node", nodeerr.ErrRequest, id)
	}
	out := &model.Revocation{Schema: "starling.revocation/v1", Node: id, Held: []model.ReportView{}}
	if w, err := ad.NodeByID(id); err == nil {
		out.Held = append(out.Held, w.Reports...)
	}
	out.WasVoter = v.Electorate != nil && v.Electorate.Has(m.Index)
	if err := ad.revoke(ctx, v, m.Index); err != nil {
		return nil, err
	}
	out.Epoch = ad.Cluster.View().RosterRef.Epoch
	out.Text = fmt.Sprintf("%s is revoked. The other members switch to a new gossip key in %s", id, verified.KeyPropagationPulls*ad.Cluster.Timing.Pull)
	if out.WasVoter && !policy.LaptopsTakeTurns(v.Roster, v.Electorate) { // otherwise this laptop takes the seat
		out.Text += ". " + describeLostVoter(len(v.Electorate.Voters))
	}
	if len(v.GossipKeys) == gossip.MaxKeys {
		out.Text += fmt.Sprintf(". Each further revocation delays the new key. Because of the many recent revocations, online robots may appear offline for up to %s after the last revocation, so revoke any remaining members without pausing", 2*verified.KeyPropagationPulls*ad.Cluster.Timing.Pull)
	}
	ad.History.Record(model.Event{Kind: "revoked", Member: string(id), Text: out.Text})
	ad.Disconnect(m.Key)
	out.Text += ad.inviteWarning(m.Key)
	return out, nil
}

// describeLostVoter says what follows the revocation of one of n voters.
func describeLostVoter(n int) string {
	if n-1 < order.Quorum(n) {
		return "The revoked member was a voter, and the swarm has no quorum without it; " + wording.ChooseVotersHint
	}
	return "The revoked member was a voter. Another robot replaces it as soon as an eligible robot is online; until then, a laptop may act as a voter"
}

// inviteWarning returns a warning if the revoked machine's invite is still valid. The machine could
// use it to join again under a new key.
func (ad *Service) inviteWarning(key envelope.Key) string {
	entries, _, err := ad.Book.List() // ignore damaged invites, which admit no robot
	if err != nil {
		return fmt.Sprintf(". Cannot check whether the revoked member's invite is still valid: %v", err)
	}
	for _, e := range entries {
		if slices.Contains(e.Used, key) && e.Refusal(time.Now()) == join.None {
			return fmt.Sprintf(". The revoked member's invite is still valid. If that invite may be stolen, run: starling invite rm %s", e.Invite.ID)
		}
	}
	return ""
}

// revoke signs a roster in which member i is revoked and the gossip key is replaced. The previous
// gossip key stays valid for members that have not received the new one.
func (ad *Service) revoke(ctx context.Context, v *verified.View, i member.Index) error {
	next := nextRoster(v.Roster)
	next.Members[i].Revoked = true
	// Remove this node's spare label in the same roster. A laptop that was lost between two
	// separate rosters would still look like a spare, so the node restored in its place would not
	// revoke it.
	if me := next.At(v.Self); cluster.IsSpare(me) {
		me.Labels = maps.Clone(me.Labels)
		delete(me.Labels, cluster.SpareLabel)
	}
	docs := &join.MetaReply{Format: join.MetaFormat}
	if err := replaceGossipKey(v, next, max(v.GossipKey, v.Roster.GossipKey)+1, docs); err != nil { // the roster's key may have been lost with its creator
		return err
	}
	e, err := ad.sealRoster(v, next)
	if err != nil {
		return err
	}
	return ad.storeRoster(ctx, e, docs)
}

// replaceGossipKey generates the gossip key with the given number, names it in next, and adds it to docs.
func replaceGossipKey(v *verified.View, next *member.Roster, number uint32, docs *join.MetaReply) error {
	if number == 0 {
		return errCounterExhausted
	}
	key := make([]byte, gossip.KeyBytes)
	rand.Read(key)
	next.GossipKey, next.GossipProof = number, manifest.Sum(key)
	docs.GossipKeys, docs.GossipKey = [][]byte{key}, number
	if v.GossipKey >= v.Roster.GossipKey { // otherwise this node cannot decrypt gossip, so all members switch at once
		docs.GossipKeys = append(docs.GossipKeys, v.KeysInUse[:min(len(v.KeysInUse), 1)]...)
	}
	return nil
}
