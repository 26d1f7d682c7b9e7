package netsim

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	planning "github.com/starling-swarm/starling/node/operator"
)

// doStep makes one attempt at a step.
func (w *World) doStep(ctx context.Context, s *scenario.Step, a *attempt) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	o := w.actor(s)
	switch {
	case s.Ship != nil:
		r, err := o.releaseToPublish(ctx, s.Ship.Version)
		if err != nil {
			return err
		}
		return o.ship(ctx, r, s.Ship, a)
	case s.Publish != nil:
		r, err := o.releaseToPublish(ctx, *s.Publish)
		if err != nil {
			return err
		}
		return o.publish(ctx, r)
	case s.Pause != nil:
		return o.submitIntent(ctx, rollout.Intent{Verb: rollout.VerbPause, Reason: *s.Pause}, a)
	case s.Resume != nil:
		return o.submitIntent(ctx, rollout.Intent{Verb: rollout.VerbResume, Reason: *s.Resume}, a)
	case s.Renew != nil:
		return o.submitIntent(ctx, rollout.Intent{Verb: rollout.VerbRenew, Reason: *s.Renew}, a)
	case s.Rollback != nil:
		return w.rollback(ctx, o, s.Rollback, a)
	case s.Halt != nil:
		return o.halt(ctx, true, *s.Halt)
	case s.Clear != nil:
		return o.halt(ctx, false, *s.Clear)
	case s.Leave != nil:
		w.noteSent()
		return a.each(w.leavers(s), func(name string) error {
			if m := w.machineNamed(name); m != nil {
				return m.shutDown(ctx)
			}
			return nil
		})
	case s.Return != nil:
		for _, name := range w.pick(s.Return, w.random("return").number()) {
			if m := w.machineNamed(name); m != nil && m.running() == nil {
				if err := m.start(context.WithoutCancel(ctx)); err != nil {
					return err
				}
			}
		}
		return nil
	case s.Revoke != nil:
		n, err := o.activeNode()
		if err != nil {
			return err
		}
		return a.each(w.pick(s.Revoke, w.random("revoke").number()), func(name string) error { return o.revoke(ctx, n, name) })
	case s.Skip != nil:
		return o.skip(ctx, 0, func(v *node.View) member.Set { return w.membersOf(v, s.Skip) }, a)
	case s.Retry != nil:
		n, err := o.activeNode()
		if err != nil {
			return err
		}
		return a.each(w.pick(s.Retry, w.random("retry").number()), func(name string) error {
			w.checks.OnRetry(name)
			_, err := n.Retry(ctx, member.ID(name), "")
			return err
		})
	case s.Label != nil:
		n, err := o.activeNode()
		if err != nil {
			return err
		}
		return a.each(w.pick(&s.Label.Pick, w.random("label").number()), func(name string) error {
			return n.SetLabels(ctx, member.ID(name), s.Label.Set)
		})
	case s.Invite != nil:
		return w.inviteLate(context.WithoutCancel(ctx), s.Invite)
	case s.Rotate != nil:
		return o.rotate(ctx, *s.Rotate, s.Stolen)
	case s.Genesis != nil:
		return w.rebootstrap(ctx, o, s.Genesis)
	case s.Voters != nil:
		return w.setVoters(ctx, o, s.Voters)
	}
	key, _ := s.Action()
	return fmt.Errorf("the simulator does not support the step %q", key)
}

// revoke revokes a robot and skips it in the open rollouts, as "starling node revoke" does. A failure to
// skip it is only a warning.
func (o *operator) revoke(ctx context.Context, n *node.Node, name string) error {
	set := o.w.membersOf(n.View(), new(scenario.Named(name)))
	if _, err := n.Revoke(ctx, member.ID(name)); err != nil {
		return err
	}
	o.w.observer.revoke(name)
	o.w.checks.OnRevoke(name)
	// A step can follow the start of a rollout before this node has seen it. The command does not wait.
	behind := func() bool {
		newest, own := o.w.observer.order(), n.View().Order
		return newest != nil && own != nil && own.Rollouts < newest.Rollouts
	}
	for behind() && sleepUntil(ctx, time.Now().Add(tick)) == nil {
	}
	for _, r := range n.Status().Open() {
		if err := o.skip(ctx, r.ID, func(*node.View) member.Set { return set }, &attempt{}); err != nil {
			o.w.truth.note(o.name, "step-failed", "skip of the revoked robot: %s", o.failure(err))
		}
	}
	return nil
}

func (w *World) rollback(ctx context.Context, o *operator, s *scenario.Rollback, a *attempt) error {
	in := rollout.Intent{Verb: rollout.VerbRollback, Reason: s.Reason}
	if s.To != "" {
		r, err := w.releaseNamed(s.To)
		if err != nil {
			return err
		}
		in.To = r.Ref()
	}
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	if v := n.View(); v.Order != nil && v.Order.Rollout != nil && !n.Status().Quorum.OK {
		if len(a.intents) == 0 {
			if err := o.checkIntent(ctx, in); err != nil {
				return err
			}
		}
		return o.withdraw(ctx, n, in, a)
	}
	return o.submitIntent(ctx, in, a)
}

// withdraw rolls the last rollout back without a quorum. If that rollout is already rolled back, it
// rolls back the active release.
func (o *operator) withdraw(ctx context.Context, n *node.Node, in rollout.Intent, a *attempt) error {
	now := n.View().Effective()
	r := now.Rollout
	d := &rollout.Withdrawal{Component: r.Component, Releases: []manifest.Ref{r.Release}, To: cmp.Or(in.To, r.From), Rollouts: now.Rollouts, Reason: in.Reason}
	if r.Status == order.Reverted {
		if d.Releases[0] = now.Component(r.Component).Active; in.To.IsZero() || in.To == d.Releases[0] {
			return nil
		}
	}
	if in.Rollout = r.ID; len(a.intents) == 0 { // otherwise an earlier try has proposed the intent
		a.intents = [][]byte{o.signIntent(in)}
	}
	d.Intent = a.intents[0]
	if p := o.w.observer.planOf(r.ID); p != nil && p.Release == d.Releases[0] && !p.Settings.IsZero() {
		d.Settings = []manifest.Ref{p.Settings}
	}
	return o.sendWithdrawal(ctx, n, d)
}

func (o *operator) sendWithdrawal(ctx context.Context, n *node.Node, d *rollout.Withdrawal) error {
	d.Format, d.Swarm = d.MinFormat(), o.w.swarm
	o.w.checks.OnWithdraw(d)
	_, err := n.Withdraw(ctx, d.Seal().Sign(o.key).Encode())
	return err
}

// rebootstrap starts the next generation of the swarm.
func (w *World) rebootstrap(ctx context.Context, o *operator, s *scenario.Genesis) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	v := n.View()
	if v.Order == nil {
		return errors.New("the swarm is not bootstrapped yet")
	}
	voters := cmp.Or(s.Voters, w.scenario.World.Voters.Count)
	return n.BeginAnew(ctx, v.Order.Generation, voters)
}

// setVoters chooses the voters, like "starling voters set".
func (w *World) setVoters(ctx context.Context, o *operator, s *scenario.SetVoters) error {
	n, err := o.activeNode()
	if err != nil {
		return err
	}
	var q node.VotersRequest
	for _, name := range w.pick(s.Pick, w.random("voters").number()) {
		q.Names = append(q.Names, member.ID(name))
	}
	if s.Pick != nil && len(q.Names) == 0 {
		return fmt.Errorf("%q selects no machine", s.Pick)
	}
	if _, err := n.SetVoters(ctx, q); err != nil {
		return err
	}
	w.checks.OnVotersSet(s.Pick != nil)
	counters := n.View().Genesis.Counters // later commands must have higher counters
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range counters {
		for _, each := range w.operators {
			each.intents = max(each.intents, c.Value)
		}
	}
	return nil
}

// inviteLate adds the robots of groups that are marked late.
func (w *World) inviteLate(ctx context.Context, s *scenario.Invite) error {
	for _, name := range s.Groups {
		for g := range w.scenario.Fleet {
			group := &w.scenario.Fleet[g]
			if group.Name != name {
				continue
			}
			for i := range group.Count {
				if w.machineNamed(group.Robot(i)) != nil {
					continue // an earlier attempt added it
				}
				if err := w.addRobot(ctx, group, i); err != nil {
					return err
				}
				time.Sleep(s.Over / time.Duration(group.Count))
			}
		}
	}
	return nil
}

// rotate replaces the operator's key, as "starling key rotate operator" does.
func (o *operator) rotate(ctx context.Context, reason string, stolen bool) error {
	n, err := o.activeNode()
	if err == nil && !stolen {
		err = o.preflight(ctx, func(v *planning.Operator) error { return cmp.Or(v.Swarm().CheckCanRotate(), v.AwaitQuorum(ctx)) })
	}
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
	s, err := node.NewSuccession(o.w.swarm, hand, node.Successors{Trust: set, Reason: reason, Keys: []ed25519.PrivateKey{key, o.key}, Stolen: stolen})
	if err != nil {
		return err
	}
	s.Confirm = !stolen
	if err := n.Succeed(ctx, canonical.Encode(s)); err != nil {
		return err
	}
	o.key, o.cfg.OperatorKey = key, key
	return n.SetOperatorKey(key)
}
