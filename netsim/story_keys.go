package netsim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	planning "github.com/starling-swarm/starling/node/operator"
)

// This file has the steps that an owner signs. Every laptop holds the owner's key.

// changeKeys signs a change and applies it. newKeys are the operator keys that it gives to this laptop.
func (c *command) changeKeys(ctx context.Context, change trust.Change, now time.Time, stolen bool, newKeys ...ed25519.PrivateKey) (*planning.KeyChangeEffects, error) {
	if !change.Merged {
		change.RecordRemovals(c.Trust.Keyring(), stolen)
	}
	k := &planning.KeyChange{Operator: c.Operator, Keyring: change.Keyring, Withdraw: change.Withdraw, Stolen: stolen}
	if me := c.node.View().Me(); me != nil {
		k.OwnNode = me.Key
	}
	if _, err := k.Check(); err != nil {
		return nil, err
	}
	draft, err := trust.Draft(c.Trust.Bundle(), change, now)
	if err == nil {
		draft, err = trust.CoSign(draft, trust.Signers{Owner: c.o.signers().Owner}, now)
	}
	if err != nil {
		return nil, fmt.Errorf("sign the change: %w", err)
	}
	changes := c.requestKeyChange(change, stolen)
	effects, err := k.Apply(ctx, draft, append(newKeys, c.o.key), now)
	if err == nil {
		c.confirm(changes...)
		c.noteReturns(change.Withdraw)
	}
	return effects, err
}

// noteReturns records the rollbacks that the withdrawal of active releases implies.
func (c *command) noteReturns(withdrawn []trust.Listed) {
	for _, l := range withdrawn {
		if o := c.node.View().Order; o != nil && o.Component(l.Component) != nil && o.Component(l.Component).Active.Counter < l.Ref.Counter {
			c.o.w.checks.Changes().ReturnTo(o.Component(l.Component).Active, c.o.name)
		}
	}
}

// keyring returns the swarm's keys. The first change records the founder as the holder of its keys.
func (c *command) keyring() trust.Keyring {
	k := c.Trust.Keyring()
	if founder := c.o.w.scenario.Operators[0].Name; len(k.Holders) == 0 {
		k.Holders[k.Owner.Keys[0]], k.Holders[k.Operator[0]] = founder, founder
	}
	return k
}

// accept authorizes the keys of another operator, like "starling operator accept" for a laptop and
// "starling operator credential" for a CI job.
func (c *command) accept(ctx context.Context, o *operator) error {
	k, key := c.keyring(), envelope.KeyOf(o.key)
	roles := k.Delegated()
	switch {
	case slices.Contains(k.Operator, key):
		return nil
	case o.isJob():
		if err := c.EnrollJob(ctx, o.name, envelope.KeyOf(o.jobMemberKey())); err != nil {
			return err
		}
		release := envelope.KeyOf(o.releaseKey)
		roles, k.Release, k.Holders[release] = []*envelope.Keys{&k.Roles.Plan}, append(k.Release, release), o.name
	case c.Roster.ByID(member.ID(o.name)) == nil:
		return fmt.Errorf("%s has not joined yet", o.name)
	}
	for _, role := range roles {
		role.Keys = append(role.Keys, key)
	}
	k.Operator, k.Holders[key] = append(k.Operator, key), o.name
	return errorOf(c.changeKeys(ctx, trust.Change{Keyring: k}, c.o.clock(), false))
}

// rotate replaces the operator's key, like "starling key rotate operator".
func (c *command) rotate(ctx context.Context, stolen bool) error {
	o, k := c.o, c.keyring()
	key := o.w.random("rotated", envelope.KeyOf(o.key)).key()
	if !slices.Contains(k.Operator, envelope.KeyOf(key)) { // otherwise an earlier try has taken effect
		k.Replace(envelope.KeyOf(o.key), envelope.KeyOf(key))
		if _, err := c.changeKeys(ctx, trust.Change{Keyring: k}, c.o.clock(), stolen, key); err != nil {
			return err
		}
	}
	o.key, o.cfg.OperatorKey = key, key
	return errorOf(c.Client.SetOperatorKey(ctx, key))
}

// removeOperator removes the operator key of a person or a CI job, like "starling operator rm".
func (c *command) removeOperator(ctx context.Context, name string, stolen bool) error {
	k := c.keyring()
	held := func(key envelope.Key) bool { return k.Holders[key] == name }
	for _, role := range k.Delegated() {
		role.Keys = slices.DeleteFunc(role.Keys, held)
	}
	k.Operator = slices.DeleteFunc(k.Operator, held)
	effects, err := c.changeKeys(ctx, trust.Change{Keyring: k}, c.o.clock(), stolen)
	if err != nil {
		return err
	}
	for _, id := range effects.Revoked {
		c.noteRevoked(member.ID(id))
	}
	return nil
}

// addKey authorizes a new release key, like "starling key add release".
func (c *command) addKey(ctx context.Context, name string) error {
	k, key := c.keyring(), envelope.KeyOf(c.o.w.random("added", name).key())
	if slices.Contains(k.Release, key) {
		return nil
	}
	k.Release, k.Holders[key] = append(k.Release, key), name
	return errorOf(c.changeKeys(ctx, trust.Change{Keyring: k}, c.o.clock(), false))
}

// removeKey removes the release key of a CI job, like "starling key rm release". If the key was stolen, it
// withdraws the releases of the key that this laptop knows.
func (c *command) removeKey(ctx context.Context, name string, stolen bool) error {
	key, k := envelope.KeyOf(c.o.w.operatorNamed(name).releaseKey), c.keyring()
	if !slices.Contains(k.Release, key) {
		return nil
	}
	var change trust.Change
	if stolen {
		signed, unrecorded := c.Trust.SignedWith(key)
		change = c.Trust.Withdrawal(append(unrecorded, signed...), true)
	}
	k.Release = slices.DeleteFunc(k.Release, func(other envelope.Key) bool { return other == key })
	change.Keyring = k
	return errorOf(c.changeKeys(ctx, change, c.o.clock(), stolen))
}

// withdraw revokes the signature of a release, like "starling release withdraw".
func (c *command) withdraw(ctx context.Context, name scenario.Ref) error {
	if r, err := c.o.w.releaseNamed(name); err == nil && c.Trust.Withdrawn(r.Digest()) {
		return nil
	}
	l, err := c.FindRelease(name.Split())
	if err != nil {
		return err
	}
	change := c.Trust.Withdrawal([]trust.Listed{l}, false)
	change.Keyring = c.keyring()
	return errorOf(c.changeKeys(ctx, change, c.o.clock(), false))
}

// merge runs "starling key merge" if the status requests it.
func (c *command) merge(ctx context.Context) error {
	if !c.Status.Warns("merge_unsigned") {
		return nil
	}
	change, at, err := c.DraftMerge(ctx, c.o.clock())
	if err != nil || change == nil {
		return err
	}
	return errorOf(c.changeKeys(ctx, *change, at, false))
}
