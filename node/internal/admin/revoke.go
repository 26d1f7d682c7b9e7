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
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Revocation is what a revoke did.
type Revocation struct {
	Schema   string             `json:"schema"`
	Node     member.ID          `json:"node"`
	Epoch    uint64             `json:"epoch"` // of the roster that no longer has it
	WasVoter bool               `json:"was_voter"`
	Held     []model.ReportView `json:"held"` // what it was known to have: tell who must know
	Text     string             `json:"text"`
}

// Revoke takes a member out of the roster for good and changes the gossip key. Robots learn
// both with the roster; the member hears no more when the new key has gone round, see keyTurn.
func (ad *Service) Revoke(ctx context.Context, id member.ID) (out *Revocation, err error) {
	err = ad.changeRoster(ctx, func() (err error) {
		out, err = ad.revokeOnce(ctx, id)
		return err
	}, func(r *member.Roster) bool { return r.ByID(id) == nil })
	return out, err
}

func (ad *Service) revokeOnce(ctx context.Context, id member.ID) (*Revocation, error) {
	out := &Revocation{Schema: "starling.revocation/v1", Node: id, Held: []model.ReportView{}}
	err := ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByID(id)
		if m == nil {
			return fmt.Errorf("%w: %q", model.ErrNoMember, id)
		}
		if m.Index == v.Self {
			return fmt.Errorf("%w: %s is this node; revoke it from another operator's node", model.ErrRequest, id)
		}
		if w, err := ad.NodeByID(id); err == nil {
			out.Held = append(out.Held, w.Reports...)
		}
		out.WasVoter = v.Electorate != nil && v.Electorate.Has(m.Index)
		if err := ad.revoke(ctx, v, m.Index); err != nil {
			return err
		}
		out.Epoch = ad.Cluster.View().RosterRef.Epoch
		out.Text = fmt.Sprintf("%s is revoked; the others send with a new gossip key in %s", id, verified.KeyPropagationPulls*ad.Cluster.Timing.Pull)
		if out.WasVoter {
			out.Text += "; it decides nothing any more, and another robot takes its place as soon as one that may is on; while none is, a laptop may stand in"
		}
		if len(v.GossipKeys) == gossip.MaxKeys {
			out.Text += fmt.Sprintf("; each further revocation puts that key off, and after pauses between so many, robots that are on may look dead until %s after the last: revoke the rest in one go", 2*verified.KeyPropagationPulls*ad.Cluster.Timing.Pull)
		}
		ad.History.Record(model.Event{Kind: "revoked", Member: string(id), Text: out.Text})
		ad.Disconnect(m.Key)
		out.Text += ad.inviteWarning(m.Key)
		return nil
	})
	return out, err
}

// inviteWarning warns of an invite that a revoked machine has used, and with which it could come again under a new key.
func (ad *Service) inviteWarning(key envelope.Key) string {
	entries, _, err := ad.Book.List() // a damaged one lets nobody in
	if err != nil {
		return fmt.Sprintf("; whether its invite still counts is not known: %v", err)
	}
	for _, e := range entries {
		if slices.Contains(e.Used, key) && e.Refusal(time.Now()) == join.None {
			return fmt.Sprintf("; the invite that it came with still lets machines in, so if it is in wrong hands: starling invite rm %s", e.Invite.ID)
		}
	}
	return ""
}

// revoke signs a roster without the member and with a new gossip key. The key
// before stays known for those who have not heard.
func (ad *Service) revoke(ctx context.Context, v *verified.View, i member.Index) error {
	key := make([]byte, gossip.KeyBytes)
	if _, err := rand.Read(key); err != nil {
		return fmt.Errorf("make the gossip key: %w", err)
	}
	next := nextRoster(v.Roster)
	next.Members[i].Revoked = true
	// In the same roster: a laptop that is lost between two would pass for a backup, and its heir would leave it in.
	if me := next.At(v.Self); cluster.IsSpare(me) {
		me.Labels = maps.Clone(me.Labels)
		delete(me.Labels, cluster.SpareLabel)
	}
	next.GossipKey, next.GossipProof = max(v.GossipKey, v.Roster.GossipKey)+1, manifest.Sum(key) // the roster's may be lost with who made it
	if next.Epoch, next.Previous = v.RosterRef.Epoch+1, v.RosterRef.Digest; next.Epoch == 0 || next.GossipKey == 0 {
		return errLastNumber
	}
	if err := next.Check(); err != nil {
		return err
	}
	if err := envelope.Fits(envelope.Roster, next); err != nil {
		return err
	}
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), next).Sign(ad.Signer())
	keys := append([][]byte{key}, v.GossipKeys[:min(len(v.GossipKeys), 1)]...)
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Roster: e.Encode(), GossipKeys: keys, GossipKey: next.GossipKey}); err != nil {
		return err
	}
	return ad.checkKept(e)
}
