package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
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

const (
	// publishTries is how often something is signed again because others published first.
	publishTries = 4
	// newsTime is how long the agent may take to learn what was published before.
	newsTime = 15 * time.Second
)

// publish signs the word that makes trust metadata or a roster the swarm's, and has the agent
// bring it there. Any member's will do. Nil is what is.
func (v *view) publish(ctx context.Context, operator ed25519.PrivateKey, b *trust.Bundle, roster *envelope.Envelope, epoch uint64) error {
	p := node.Publication{Format: 1}
	w := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.status.Swarm, ExpectTrust: v.trust.Ref().Digest, ExpectRoster: v.rosterRef.Digest,
		Trust: v.trust.Ref(), Roster: v.rosterRef, Roles: v.trust.Roles(),
	}
	if b != nil {
		set, err := trust.Open(v.trust.Root(), b, nil, time.Time{})
		if err != nil {
			return err
		}
		p.Trust, w.Trust, w.Roles = b.Encode(), set.Ref(), set.Roles()
	}
	if roster != nil {
		p.Roster, w.Roster.Epoch, w.Roster.Digest = roster.Encode(), epoch, roster.Digest()
	}
	for try := 1; ; try++ {
		if v.status.Order != nil {
			p.Word = w.Seal().Sign(operator).Encode()
		}
		_, err := v.client.Publish(ctx, &p)
		if !isStale(err) || try == publishTries {
			return olderAgent(err, "/v1/publish")
		}
		// Members go by a roster before the swarm has decided on it, and the node that would see to that may be lost.
		now := &view{client: v.client}
		if now.load(ctx) != nil || now.rosterRef != v.rosterRef || now.expectInstead(w.ExpectRoster) == w.ExpectRoster {
			return err
		}
		w.ExpectRoster = now.expectInstead(w.ExpectRoster)
	}
}

// expectInstead returns the roster to expect after the voters have refused another. If they refuse
// the roster that the agent believes to be decided, they may have accepted the agent's newer one
// without the agent knowing yet.
func (v *view) expectInstead(refused manifest.Digest) manifest.Digest {
	if decided := v.decidedRoster(); decided != refused {
		return decided
	}
	return v.rosterRef.Digest
}

// decidedRoster is the roster that the swarm has decided on: the view's, or one that it was made from.
func (v *view) decidedRoster() manifest.Digest {
	if o := v.status.Order; o != nil && o.RosterBefore != nil {
		return *o.RosterBefore
	}
	return v.rosterRef.Digest
}

// isStale reports whether the swarm has refused a word because it expects what is not current.
func isStale(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && strings.Contains(p.Reason, rollout.ErrStale.Error())
}

// olderAgent says of an agent that does not know a request what to do about it.
func olderAgent(err error, path string) error {
	var p *api.Problem
	if errors.As(err, &p) && p.Code == api.Usage && p.Reason == "no POST "+path {
		return problem(api.Refused, "update starling there and start the agent again, or ask another member's: --addr", "the agent is older than this command, and cannot do it")
	}
	return err
}

// enrol makes the node with this key a member of role operator, and returns its entry. One that
// is a member already stays what it is.
func (v *view) enrol(ctx context.Context, operator ed25519.PrivateKey, key envelope.Key, spare bool) (*member.Member, error) {
	for try := 1; ; try++ {
		if m := v.roster.ByKey(key); m != nil {
			return m, nil
		}
		next, err := node.WithOperator(v.roster, v.rosterRef.Digest, key, spare)
		if err != nil {
			return nil, err
		}
		if name := v.trust.Holder(envelope.KeyOf(operator)); name != "" {
			next.ByKey(key).Labels[personLabel] = name
		}
		e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.status.Swarm), next).Sign(operator)
		err = v.publish(ctx, operator, nil, e, next.Epoch)
		if err != nil && (try == publishTries || !v.overtaken(ctx, err)) {
			return nil, err
		}
		if loadErr := v.load(ctx); loadErr != nil {
			return nil, cmp.Or(err, loadErr)
		}
	}
}

// overtaken reports whether err says that something else was published before, and v shows it
// now. Voters know what they decided before the agent has the documents.
func (v *view) overtaken(ctx context.Context, err error) bool {
	if !isStale(err) {
		return false
	}
	short, cancel := context.WithTimeout(ctx, newsTime)
	defer cancel()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	roster, metadata := v.rosterRef, v.trust.Ref()
	for v.load(short) != nil || v.rosterRef == roster && v.trust.Ref() == metadata {
		select {
		case <-short.Done():
			return false
		case <-again.C:
		}
	}
	return true
}

// runBy reports whether a swarm goes by this operator's key.
func (v *view) runBy(operator ed25519.PrivateKey) error {
	if k := envelope.KeyOf(operator); !slices.Contains(v.trust.Operator().Keys, k) {
		return problem(api.Refused, "ask a robot of the key's own swarm: --addr", "swarm %s is run by another operator's key than %s", v.status.Swarm, k.Short())
	}
	return nil
}
