package admin

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A new computer in a robot is a new member with the old one's name and labels. All that the swarm
// has decided names members by place and key, so nothing else passes to it: no seat, no batch.

// ReplacementSchema names a Replacement.
const ReplacementSchema = "starling.replacement/v1"

// A ReplaceRequest says what the new computer's invite shall be; both are as in an InviteRequest.
type ReplaceRequest struct {
	Seconds   int64    `json:"seconds"`
	Addresses []string `json:"addresses"`
}

// A Replacement is what Replace did.
type Replacement struct {
	Schema string       `json:"schema"`
	Invite *join.Invite `json:"invite"`
	// Revoked is nil if the member was revoked before.
	Revoked *Revocation `json:"revoked,omitempty"`
	// Withdrawn are the ids of earlier invites for this name that nobody has used.
	Withdrawn []string `json:"withdrawn"`
}

// Replace revokes a robot or base, unless it is revoked, and writes the invite for the computer that
// gets its name. A request that cannot be met revokes nobody. After an error it may be called again.
func (ad *Service) Replace(ctx context.Context, id member.ID, q ReplaceRequest) (*Replacement, error) {
	out := &Replacement{Schema: ReplacementSchema}
	var old member.Member
	err := ad.Do(ctx, func(_ context.Context, v *verified.View) (err error) {
		if old, err = replaceable(v.Roster, id); err != nil {
			return err
		}
		out.Invite, err = ad.newInvite(v, InviteRequest{
			Labels: inherited(old.Labels), Role: old.Role.String(), NoVote: old.NoVote, Seconds: q.Seconds, Addresses: q.Addresses,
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
		return nil, fmt.Errorf("%s is revoked, and has no invite yet; do it again: %w", id, err)
	}
	return out, nil
}

func replaceable(r *member.Roster, id member.ID) (member.Member, error) {
	switch m := model.RosterEntry(r, id); {
	case m == nil:
		return member.Member{}, fmt.Errorf("%w: %q", model.ErrNoMember, id)
	case m.Role == member.Operator:
		return *m, fmt.Errorf("%w: %s is an operator's node, whose place no invite gives: starling restore", model.ErrRequest, id)
	case m.Revoked && regexp.MustCompile(`\.old(-\d+)?$`).MatchString(string(id)):
		return *m, fmt.Errorf("%w: %s is a computer that has been replaced; name the robot as it is called now", model.ErrRequest, id)
	default:
		return *m, nil
	}
}

// inherited are the labels that say something of the robot. The platform is the new computer's own
// word, and a pin keeps what a computer runs: the new one runs nothing yet.
func inherited(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	maps.DeleteFunc(out, func(k, _ string) bool { return k == member.PlatformLabel || strings.HasPrefix(k, member.PinLabel("")) })
	return out
}

// succeed is takePlace for the computer that gets a name which no unrevoked member has. The revoked
// entry gives the name up, and is called former; that is empty if its place has gone to another.
// The place is not the old one's while there is any other. An empty id replaces nobody.
func succeed(r *member.Roster, id member.ID) (place member.Index, former member.ID, ok bool) {
	old := model.RosterEntry(r, id)
	if old == nil {
		place, ok = takePlace(r)
		return place, "", ok
	}
	was := *old
	was.ID = freeName(r, model.FormerName(id))
	old.JoinedAt = 1 // not free
	place, ok = takePlace(r)
	if r.Members[was.Index] = was; !ok {
		place, ok = takePlace(r)
		return place, "", ok
	}
	return place, was.ID, true
}
