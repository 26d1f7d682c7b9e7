package operator

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
)

// Publish sends new trust metadata, such as the result of [trust.Publish], to the voters. If the
// local node is an operator's node, the outcome's Published field may be false; the node then keeps
// retrying in the background. If the local node is any other member, Publish either succeeds or
// returns an error.
func (v *Operator) Publish(ctx context.Context, next *trust.Bundle) (*api.Outcome, error) {
	s, err := v.Client.Status(ctx)
	if err != nil {
		return nil, err
	}
	if s.Self.Operator {
		return v.publishOwn(ctx, next)
	}
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	key, err := v.signer()
	if err != nil {
		return nil, err
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	for try, known := 1, v.Trust.Ref(); ; try++ {
		err := v.PublishChange(ctx, key, next, nil, 0)
		if err == nil {
			break
		}
		// Retry if only the roster has changed. If the trust metadata has changed, the caller must
		// sign again on top of the new metadata.
		if try == publishTries || !v.Overtaken(ctx, err) || v.Trust.Ref() != known {
			return nil, err
		}
	}
	return &api.Outcome{Schema: api.DoneSchema, Published: true, Text: "the trust metadata is published through " + string(s.Self.ID)}, nil
}

// publishOwn publishes through the operator's node. That node may respond before a slow mesh has
// elected a leader, so publishOwn retries while a quorum is reachable, or the node is about to replace
// the voting laptop. It also retries if a slow node has reached its own time limit while it verified
// large metadata.
func (v *Operator) publishOwn(ctx context.Context, next *trust.Bundle) (*api.Outcome, error) {
	for try := 1; ; try++ {
		done, err := v.Client.PublishTrust(ctx, next.Encode())
		if err != nil && api.ProblemOf(err).Code == api.TimedOut && ctx.Err() == nil && try < publishTries {
			continue
		}
		if err != nil || done.Published || try == publishTries {
			return done, err
		}
		s, err := v.Client.Status(ctx)
		if err != nil || s.Order == nil || !s.Quorum.OK && !mayTakeTurn(s) {
			return done, err
		}
		v.notify("waiting for the voters to accept the trust metadata: %s", s.Quorum.Text)
	}
}

const (
	// publishTries is the maximum number of attempts to publish when other changes conflict.
	publishTries = 4
	// catchUpTimeout is how long to wait for the agent to receive a conflicting change.
	catchUpTimeout = 15 * time.Second
)

// PublishChange signs a message that activates new trust metadata or a new roster, and sends it to
// the voters through any member. If b or roster is nil, that part stays unchanged. epoch is the
// epoch of the new roster.
func (v *Operator) PublishChange(ctx context.Context, signer crypto.Signer, b *trust.Bundle, roster *envelope.Envelope, epoch uint64) error {
	p := node.Publication{Format: 1}
	w := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.Status.Swarm, ExpectTrust: v.Trust.Ref().Digest, ExpectRoster: v.RosterRef.Digest,
		Trust: v.Trust.Ref(), Roster: v.RosterRef, Roles: v.Trust.Roles(),
	}
	if b != nil {
		set, err := trust.Open(v.Trust.Root(), b, nil, time.Time{})
		if err != nil {
			return err
		}
		p.Trust, w.Trust, w.Roles = b.Encode(), set.Ref(), set.Roles()
	}
	if roster != nil {
		p.Roster, w.Roster.Epoch, w.Roster.Digest = roster.Encode(), epoch, roster.Digest()
	}
	for try := 1; ; try++ {
		if v.Status.Order != nil {
			var err error
			if p.Word, err = signEnvelope(w.Seal(), signer); err != nil {
				return err
			}
		}
		_, err := v.Client.Publish(ctx, &p)
		if !errors.Is(err, rollout.ErrStale) || try == publishTries {
			return err
		}
		// Members use a new roster before the voters have committed it, and the node that would get
		// it committed may be gone. Retry with the other candidate for the current roster.
		now := &Operator{Client: v.Client}
		if now.Refresh(ctx) != nil || now.RosterRef != v.RosterRef || now.expectInstead(w.ExpectRoster) == w.ExpectRoster {
			return err
		}
		w.ExpectRoster = now.expectInstead(w.ExpectRoster)
	}
}

// publishRoster is like PublishChange, but also signs next, the successor of the snapshot's roster. own is
// the key of the signer's node, or zero.
func (v *Operator) publishRoster(ctx context.Context, signer crypto.Signer, b *trust.Bundle, next *member.Roster, own envelope.Key) error {
	e, err := rostermerge.Seal(next, v.Roster, own, rostermerge.Command)
	if err != nil {
		return err
	}
	if err := e.SignWith(signer); err != nil {
		return err
	}
	return v.PublishChange(ctx, signer, b, e, next.Epoch)
}

// ownNode returns the key of the agent if that is an operator's node, and otherwise zero.
func (v *Operator) ownNode() envelope.Key {
	if v.Status.Self.Operator {
		return v.Status.Self.Key
	}
	return envelope.Key{}
}

// expectInstead returns the digest of the roster on which to base a retry after the voters have
// rejected a change. The argument identifies the roster on which the rejected change was based.
// Normally the result is the roster that the local node believes to be committed. If the rejected
// change was already based on that roster, the result is the node's newest roster, which the voters
// may have committed in the meantime.
func (v *Operator) expectInstead(refused manifest.Digest) manifest.Digest {
	if decided := v.decidedRoster(); decided != refused {
		return decided
	}
	return v.RosterRef.Digest
}

// decidedRoster returns the digest of the roster that the voters have committed. This is the
// snapshot's roster or a predecessor of it.
func (v *Operator) decidedRoster() manifest.Digest {
	if o := v.Status.Order; o != nil && o.RosterBefore != nil {
		return *o.RosterBefore
	}
	return v.RosterRef.Digest
}

// Enroll adds the node with this key to the roster as an operator's node, and returns its entry. If
// the key is already a member's, Enroll returns that member unchanged.
func (v *Operator) Enroll(ctx context.Context, signer crypto.Signer, key envelope.Key, spare bool) (*member.Member, error) {
	for try := 1; ; try++ {
		if m := v.Roster.ByKey(key); m != nil {
			return m, nil
		}
		next, err := node.WithOperator(v.Roster, v.RosterRef.Digest, key, spare)
		if err != nil {
			return nil, err
		}
		public, _ := signer.Public().(ed25519.PublicKey) // SignWith rejects other keys
		var signerKey envelope.Key
		copy(signerKey[:], public)
		if name := v.Trust.Holder(signerKey); name != "" {
			m := next.ByKey(key)
			m.Labels[PersonLabel] = name
			if laptop := v.Roster.ByID(member.ID(name)); laptop != nil && laptop.Labels[PersonLabel] == name {
				m.ID = rostermerge.FreeName(v.Roster, laptop.ID) // not after the founder's laptop
			}
		}
		err = v.publishRoster(ctx, signer, nil, next, cmp.Or(v.ownNode(), key))
		if err != nil && (try == publishTries || !v.Overtaken(ctx, err)) {
			return nil, err
		}
		if loadErr := v.Refresh(ctx); loadErr != nil {
			return nil, cmp.Or(err, loadErr)
		}
	}
}

// Overtaken reports whether err means that another change was published first. If so, it waits
// until the snapshot shows that change, so that the caller can retry. It returns false if the
// change does not arrive in time.
func (v *Operator) Overtaken(ctx context.Context, err error) bool {
	if !errors.Is(err, rollout.ErrStale) {
		return false
	}
	short, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	roster, metadata := v.RosterRef, v.Trust.Ref()
	return async.Poll(short, 100*time.Millisecond, func() bool {
		return v.Refresh(short) == nil && (v.RosterRef != roster || v.Trust.Ref() != metadata)
	}) == nil
}

// PersonLabel is the label that names the person to whom an operator's node belongs.
const PersonLabel = cluster.PersonLabel
