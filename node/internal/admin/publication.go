package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// MaxPublicationBytes bounds an encoded Publication, or Handover.
const MaxPublicationBytes = join.MaxMetaReplyBytes + 1<<10

// A Publication is trust metadata or a roster that an operator has signed where no operator's
// node runs, with the word that makes it the swarm's: so any member can bring it there.
type Publication struct {
	Format uint   `cbor:"0,keyasint"`
	Trust  []byte `cbor:"1,keyasint"` // trust.Bundle; empty stays as it is
	Roster []byte `cbor:"2,keyasint"` // envelope; empty stays as it is
	Word   []byte `cbor:"3,keyasint"` // envelope of a rollout.Publish; empty before the first generation
}

// Publish keeps what an operator has signed for whoever asks, and brings it to the voters. It
// returns once this node goes by it, too. Errors are those of Propose and of the documents.
func (ad *Service) Publish(ctx context.Context, data []byte) error {
	var p Publication
	if err := canonical.DecodeFormat(data, MaxPublicationBytes, "publication", 1, &p); err != nil {
		return err
	}
	if !ad.Cluster.IsReady() {
		return model.ErrNotReady
	}
	v := ad.Cluster.View()
	if v.Order == nil { // nobody decides yet: it is the operator's node that knows
		if !ad.Cluster.OperatorNode {
			return fmt.Errorf("%w; the swarm has not started, and its operator's node alone can change it", model.ErrNotOperator)
		}
		return ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Trust: p.Trust, Roster: p.Roster})
	}
	e, err := envelope.Decode(p.Word, envelope.Publish)
	if err != nil {
		return err
	}
	var word rollout.Publish
	if err := errors.Join(e.Verify(envelope.SwarmScope(v.Swarm), v.Roles().Plan), e.Open(rollout.PublishFormat, &word)); err != nil {
		return err
	}
	if err := ad.keepPublished(v, &p); err != nil {
		return err
	}
	if err := ad.Proposer.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: p.Word}); err != nil {
		return err
	}
	for {
		v := ad.Cluster.View()
		if v.Trust.Ref().Timestamp >= word.Trust.Timestamp && v.RosterRef.Epoch >= word.Roster.Epoch {
			return nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// keepPublished verifies the documents and keeps them, so that voters find them here.
func (ad *Service) keepPublished(v *verified.View, p *Publication) error {
	roles := v.Roles()
	if len(p.Trust) > 0 {
		set, err := openTrust(v, p.Trust)
		if err != nil {
			return err
		}
		if _, err := ad.Cluster.Docs.Put(join.TrustDocument, p.Trust); err != nil {
			return err
		}
		roles = set.Roles()
	}
	if len(p.Roster) > 0 {
		if _, _, err := member.OpenRoster(p.Roster, v.Swarm, roles.Roster); err != nil {
			return err
		}
		if _, err := ad.Cluster.Docs.Put(join.RosterDocument, p.Roster); err != nil {
			return err
		}
	}
	return nil
}

// A Handover is what a member must know to take part: whoever has the roster's word for its
// key goes on from it. It holds the gossip key.
type Handover struct {
	Format  uint   `cbor:"0,keyasint"`
	Profile string `cbor:"1,keyasint"`
	// Documents are an encoded join.MetaReply, as a member would get it that knows nothing.
	Documents []byte `cbor:"2,keyasint"`
}

// Handover is for the owner of this machine alone.
func (ad *Service) Handover(ctx context.Context) (*Handover, error) {
	if !ad.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	docs, err := ad.RPC.Dispatch(ctx, ad.Cluster.Key(), join.MetaProtocol, canonical.Encode(join.MetaRequest{Format: join.MetaFormat}))
	if err != nil {
		return nil, err
	}
	return &Handover{Format: 1, Profile: ad.Cluster.Profile, Documents: docs}, nil
}

// TakeTrust verifies new trust metadata and keeps it; the operator's goroutine then
// publishes it. It waits until the voters have it too, and reports whether they do
// when ctx ends. If another laptop was first, the error wraps ErrOvertaken and says what
// was not published; the others are those of package trust.
func (ad *Service) TakeTrust(ctx context.Context, bundle []byte) (published bool, err error) {
	if !ad.Cluster.OperatorNode {
		return false, model.ErrNotOperator
	}
	if !ad.Cluster.IsReady() {
		return false, model.ErrNotReady
	}
	before := ad.Cluster.View()
	ours, err := openTrust(before, bundle)
	if err != nil {
		return false, err
	}
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Trust: bundle}); err != nil {
		return false, err
	}
	for {
		v := ad.Cluster.View()
		if v.Order == nil {
			return false, nil // the genesis will carry it
		}
		if v.Trust.Ref() != ours.Ref() && !verified.Extends(ours, v.Trust, before.Trust) {
			return false, fmt.Errorf("%w: %s", verified.ErrOvertaken, verified.LostTrust(ours, v.Trust))
		}
		if v.Order.Trust == v.Trust.Ref() || v.Order.Trust == ours.Ref() {
			return true, nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return false, nil
		}
	}
}

// openTrust verifies a bundle by itself.
func openTrust(v *verified.View, bundle []byte) (*trust.Set, error) {
	b, err := trust.DecodeBundle(bundle)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.Root, b, nil, v.TimeFloor())
}
