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
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// MaxPublicationBytes limits the size of an encoded Publication, Handover or Succession.
const MaxPublicationBytes = join.MaxMetaReplyBytes + 1<<10

// A Publication holds trust metadata or a roster that an operator has signed on a machine without
// an operator's node. It includes the signed publish decision, so any member can submit it to the
// voters.
type Publication struct {
	Format uint   `cbor:"0,keyasint"`
	Trust  []byte `cbor:"1,keyasint"` // a trust.Bundle; empty means unchanged
	Roster []byte `cbor:"2,keyasint"` // a signed roster; empty means unchanged
	Word   []byte `cbor:"3,keyasint"` // a signed rollout.Publish; empty before the first generation
}

// Publish stores the documents of an encoded Publication, so that other members can fetch them, and
// proposes it to the voters. It returns once this node uses the new documents. Errors come from
// Propose or from verifying the documents.
func (ad *Service) Publish(ctx context.Context, data []byte) error {
	var p Publication
	if err := canonical.DecodeFormat(data, MaxPublicationBytes, "publication", 1, &p); err != nil {
		return err
	}
	if !ad.Cluster.IsReady() {
		return model.ErrNotReady
	}
	v := ad.Cluster.View()
	if v.Order == nil { // there are no voters yet, so the operator's node is authoritative
		if !ad.Cluster.OperatorNode {
			return fmt.Errorf("%w; until the swarm is bootstrapped, only the operator's node can publish changes", model.ErrNotOperator)
		}
		return ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Trust: p.Trust, Roster: p.Roster})
	}
	e, err := envelope.Decode(p.Word, envelope.Publish)
	if err != nil {
		return err
	}
	var publish rollout.Publish
	if err := errors.Join(e.Verify(envelope.SwarmScope(v.Swarm), v.Roles().Plan), e.Open(rollout.PublishFormat, &publish)); err != nil {
		return err
	}
	if err := ad.storePublished(v, &p); err != nil {
		return err
	}
	if err := ad.Proposer.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: p.Word}); err != nil {
		return err
	}
	for {
		v := ad.Cluster.View()
		if v.Trust.Ref().Timestamp >= publish.Trust.Timestamp && v.RosterRef.Epoch >= publish.Roster.Epoch {
			return nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// storePublished verifies the documents and stores them, so that voters can fetch them from this
// node.
func (ad *Service) storePublished(v *verified.View, p *Publication) error {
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

// TakeTrust verifies and stores new trust metadata, which the publisher then proposes to the
// voters. TakeTrust waits until the voters have decided on the metadata or ctx ends, and reports
// whether they have decided.
//
// If another operator published first, the error wraps ErrOvertaken and describes the unpublished
// changes. Other errors come from package trust.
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
			return false, nil // the genesis will include it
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

// openTrust verifies a bundle against the swarm's root, without comparing it with the stored
// versions.
func openTrust(v *verified.View, bundle []byte) (*trust.Set, error) {
	b, err := trust.DecodeBundle(bundle)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.Root, b, nil, v.TimeFloor())
}
