package operator

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Publish brings new trust metadata, such as the result of [trust.Publish], to the voters. An
// operator's node keeps trying by itself if the outcome is not Published. Any other member
// publishes at once or fails.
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
		// A newer roster changes nothing for a release; newer metadata must be signed upon.
		if try == publishTries || !v.Overtaken(ctx, err) || v.Trust.Ref() != known {
			return nil, err
		}
	}
	return &api.Outcome{Schema: api.DoneSchema, Published: true, Text: "the trust metadata is published, by " + string(s.Self.ID)}, nil
}

// publishOwn has the operator's node publish. That node answers sooner than a mesh elects a leader, so it is
// asked again while enough voters are there.
func (v *Operator) publishOwn(ctx context.Context, next *trust.Bundle) (*api.Outcome, error) {
	for try := 1; ; try++ {
		done, err := v.Client.PublishTrust(ctx, next.Encode())
		if err != nil || done.Published || try == publishTries {
			return done, err
		}
		s, err := v.Client.Status(ctx)
		if err != nil || s.Order == nil || !s.Quorum.OK {
			return done, err
		}
		v.notify("waiting for the swarm to take it: %s", s.Quorum.Text)
	}
}

const (
	// publishTries is how often something is signed again because others published first.
	publishTries = 4
	// newsTime is how long the agent may take to learn what was published before.
	newsTime = 15 * time.Second
)

// PublishChange signs the message that makes new trust metadata or a new roster current, and sends
// it to the voters through any member. A nil bundle or roster stays unchanged.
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
		if !isStale(err) || try == publishTries {
			return err
		}
		// Members go by a roster before the swarm has decided on it, and the node that would see to that may be lost.
		now := &Operator{Client: v.Client}
		if now.Refresh(ctx) != nil || now.RosterRef != v.RosterRef || now.expectInstead(w.ExpectRoster) == w.ExpectRoster {
			return err
		}
		w.ExpectRoster = now.expectInstead(w.ExpectRoster)
	}
}

// expectInstead returns the roster to expect after the voters have refused another. If they refuse
// the roster that the agent believes to be decided, they may have accepted the agent's newer one
// without the agent knowing yet.
func (v *Operator) expectInstead(refused manifest.Digest) manifest.Digest {
	if decided := v.decidedRoster(); decided != refused {
		return decided
	}
	return v.RosterRef.Digest
}

// decidedRoster is the roster that the swarm has decided on: the view's, or one that it was made from.
func (v *Operator) decidedRoster() manifest.Digest {
	if o := v.Status.Order; o != nil && o.RosterBefore != nil {
		return *o.RosterBefore
	}
	return v.RosterRef.Digest
}

// isStale reports whether the swarm has refused a word because it expects what is not current.
func isStale(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && strings.Contains(p.Reason, rollout.ErrStale.Error())
}

// Enroll adds the node with this key to the roster as an operator's node, and returns its entry. An
// existing member stays unchanged.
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
			next.ByKey(key).Labels[PersonLabel] = name
		}
		e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Status.Swarm), next)
		if err := e.SignWith(signer); err != nil {
			return nil, err
		}
		err = v.PublishChange(ctx, signer, nil, e, next.Epoch)
		if err != nil && (try == publishTries || !v.Overtaken(ctx, err)) {
			return nil, err
		}
		if loadErr := v.Refresh(ctx); loadErr != nil {
			return nil, cmp.Or(err, loadErr)
		}
	}
}

// Overtaken reports whether err means that another change was published first. If so, it waits
// until the snapshot shows that change, which the voters know before the node does.
func (v *Operator) Overtaken(ctx context.Context, err error) bool {
	if !isStale(err) {
		return false
	}
	short, cancel := context.WithTimeout(ctx, newsTime)
	defer cancel()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	roster, metadata := v.RosterRef, v.Trust.Ref()
	for v.Refresh(short) != nil || v.RosterRef == roster && v.Trust.Ref() == metadata {
		select {
		case <-short.Done():
			return false
		case <-again.C:
		}
	}
	return true
}

// PersonLabel is the label that names the person to whom an operator's node belongs.
const PersonLabel = "operator"
