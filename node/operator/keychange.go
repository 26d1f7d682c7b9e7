package operator

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A KeyChange applies a draft of the owners, which changes keys or withdraws releases. Its effect on
// the members follows from the old and the new keys alone, so any operator can apply any draft.
type KeyChange struct {
	Operator *Operator
	// Keyring and Withdraw are the draft's fields of [trust.Change].
	Keyring  trust.Keyring
	Withdraw []trust.Listed
	// Stolen means that a thief may be using a removed key, so the change waits for nothing.
	Stolen bool
	// OwnNode is the key of the caller's node, which the change never revokes. It may be zero.
	OwnNode envelope.Key
}

// KeyChangeEffects are the consequences of a KeyChange for the members.
type KeyChangeEffects struct {
	Revoked     []string // names of revoked operator nodes
	Rebootstrap bool     // the swarm starts a new generation
	// Pending means that the change is a merge which the operator's node publishes once there is a quorum.
	// Only Apply sets it.
	Pending bool
}

// Check returns the effects of the change, or the reason why it cannot be made now. Call it before
// the owners sign.
func (c *KeyChange) Check() (*KeyChangeEffects, error) {
	effects := c.effects()
	if c.Stolen || c.merges() {
		return effects, nil
	}
	err := c.checkWithdrawals()
	if err == nil && effects.Rebootstrap && c.Operator.Status.Order != nil {
		err = c.Operator.Swarm().CheckCanRotate()
	}
	return effects, err
}

// merges reports whether the trust metadata is split. The voters may then reject this operator, and a
// rollout may be waiting for the merge, so the change waits for neither. The merge may also have to withdraw the
// active release, which the operator's node then rolls back.
func (c *KeyChange) merges() bool { return c.Operator.Status.Warns("merge_unsigned") }

// checkWithdrawals refuses to withdraw a release that is active or being rolled out.
func (c *KeyChange) checkWithdrawals() error {
	v := c.Operator
	withdrawn := func(d manifest.Digest) bool {
		return slices.ContainsFunc(c.Withdraw, func(l trust.Listed) bool { return l.Ref.Digest == d })
	}
	for _, r := range v.Status.Open() {
		if withdrawn(r.Release.Digest) || withdrawn(r.Settings.Ref().Digest) {
			return problem(api.Refused, fmt.Sprintf("run \"starling rollback %d\", and withdraw the release when the rollback has ended", r.ID),
				"nothing was changed: rollout %d (%s) is still in progress", r.ID, r.Subject())
		}
	}
	for _, s := range v.Status.Components {
		active, previous := s.Active.Ref(), s.Previous.Ref()
		if !withdrawn(active.Digest) {
			continue
		}
		next := "there is no release to roll back to; ship a fixed release, then run this command again"
		if _, listed := v.Trust.ReleaseByDigest(previous.Digest); listed && previous.Counter >= s.Floor && !withdrawn(previous.Digest) {
			next = fmt.Sprintf("run \"starling rollback --to %s/%s\", or ship a fixed release, then run this command again", s.Name, previous.Version)
		}
		return problem(api.Refused, next, "nothing was changed: %s %s is the active release", s.Name, active.Version)
	}
	return nil
}

// Apply completes a draft that the owners have signed, sends it to the swarm, and updates
// Operator.Trust. keys are the caller's operator keys from before and after the change.
//
// The effects are nil if nothing was sent. Otherwise the change may take effect despite an error.
func (c *KeyChange) Apply(ctx context.Context, draft *trust.Bundle, keys []ed25519.PrivateKey, now time.Time) (*KeyChangeEffects, error) {
	v := c.Operator
	among := func(of []envelope.Key) int {
		return slices.IndexFunc(keys, func(k ed25519.PrivateKey) bool { return slices.Contains(of, envelope.KeyOf(k)) })
	}
	if among(c.Keyring.Operator) < 0 {
		names := slices.Sorted(maps.Keys(operatorsByName(c.Keyring)))
		return nil, problem(api.Refused, "ask one of these operators to run the command: "+strings.Join(names, ", "), "cannot publish the change: this laptop has no operator key that stays valid after the change")
	}
	b, err := trust.Finish(v.Trust, draft, trust.Signers{Operator: keys}, now)
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(v.Trust.Root(), b, v.Trust.Bundle(), time.Time{})
	if err != nil {
		return nil, err
	}
	needsQuorum := !c.Stolen && !c.merges()
	if needsQuorum {
		if err := v.AwaitQuorum(ctx); err != nil {
			return nil, err
		}
	}
	effects, current := c.effects(), among(v.Trust.Operator().Keys)
	if effects.Rebootstrap = effects.Rebootstrap || current < 0; effects.Rebootstrap {
		err = v.Rebootstrap(ctx, node.Successors{Trust: set, Members: c.updateMembers, Reason: "keys have changed", Keys: keys, Stolen: c.Stolen, Node: c.OwnNode}, needsQuorum)
	} else {
		effects.Pending, err = c.publish(ctx, b, keys[current], now)
	}
	if err == nil {
		v.Trust = set
	}
	return effects, err
}

// publish submits a change that needs no re-bootstrap to the voters. Only a merge may remain pending. The node
// discards pending metadata if another operator publishes first, and only a merge can then be drafted again
// from what the members keep.
func (c *KeyChange) publish(ctx context.Context, b *trust.Bundle, key ed25519.PrivateKey, now time.Time) (pending bool, err error) {
	v := c.Operator
	next := *v.Roster
	next.Members, next.Epoch, next.Previous = slices.Clone(next.Members), next.Epoch+1, v.RosterRef.Digest
	c.updateMembers(next.Members)
	if c.merges() && v.Status.Self.Operator && reflect.DeepEqual(next.Members, v.Roster.Members) {
		merge, _, err := (&Operator{Client: v.Client}).DraftMerge(ctx, now)
		if err != nil {
			return false, err
		}
		if merge != nil && c.isPartOf(merge) {
			done, err := v.Publish(ctx, b)
			return err == nil && !done.Published, err
		}
	}
	return false, v.publishRoster(ctx, key, b, &next, cmp.Or(c.OwnNode, v.ownNode()))
}

// isPartOf reports whether the change has the keys of merge, and withdraws no further release.
func (c *KeyChange) isPartOf(merge *trust.Change) bool {
	further := func(l trust.Listed) bool {
		return !slices.ContainsFunc(merge.Withdraw, func(m trust.Listed) bool { return m.Ref.Digest == l.Ref.Digest })
	}
	return c.Keyring.SameRoles(&merge.Keyring) && !slices.ContainsFunc(c.Withdraw, further)
}

func (c *KeyChange) effects() *KeyChangeEffects {
	out, before := &KeyChangeEffects{Rebootstrap: c.removesSigner()}, c.Operator.Roster.Members
	after := slices.Clone(before)
	c.updateMembers(after)
	for i, m := range after {
		if m.Revoked && !before[i].Revoked {
			out.Revoked = append(out.Revoked, string(m.ID))
		}
	}
	return out
}

// removesSigner reports whether the change removes a key that may have signed the swarm's current
// genesis, roster, plans or freeze, or a stolen key that may have signed releases.
func (c *KeyChange) removesSigner() bool {
	gone := func(was, is []envelope.Key) bool {
		return slices.ContainsFunc(was, func(k envelope.Key) bool { return !slices.Contains(is, k) })
	}
	v := c.Operator
	was, is := v.Trust.Roles(), c.Keyring.Roles
	return gone(was.Plan.Keys, is.Plan.Keys) || gone(was.Genesis.Keys, is.Genesis.Keys) || gone(was.Roster.Keys, is.Roster.Keys) ||
		v.Status.Halted && gone(was.Estop.Keys, is.Estop.Keys) || c.Stolen && gone(v.Trust.ReleaseKeys(), c.Keyring.Release)
}

// updateMembers gives the operator role to the nodes of new operators. It revokes the nodes of
// operators who were removed or whose keys were stolen.
func (c *KeyChange) updateMembers(all []member.Member) {
	before, after := operatorsByName(c.currentKeyring()), operatorsByName(c.Keyring)
	for i := range all {
		m := &all[i]
		person := m.Labels[PersonLabel]
		if m.Role == member.Operator && person == "" && len(before) == 1 && !m.Revoked && len(m.Labels) < member.MaxLabels {
			person, m.Labels = slices.Collect(maps.Keys(before))[0], maps.Collect(maps.All(m.Labels))
			m.Labels[PersonLabel] = person
		}
		old, was := before[person]
		key, is := after[person]
		switch {
		case m.Role == member.Base && is && !was:
			m.Role = member.Operator
		case m.Role != member.Operator || m.Key == c.OwnNode:
		case was && !is, c.Stolen && c.removesSigner() && (!is || key != old):
			m.Revoked = true
		}
	}
}

// currentKeyring returns the keys before the change. A swarm's initial operator key has no recorded
// holder, so it gets the name of the node that created the swarm.
func (c *KeyChange) currentKeyring() trust.Keyring {
	k := c.Operator.Trust.Keyring()
	if len(k.Holders) == 0 && len(k.Owner.Keys) == 1 && len(k.Operator) == 1 {
		k.Holders[k.Operator[0]] = "operator"
		if first := c.Operator.Roster.Members[0]; first.Role == member.Operator {
			k.Holders[k.Operator[0]] = string(first.ID)
		}
	}
	return k
}

// operatorsByName returns the first operator key of each holder. A key without a recorded holder is
// listed under its short form.
func operatorsByName(k trust.Keyring) map[string]envelope.Key {
	byName := map[string]envelope.Key{}
	for _, key := range slices.Backward(k.Operator) {
		byName[cmp.Or(k.Holders[key], key.Short())] = key
	}
	return byName
}

// rebootstrapAttempts limits the attempts at a re-bootstrap that conflicts with concurrent changes.
const rebootstrapAttempts = 4

// Rebootstrap starts a new generation of the swarm through any member's agent. For confirm, see
// [node.Succession].
func (v *Operator) Rebootstrap(ctx context.Context, next node.Successors, confirm bool) error {
	was := v.Trust.Ref()
	next.Node = cmp.Or(next.Node, v.ownNode())
	for try := 1; ; try++ {
		err := v.rebootstrapOnce(ctx, next, confirm)
		if err == nil || try == rebootstrapAttempts || !errors.Is(err, node.ErrOvertaken) {
			return err
		}
		// Changed trust metadata needs new signatures, and a new rollout needs confirmation. After
		// any other change it is safe to retry.
		now, open := &Operator{Client: v.Client}, len(v.Status.Open())
		if now.Refresh(ctx) != nil || now.Trust.Ref() != was || len(now.Status.Open()) > open {
			return err
		}
	}
}

func (v *Operator) rebootstrapOnce(ctx context.Context, next node.Successors, confirm bool) error {
	hand, err := v.Client.HandoverWithState(ctx)
	if err != nil {
		return err
	}
	s, err := node.NewSuccession(v.Status.Swarm, hand, next)
	if err != nil {
		return err
	}
	s.Confirm = confirm
	if _, err = v.Client.Succeed(ctx, s); err != nil {
		return err
	}
	for _, what := range s.Dropped {
		v.warn("the re-bootstrap has dropped %s", what)
	}
	for _, p := range v.Status.PendingRollbacks {
		if hand.State == nil {
			v.warn("the agent is too old to keep the rollback of %s %s; check it with: starling status", p.Release.Component, p.Release.Version)
		} else {
			v.notify("The rollback of %s %s stays in effect", p.Release.Component, p.Release.Version)
		}
	}
	return nil
}
