package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// maxRosterAttempts limits how often a change is signed when other operators' rosters keep
// superseding it.
const maxRosterAttempts = 6

// changeRoster makes a roster change take effect even if other operators change the roster
// concurrently. It passes the function sign to Do, to create a roster. If the voters choose another
// operator's roster that lacks the change, it does so again. The function hasChange reports whether
// a roster contains the change.
//
// If the voters decide nothing within Timing.Call, changeRoster returns nil. If another roster
// supersedes this node's roster later, the two are merged.
func (ad *Service) changeRoster(ctx context.Context, sign func(context.Context, *verified.View) error, hasChange func(*member.Roster) bool) error {
	for range maxRosterAttempts {
		if err := ad.Do(ctx, sign); errors.Is(err, verified.ErrOvertaken) {
			continue // another operator's roster arrived while this one was being signed
		} else if err != nil {
			return err
		}
		if v := ad.awaitRoster(ctx); hasChange(v.Roster) {
			return nil
		}
	}
	return fmt.Errorf("%w: other operators keep changing the member list; run the command again", verified.ErrOvertaken)
}

// awaitRoster waits up to Timing.Call until the voters have decided on the local roster, and
// returns the current view. It does not wait if there is no other operator's node.
func (ad *Service) awaitRoster(ctx context.Context) *verified.View {
	timeout := time.NewTimer(ad.Cluster.Timing.Call)
	defer timeout.Stop()
	for {
		v := ad.Cluster.View()
		if !mayBeSuperseded(v) && len(v.Split.Rosters) == 0 {
			return v
		}
		select {
		case <-v.Superseded:
		case <-timeout.C:
			return v
		case <-ctx.Done():
			return v
		}
	}
}

// mayBeSuperseded reports whether the voters can still choose another operator's roster over that of v.
func mayBeSuperseded(v *verified.View) bool {
	return hasOtherOperator(v) && v.Order != nil && v.Order.Roster != v.RosterRef
}

// hasOtherOperator reports whether the swarm has another node that may sign rosters. A node counts
// even if gossip shows it as offline, because that node may still be able to reach the voters.
func hasOtherOperator(v *verified.View) bool {
	return slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Operator && !m.Revoked && m.Index != v.Self && m.Labels[cluster.SpareLabel] == ""
	})
}

// freeName returns the requested name, with a numeric suffix if it is taken. An invalid name is
// replaced by "robot".
func freeName(r *member.Roster, requested string) member.ID {
	if !manifest.ValidName(requested) {
		requested = "robot"
	}
	return rostermerge.FreeName(r, member.ID(requested))
}

// SignRoster signs the roster given as next and stores it as the successor of the roster in v.
func (ad *Service) SignRoster(ctx context.Context, v *verified.View, next *member.Roster) error {
	e, err := ad.sealRoster(v, next)
	if err != nil {
		return err
	}
	return ad.storeRoster(ctx, e, &join.MetaReply{})
}

// sealRoster makes the roster given as next the successor of the roster in v, and signs it.
func (ad *Service) sealRoster(v *verified.View, next *member.Roster) (*envelope.Envelope, error) {
	return ad.sealRosterAt(v, next, v.RosterRef.Epoch+1, rostermerge.NodeChange)
}

func (ad *Service) sealRosterAt(v *verified.View, next *member.Roster, epoch uint64, origin rostermerge.Origin) (*envelope.Envelope, error) {
	if next.Epoch, next.Previous = epoch, v.RosterRef.Digest; epoch == 0 {
		return nil, errCounterExhausted
	}
	e, err := rostermerge.Seal(next, v.Roster, v.Key, origin)
	if err != nil {
		return nil, err
	}
	return e.Sign(ad.Signer()), nil
}

// storeRoster stores the roster e, which this node has just signed, with the gossip keys in docs. It
// returns an error if another roster has superseded e.
func (ad *Service) storeRoster(ctx context.Context, e *envelope.Envelope, docs *join.MetaReply) error {
	docs.Roster = e.Encode()
	if err := ad.Cluster.Keeper.OfferLocal(ctx, docs); err != nil {
		return err
	}
	if ad.Cluster.View().RosterRef.Digest != e.Digest() {
		return fmt.Errorf("%w: the member list was changed at the same time; run the command again", verified.ErrOvertaken)
	}
	return nil
}

// SetLabels signs a roster with changed labels for a member. An empty value removes a label. The
// platform label is reported by the robot and cannot be changed.
func (ad *Service) SetLabels(ctx context.Context, id member.ID, change map[string]string) error {
	if err := checkOrdinaryLabels(change); err != nil {
		return err
	}
	sign := func(ctx context.Context, v *verified.View) error { return ad.labelOnce(ctx, v, id, change) }
	return ad.changeRoster(ctx, sign, func(r *member.Roster) bool {
		m := r.ByID(id)
		for k, val := range change {
			if m == nil || m.Labels[k] != val {
				return false
			}
		}
		return true
	})
}

// checkOrdinaryLabels returns an error if one of the labels is reserved for package policy.
func checkOrdinaryLabels(labels map[string]string) error {
	for name := range labels {
		if policy.IsLabel(name) {
			return fmt.Errorf("%w: label %s is reserved; use starling voters set or starling swarm power", nodeerr.ErrRequest, name)
		}
	}
	return nil
}

func (ad *Service) labelOnce(ctx context.Context, v *verified.View, id member.ID, change map[string]string) error {
	m := v.Roster.ByID(id)
	if m == nil {
		return fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
	}
	labels := map[string]string{}
	maps.Copy(labels, m.Labels)
	for k, val := range change {
		switch {
		case k == member.PlatformLabel:
			return fmt.Errorf("%w: label %s is reported by the robot and cannot be changed", nodeerr.ErrRequest, k)
		case val == "":
			delete(labels, k)
		default:
			labels[k] = val
		}
	}
	next := nextRoster(v.Roster)
	next.Members[m.Index].Labels = labels
	if err := next.Check(); err != nil {
		return fmt.Errorf("%w: %w", nodeerr.ErrRequest, err)
	}
	if hasExtraPins(next) && !hasExtraPins(v.Roster) {
		if err := checkExtraPins(v, ad.Cluster.Members(), id); err != nil {
			return err
		}
	}
	if err := ad.SignRoster(ctx, v, next); err != nil {
		return err
	}
	ad.History.Record(model.Event{Kind: "labels", Member: string(id), Text: describeLabels(id, m.Labels, labels)})
	return nil
}

// describeLabels describes a change of a member's labels. Pins are stored as labels, but users do not see them so.
func describeLabels(id member.ID, before, after map[string]string) string {
	var parts []string
	was, is := maps.Clone(policy.OrdinaryLabels(before)), maps.Clone(policy.OrdinaryLabels(after))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))))) {
		component, isPin := strings.CutPrefix(key, member.PinLabel(""))
		if !isPin {
			continue
		}
		if pin, err := member.ParsePin(is[key]); was[key] != is[key] && err == nil {
			parts = append(parts, fmt.Sprintf("%s on %s is %s", component, id, pin))
		} else if was[key] != is[key] {
			parts = append(parts, fmt.Sprintf("%s on %s is no longer pinned", component, id))
		}
		delete(was, key)
		delete(is, key)
	}
	if len(parts) == 0 || !maps.Equal(was, is) {
		parts = append(parts, fmt.Sprintf("the labels of %s are now %s", id, cmp.Or(human.FormatLabels(is), "empty")))
	}
	return strings.Join(parts, "; ")
}

// nextRoster returns a copy of r with its own Members slice. The label maps are shared.
func nextRoster(r *member.Roster) *member.Roster {
	next := *r
	next.Members = append([]member.Member(nil), r.Members...)
	return &next
}

// A roster has member.MaxMembers slots. A generation's decisions refer to members by slot index, so
// a revoked member keeps its slot until the next generation starts. Its JoinedAt is then set to 0,
// and the slot can be reused.

// allocateSlot finds a free position (slot) in a draft roster, clears that position and returns its
// index. It returns false if the roster is full.
func allocateSlot(r *member.Roster) (member.Index, bool) {
	for i := range r.Members {
		if rostermerge.IsFree(r.Members[i]) {
			r.Members[i] = member.Member{Index: member.Index(i)}
			return member.Index(i), true
		}
	}
	if len(r.Members) >= member.MaxMembers {
		return 0, false
	}
	r.Members = append(r.Members, member.Member{Index: member.Index(len(r.Members))})
	return member.Index(len(r.Members) - 1), true
}

// freeSlots makes the roster positions (slots) of revoked members available for reuse. Call it only
// right after a new generation has started.
func (ad *Service) freeSlots(ctx context.Context, v *verified.View) error {
	next, freed := nextRoster(v.Roster), false
	for i := range next.Members {
		if m := &next.Members[i]; m.Revoked && m.JoinedAt != 0 && !v.Electorate.Has(m.Index) {
			m.JoinedAt, freed = 0, true
		}
	}
	if !freed {
		return nil
	}
	return ad.SignRoster(ctx, v, next)
}

// SetIntermittentPower signs a roster that states whether the robots' power is cut routinely.
func (ad *Service) SetIntermittentPower(ctx context.Context, intermittent bool) error {
	isSet := func(r *member.Roster) bool { return policy.Of(r).IntermittentPower == intermittent }
	return ad.changeRoster(ctx, func(ctx context.Context, v *verified.View) error {
		if isSet(v.Roster) {
			return nil
		}
		next, p := nextRoster(v.Roster), policy.Of(v.Roster)
		p.IntermittentPower = intermittent
		p.Store(next.Members)
		if err := ad.SignRoster(ctx, v, next); err != nil {
			return err
		}
		text := "the power of the robots was declared continuous"
		if intermittent {
			text = "the power of the robots was declared intermittent"
		}
		ad.History.Record(model.Event{Kind: "power", Text: text})
		return nil
	}, isSet)
}

const (
	// RenameProtocol carries a member's request for a new name. The response is the assigned name.
	RenameProtocol = "/starling/rename/1"
	// MaxNameBytes limits the size of the request and the response.
	MaxNameBytes = 32
)

// HasName reports whether id equals name, or is name followed by the numeric suffix that a member
// gets when its requested name is already taken.
func HasName(id member.ID, name string) bool {
	return string(id) == name || regexp.MustCompile(`^`+regexp.QuoteMeta(human.Clip(name, 27))+`-\d+$`).MatchString(string(id))
}

// handleRename renames the requesting member. The caller has already checked that peer is a member.
func (ad *Service) handleRename(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	id, err := ad.rename(ctx, peer, string(request))
	return []byte(id), err
}

// rename signs a roster in which the member with the given key has the given name. If the name is
// taken, it adds a numeric suffix.
func (ad *Service) rename(ctx context.Context, key envelope.Key, name string) (id member.ID, err error) {
	if !manifest.ValidName(name) {
		return "", fmt.Errorf("%w: invalid name %q", nodeerr.ErrRequest, name)
	}
	err = ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByKey(key)
		if m == nil {
			return fmt.Errorf("%w: %s", nodeerr.ErrNoMember, key.Short())
		}
		if id = m.ID; HasName(id, name) {
			return nil
		}
		if stays, err := ad.Book.Overruled(key, name); stays || err != nil { // older builds request it even after replacing a member
			return err
		}
		next := nextRoster(v.Roster)
		id = freeName(v.Roster, name)
		next.Members[m.Index].ID = id
		if err := ad.SignRoster(ctx, v, next); err != nil {
			return err
		}
		ad.Log.Info("member renamed", "member", id, "before", m.ID)
		ad.History.Record(model.Event{Kind: "renamed", Member: string(id), Text: fmt.Sprintf("%s was renamed to %s", m.ID, id)})
		return nil
	})
	return id, err
}
