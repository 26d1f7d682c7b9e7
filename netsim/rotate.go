package netsim

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
)

// rotate replaces the operator's key, as "starling key rotate operator" does.
func (o *operator) rotate(ctx context.Context, reason string) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	was := n.View().Trust
	key := o.w.random("rotated", int(was.Ref().Root)).key()
	ring := was.Keyring()
	ring.Replace(envelope.KeyOf(o.key), envelope.KeyOf(key))
	b, err := trust.Draft(was.Bundle(), trust.Change{Keyring: ring}, o.clock())
	if err == nil {
		b, err = trust.CoSign(b, trust.Signers{Owner: o.signers().Owner, Operator: []ed25519.PrivateKey{key}}, o.clock())
	}
	if err != nil {
		return fmt.Errorf("sign a new root: %w", err)
	}
	set, err := trust.Open(was.Root(), b, was.Bundle(), time.Time{})
	hand, none := n.Handover(ctx)
	if err := errors.Join(err, none); err != nil {
		return err
	}
	s, err := node.NewSuccession(o.w.swarm, hand, node.Successors{Trust: set, Reason: reason, Keys: []ed25519.PrivateKey{key, o.key}})
	if err != nil {
		return err
	}
	s.Confirm = true
	if err := n.Succeed(ctx, canonical.Encode(s)); err != nil {
		return err
	}
	o.key, o.cfg.OperatorKey = key, key
	return n.SetOperatorKey(key)
}
