package admin

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// When a robot's computer is replaced, the new computer joins as a new member with the old member's
// name and labels. It inherits nothing else, such as being a voter or being in a rollout batch,
// because the swarm's decisions refer to members by index and key.

// Replace revokes a robot or base station, if it is not revoked yet, and creates an invite for the
// computer that takes over its name. An invalid request revokes nothing. It is safe to call Replace
// again after an error.
func (ad *Service) Replace(ctx context.Context, id member.ID, q model.ReplaceRequest) (*model.Replacement, error) {
	out := &model.Replacement{Schema: model.ReplacementSchema}
	var old member.Member
	err := ad.Do(ctx, func(_ context.Context, v *verified.View) (err error) {
		if old, err = replaceable(v.Roster, id); err != nil {
			return err
		}
		out.Invite, err = ad.newInvite(v, model.InviteRequest{
			Labels: inheritedLabels(old.Labels), Role: old.Role.String(), NoVote: old.NoVote, Seconds: q.Seconds, Addresses: q.Addresses,
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	if !old.Revoked {
		if out.Revoked, err = ad.Revoke(ctx, id); err != nil {
			return nil, err
		}
	}
	err = ad.Do(ctx, func(context.Context, *verified.View) (err error) {
		out.Withdrawn, err = ad.Book.AddReplacing(out.Invite, id, time.Now())
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s was revoked, but the invite for its replacement was not created; run the command again: %w", id, err)
	}
	return out, nil
}

func replaceable(r *member.Roster, id member.ID) (member.Member, error) {
	switch m := verified.RosterEntry(r, id); {
	case m == nil:
		return member.Member{}, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
	case m.Role == member.Operator:
		return *m, fmt.Errorf("%w: %s is an operator's node, which cannot be replaced with an invite; use: starling restore", nodeerr.ErrRequest, id)
	case m.Revoked && regexp.MustCompile(`\.old(-\d+)?$`).MatchString(string(id)):
		return *m, fmt.Errorf("%w: %s is an old computer that has been replaced; use the robot's current name", nodeerr.ErrRequest, id)
	default:
		return *m, nil
	}
}

// inheritedLabels returns the labels that a replacement computer takes over: those that describe
// the robot and not its computer. The platform label is dropped, because the new computer reports
// its own. Labels that pin the robot to a release are dropped too, because the new computer runs no
// release yet.
func inheritedLabels(labels map[string]string) map[string]string {
	out := maps.Clone(policy.OrdinaryLabels(labels))
	maps.DeleteFunc(out, func(k, _ string) bool { return k == member.PlatformLabel || strings.HasPrefix(k, member.PinLabel("")) })
	return out
}

// allocateReplacementSlot is like allocateSlot, for a computer that takes over the name of a
// revoked member. The parameter id is that name, or empty if no member is replaced. The caller must
// ensure that no active member has the name.
//
// The revoked member is renamed, and the result former is its new name. If no other roster index is
// free, the revoked member's index is reused instead, and the result former is empty.
func allocateReplacementSlot(r *member.Roster, id member.ID) (slot member.Index, former member.ID, ok bool) {
	old := verified.RosterEntry(r, id)
	if old == nil {
		slot, ok = allocateSlot(r)
		return slot, "", ok
	}
	was := *old
	was.ID = freeName(r, wording.FormerName(id))
	old.JoinedAt = 1 // keep allocateSlot from choosing this slot
	slot, ok = allocateSlot(r)
	if r.Members[was.Index] = was; !ok {
		slot, ok = allocateSlot(r)
		return slot, "", ok
	}
	return slot, was.ID, true
}
