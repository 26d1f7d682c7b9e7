package node

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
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
func (n *Node) Replace(ctx context.Context, id member.ID, q ReplaceRequest) (*Replacement, error) {
	out := &Replacement{Schema: ReplacementSchema}
	var old member.Member
	err := n.asOperator(ctx, func(_ context.Context, v *verified.View) (err error) {
		if old, err = replaceable(v.Roster, id); err != nil {
			return err
		}
		out.Invite, err = n.newInvite(v, InviteRequest{
			Labels: inherited(old.Labels), Role: old.Role.String(), NoVote: old.NoVote, Seconds: q.Seconds, Addresses: q.Addresses,
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	if !old.Revoked {
		if out.Revoked, err = n.Revoke(ctx, id); err != nil {
			return nil, err
		}
	}
	err = n.asOperator(ctx, func(context.Context, *verified.View) (err error) {
		out.Withdrawn, err = n.operator.book.AddReplacing(out.Invite, id, time.Now())
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s is revoked, and has no invite yet; do it again: %w", id, err)
	}
	return out, nil
}

// entryOf is the entry with this name, revoked or not; nil if there is none.
func entryOf(r *member.Roster, id member.ID) *member.Member {
	if i := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.ID == id }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}

// formerName is what the entry of a computer that was replaced is called, with a number from the
// second on. It leaves room for that.
func formerName(id member.ID) string { return text.Clip(string(id), 23) + ".old" }

func replaceable(r *member.Roster, id member.ID) (member.Member, error) {
	switch m := entryOf(r, id); {
	case m == nil:
		return member.Member{}, fmt.Errorf("%w: %q", ErrNoMember, id)
	case m.Role == member.Operator:
		return *m, fmt.Errorf("%w: %s is an operator's node, whose place no invite gives: starling restore", ErrRequest, id)
	case m.Revoked && regexp.MustCompile(`\.old(-\d+)?$`).MatchString(string(id)):
		return *m, fmt.Errorf("%w: %s is a computer that has been replaced; name the robot as it is called now", ErrRequest, id)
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
	old := entryOf(r, id)
	if old == nil {
		place, ok = takePlace(r)
		return place, "", ok
	}
	was := *old
	was.ID = freeName(r, formerName(id))
	old.JoinedAt = 1 // not free
	place, ok = takePlace(r)
	if r.Members[was.Index] = was; !ok {
		place, ok = takePlace(r)
		return place, "", ok
	}
	return place, was.ID, true
}
