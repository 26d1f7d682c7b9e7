package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// Publish stores the documents of an encoded Publication, so that other members can fetch them, and
// proposes it to the voters. It returns once this node uses the new documents. Errors come from
// Propose or from verifying the documents.
func (ad *Service) Publish(ctx context.Context, data []byte) error {
	var p model.Publication
	if err := canonical.DecodeFormat(data, model.MaxPublicationBytes, "publication", 1, &p); err != nil {
		return err
	}
	if !ad.Cluster.IsReady() {
		return nodeerr.ErrNotReady
	}
	v := ad.Cluster.View()
	if v.Order == nil { // there are no voters yet, so the operator's node is authoritative
		if !ad.Cluster.OperatorNode {
			return fmt.Errorf("%w; until the swarm is bootstrapped, only the operator's node can publish changes", nodeerr.ErrNotOperator)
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
	for v := range ad.Cluster.Keeper.Views(ctx) {
		if v.Trust.Ref().Timestamp >= publish.Trust.Timestamp && v.RosterRef.Epoch >= publish.Roster.Epoch {
			return nil
		}
	}
	return ctx.Err()
}

// storePublished verifies the documents and stores them, so that voters can fetch them from this
// node.
func (ad *Service) storePublished(v *verified.View, p *model.Publication) error {
	roles := v.Roles()
	if len(p.Trust) > 0 {
		set, err := v.OpenTrust(p.Trust)
		if err := errors.Join(err, v.CheckTrustFormat(p.Trust)); err != nil {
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
		return false, nodeerr.ErrNotOperator
	}
	if !ad.Cluster.IsReady() {
		return false, nodeerr.ErrNotReady
	}
	before := ad.Cluster.View()
	ours, err := before.OpenTrust(bundle)
	if err != nil {
		return false, err
	}
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Format: join.MetaFormat, Trust: bundle}); err != nil {
		return false, err
	}
	base := before.Trust
	if before.Order != nil && before.Order.Trust != base.Ref() {
		base = nil // it has unpublished changes itself
	}
	for v := range ad.Cluster.Keeper.Views(ctx) {
		if v.Order == nil {
			return false, nil // the genesis will include it
		}
		if v.Trust.Ref() != ours.Ref() && !verified.Extends(ours, v.Trust, base) {
			return false, fmt.Errorf("%w: %s", verified.ErrOvertaken, verified.LostTrust(ours, v.Trust, base))
		}
		if v.Order.Trust == v.Trust.Ref() || v.Order.Trust == ours.Ref() {
			return true, nil
		}
	}
	return false, nil
}

// maxBackoffCalls limits the backoff after the voters refuse a proposal, in multiples of
// Timing.Call. The backoff is needed because each refused proposal still adds an entry to the Raft
// log and its history.
const maxBackoffCalls = 12

// A publishBackoff holds the last publish decision that the voters refused, and the time at which
// it may be retried. The delay doubles with each refusal. It does not apply to a decision that
// publishes different documents.
type publishBackoff struct {
	refused rollout.Publish
	until   time.Time
	wait    time.Duration
}

// blocks reports whether p was refused and its backoff has not expired.
func (r *publishBackoff) blocks(p *rollout.Publish, now time.Time) bool {
	return samePublish(&r.refused, p) && now.Before(r.until)
}

// record records that p was refused.
func (r *publishBackoff) record(p *rollout.Publish, now time.Time, t cluster.Timing) {
	if !samePublish(&r.refused, p) {
		r.refused, r.wait = *p, t.Retry
	} else {
		r.wait = min(2*r.wait, maxBackoffCalls*t.Call)
	}
	r.until = now.Add(r.wait)
}

// samePublish reports whether p and q publish the same documents and replace the same documents. It
// ignores the roles, which follow from the trust metadata.
func samePublish(p, q *rollout.Publish) bool {
	return p.Trust == q.Trust && p.Roster == q.Roster && p.ExpectTrust == q.ExpectTrust && p.ExpectRoster == q.ExpectRoster
}

// A publisher proposes the rosters and the trust metadata that the operator has signed.
type publisher struct {
	Cluster  *cluster.State
	Proposer *voter.Proposer
	Log      *slog.Logger
	key      func() ed25519.PrivateKey

	// sent, sentAt and backoff are used only by run. The leader accepted sent at sentAt, and the
	// order reflects it shortly afterwards.
	sent    rollout.Publish
	sentAt  time.Time
	backoff publishBackoff
	// joinsOnly is the digest of a roster that only adds robots to the decided roster. Publishing
	// it may wait for more joins.
	joinsOnly atomic.Pointer[manifest.Digest]
}

// run proposes the local roster and trust metadata whenever they are newer than those that the
// voters have decided on.
func (pb *publisher) run(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	for {
		v := pb.Cluster.View()
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-retry.C:
			retry.Reset(pb.Cluster.Timing.Retry)
		}
		if err := pb.publishOnce(ctx, pb.Cluster.View()); err != nil && ctx.Err() == nil {
			pb.Log.Warn("cannot publish to the swarm yet; retrying", "err", err)
		}
	}
}

// hasUnpublished reports whether v has trust metadata or a roster that this node must publish.
func (pb *publisher) hasUnpublished(v *verified.View) bool {
	if v.Order == nil { // the genesis will include it
		return false
	}
	if v.Order.Trust == v.Trust.Ref() && v.Order.Roster == v.RosterRef {
		return false
	}
	// If this check fails, the documents that the order names will arrive and supersede the local
	// ones.
	return v.MayPropose() && !v.Split.RosterUnchecked && !pb.Cluster.Docs.Forked(v.Roster, v.RosterRef, v.Order.Roster)
}

// dependsOnUnpublished reports whether a request to start a rollout is based on documents that this
// node has not published yet. The request would then reach the leader before those documents, and
// the leader would refuse it permanently.
func (pb *publisher) dependsOnUnpublished(v *verified.View, x *rollout.Extract) bool {
	return pb.hasUnpublished(v) && x.Trust == v.Trust.Ref().Digest && x.Roster == v.RosterRef
}

// publishOnce proposes the local roster and trust metadata if the voters have not decided on them
// yet. It proposes them only if they are based on the documents that, according to v, the voters
// last decided on.
func (pb *publisher) publishOnce(ctx context.Context, v *verified.View) error {
	if !pb.hasUnpublished(v) {
		return nil
	}
	p := &rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.Swarm, ExpectTrust: v.Order.Trust.Digest, ExpectRoster: v.Order.Roster.Digest,
		Trust: v.Trust.Ref(), Roster: v.RosterRef, Roles: v.Trust.Roles(),
	}
	if err := p.Roles.Check(); err != nil {
		return fmt.Errorf("publish trust metadata %d.%d: %w", p.Trust.Root, p.Trust.Targets, err)
	}
	if pb.sent.Trust == p.Trust && pb.sent.Roster == p.Roster && time.Since(pb.sentAt) < pb.Cluster.Timing.Call {
		return nil
	}
	if pb.backoff.blocks(p, time.Now()) {
		return nil
	}
	if v.Order.Trust == p.Trust && pb.mayWait(v) && time.Since(pb.sentAt) < pb.joinPause(v) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pb.Cluster.Timing.Call)
	defer cancel()
	err := pb.Proposer.Submit(ctx, &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: p.Seal().Sign(pb.key()).Encode(),
	})
	if errors.Is(err, nodeerr.ErrProposal) {
		pb.backoff.record(p, time.Now(), pb.Cluster.Timing)
	}
	if err == nil {
		pb.sent, pb.sentAt = *p, time.Now()
	}
	return err
}

// joinPause returns how long to wait for more joins before publishing a roster that only adds
// robots. Every member downloads each roster in full, so in a large swarm one roster per join would
// cost megabytes per join. A swarm of 300 waits six seconds.
func (pb *publisher) joinPause(v *verified.View) time.Duration {
	if !pb.Cluster.IsLarge(v) {
		return 0
	}
	return time.Duration(len(v.Roster.Members)) * time.Second / 50
}

// mayWait reports whether publishing the roster in v may be delayed to collect more joins. A delay
// is allowed if that roster equals the roster that the voters have decided on, or differs from it
// only by added robots.
func (pb *publisher) mayWait(v *verified.View) bool {
	p := pb.joinsOnly.Load()
	return v.Order != nil && (v.RosterRef == v.Order.Roster || p != nil && *p == v.RosterRef.Digest)
}
