package verified

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// MaxDiscarded bounds the discarded decisions, and the members of each. Old rollouts make room for new entries.
	MaxDiscarded   = 32
	maxDetailBytes = 300
	// DiscardedShownFor is how long a discarded decision is reported if it affects no robot.
	DiscardedShownFor = 24 * time.Hour
)

// A DecisionKind is the kind of a discarded decision.
type DecisionKind string

// The kinds of discarded decisions.
const (
	RolloutDecision    DecisionKind = "rollout"
	RollbackDecision   DecisionKind = "rollback"
	PauseDecision      DecisionKind = "pause"
	RevocationDecision DecisionKind = "revocation" // its key was removed
	VotersDecision     DecisionKind = "voters"
	// RosterDecision is a label, name or admission that has lost in a merge.
	RosterDecision DecisionKind = "member_list"
	// OutdatedRollback is a rollback without a quorum of a release that had been replaced by then.
	OutdatedRollback DecisionKind = "outdated_rollback"
)

// A Discarded is a decision that a member has followed, but that the swarm's current history lacks.
type Discarded struct {
	Kind      DecisionKind `cbor:"0,keyasint"`
	Component string       `cbor:"1,keyasint"`
	Release   manifest.Ref `cbor:"2,keyasint"`
	// Members are the revoked members or the voters. For other kinds, they have followed the decision.
	Members []member.ID `cbor:"3,keyasint"`
	// Rollouts is the highest rollout ID of the discarded history.
	Rollouts uint64 `cbor:"4,keyasint"`
	// Enforced is true if the entry reports one of this node's own blocks. It lasts as long as the block.
	Enforced bool `cbor:"5,keyasint"`
	// Noticed is when this node learnt of the loss, in Unix seconds.
	Noticed int64 `cbor:"6,keyasint"`
	// Detail describes a RosterDecision. Its Members are the laptops that have made the merge.
	Detail string `cbor:"7,keyasint,omitempty"`
	// Active is the counter of the release that was active when an OutdatedRollback was noticed.
	Active uint64 `cbor:"8,keyasint,omitempty"`

	fresh bool // not reported to OnDiscarded yet
}

// IsReported reports whether members send d to the operators' nodes. The other kinds concern only the
// laptops that have seen the decision.
func (d Discarded) IsReported() bool {
	return slices.Contains([]DecisionKind{RolloutDecision, RollbackDecision, PauseDecision, RevocationDecision, RosterDecision}, d.Kind)
}

// RefusedBy returns the releases whose discarded rollback a robot has followed, according to the reports.
// A full list of members may omit the robot. The reports have no proof, so the result is only for display.
func (s Split) RefusedBy(robot member.ID) (releases []manifest.Digest) {
	for _, d := range s.Discarded {
		if d.Kind == RollbackDecision && (slices.Contains(d.Members, robot) || len(d.Members) >= MaxDiscarded) {
			releases = append(releases, d.Release.Digest)
		}
	}
	return releases
}

// ErrOtherGenesis means that a report of discarded decisions must be repeated later. The receiver may still
// follow the losing history, in which the decisions hold.
var ErrOtherGenesis = errors.New("the members follow different generations")

// OfferDiscarded stores another member's report of the decisions that the history of a genesis lacks. It
// has no proof, so it is only displayed.
func (k *Keeper) OfferDiscarded(ctx context.Context, genesis manifest.Digest, all []Discarded) error {
	if k.View().GenesisRef != genesis {
		return ErrOtherGenesis
	}
	for i, d := range all {
		if !d.IsReported() || d.Kind != RevocationDecision && d.Kind != RosterDecision && !(manifest.ValidName(d.Component) && manifest.ValidVersion(d.Release.Version)) ||
			slices.ContainsFunc(d.Members, func(id member.ID) bool { return !manifest.ValidName(string(id)) }) {
			return fmt.Errorf("discarded decision: %w", canonical.ErrMalformed)
		}
		all[i].Enforced = false
		all[i].Detail = human.Clip(d.Detail, maxDetailBytes)
		if d.Kind == RevocationDecision || d.Kind == RosterDecision {
			all[i].Component, all[i].Release = "", manifest.Ref{}
		}
	}
	return k.put(ctx, offer{reply: &join.MetaReply{}, discarded: all})
}

// discardedBy returns the rollouts, pauses and voters that v shows and that the genesis g lacks. It compares
// their contents, because the node may have missed generations in between. The result is only displayed.
func discardedBy(g *order.Genesis, v *View, was *order.Order, trusted bool) (all []Discarded) {
	now, unaware := &g.Order, g.After.Before(was.Pointer())
	add := func(kind DecisionKind, component string, release manifest.Ref) {
		members := []member.ID{v.name()}
		if r := was.Rollout; kind == RolloutDecision && r != nil && r.Release == release && !r.Status.Final() && v.Roster != nil { // a later order also lists offline robots
			for _, i := range r.Opened.All() {
				if m := v.Roster.At(member.Index(i)); m != nil {
					members = append(members, m.ID)
				}
			}
		}
		all = append(all, Discarded{Kind: kind, Component: component, Release: release, Members: members, Rollouts: was.Rollouts})
	}
	for _, c := range was.Components {
		is := cmp.Or(now.Component(c.Name), &order.Component{})
		// Within one history, only a block or a later rollout replaces the active release.
		lost := c.Active.Counter == is.Active.Counter || c.Active.Counter > is.Active.Counter && (unaware || now.Rollouts <= was.Rollouts)
		if lost && !c.Active.IsZero() && c.Active != is.Previous {
			add(RolloutDecision, c.Name, c.Active)
		}
	}
	shown := cmp.Or(now.Rollout, &order.Rollout{})
	switch r := was.Rollout; {
	case r == nil || r.Status == order.RollingOff || r.Status > order.Finished:
	case r.Plan == shown.Plan:
		if unaware && r.Status == order.Held {
			add(PauseDecision, r.Component, r.Release)
		}
	case now.Rollouts < r.ID || shown.ID == r.ID || unaware && now.Rollout == nil && now.Rollouts == r.ID:
		add(RolloutDecision, r.Component, r.Release)
	}
	if now.Generation <= was.Generation && trusted && !slices.Equal(now.Electorate.Voters, was.Electorate.Voters) {
		d := Discarded{Kind: VotersDecision, Rollouts: was.Rollouts}
		for _, seat := range was.Electorate.Voters {
			d.Members = append(d.Members, member.ID(v.NameOf(seat.Member)))
		}
		all = append(all, d)
	}
	return all
}

// discard adds decisions to the table.
func (t *splitTable) discard(v *View, all ...Discarded) {
	for _, d := range all {
		list := slices.Clone(t.Discarded)
		i := slices.IndexFunc(list, func(x Discarded) bool {
			return x.Kind == d.Kind && x.Component == d.Component && x.Release == d.Release && x.Detail == d.Detail
		})
		if i < 0 {
			if len(list) >= MaxDiscarded && !d.Enforced { // the components bound the enforced ones
				old := slices.IndexFunc(list, func(x Discarded) bool { return x.Kind == RolloutDecision && !x.IsRecent(v.Now()) })
				if old < 0 {
					continue
				}
				list = slices.Delete(list, old, old+1)
			}
			i, list = len(list), append(list, Discarded{Kind: d.Kind, Component: d.Component, Release: d.Release, Detail: d.Detail, Rollouts: d.Rollouts, Active: d.Active, Noticed: v.Now().Unix(), fresh: true})
		}
		have := &list[i]
		members := slices.Compact(slices.Sorted(slices.Values(slices.Concat(have.Members, d.Members))))
		if members = members[:min(len(members), MaxDiscarded)]; have.fresh || len(members) > len(have.Members) || d.Enforced && (!have.Enforced || have.Rollouts != d.Rollouts) {
			if have.Members = members; d.Enforced {
				have.Enforced, have.Rollouts = true, d.Rollouts
			}
			t.Discarded, t.unsaved = list, true
		}
	}
}

// reviewDiscarded adds the reports of this node's blocks, and drops the decisions that need no attention any
// more. It returns the new ones.
func (t *splitTable) reviewDiscarded(v *View, blocks []Discarded) (fresh []Discarded) {
	drop(t, &t.Discarded, func(d Discarded) bool {
		return d.Enforced && !slices.ContainsFunc(blocks, func(b Discarded) bool { return b.Enforced && b.Release == d.Release })
	})
	t.discard(v, blocks...)
	drop(t, &t.Discarded, func(d Discarded) bool { return d.isRepeated(v) })
	t.Discarded = slices.Clone(t.Discarded)
	for i, d := range t.Discarded {
		if d.fresh {
			fresh, t.Discarded[i].fresh = append(fresh, d), false
		}
	}
	drop(t, &t.Discarded, func(d Discarded) bool { return d.isObsolete(v) })
	return fresh
}

// isRepeated reports whether the current history has the same decision, or has overruled it knowingly.
func (d Discarded) isRepeated(v *View) bool {
	o := v.Order
	c, r := cmp.Or(o.Component(d.Component), &order.Component{}), o.Rollout
	shown, blocked := r != nil && r.Release == d.Release, o.Quarantined(d.Release.Digest)
	switch d.Kind {
	case RolloutDecision:
		return blocked || shown || c.Active == d.Release || v.Trust.Withdrawn(d.Release.Digest)
	case RollbackDecision:
		return blocked || v.isReinstated(d.Release.Digest, d.Rollouts)
	case RosterDecision:
		return false
	case PauseDecision:
		return shown && r.Status == order.Held || blocked
	case RevocationDecision:
		return !slices.ContainsFunc(d.Members, func(id member.ID) bool { return v.Roster.ByID(id) != nil })
	case VotersDecision:
		return !slices.ContainsFunc(o.Electorate.Voters, func(s order.Voter) bool { return !slices.Contains(d.Members, member.ID(v.NameOf(s.Member))) })
	}
	return blocked || c.Active.Counter != d.Active
}

// isObsolete reports whether a newer release has made the decision irrelevant, or it was shown long enough.
func (d Discarded) isObsolete(v *View) bool {
	c := v.Order.Component(d.Component)
	switch {
	case d.Enforced:
		return false
	case d.Kind != OutdatedRollback && c != nil && c.Active.Counter > d.Release.Counter:
		return true
	case d.Kind == VotersDecision && v.Order.Rollouts > d.Rollouts+1:
		return true
	case d.Kind == RollbackDecision && c != nil: // an unproven report may name any release
		if l, _ := v.Trust.Release(d.Component, d.Release.Version); l.Ref == d.Release || c.Active == d.Release {
			return false
		}
	}
	return d.Kind != RolloutDecision && !d.IsRecent(v.Now())
}

// IsRecent reports whether d was noticed within DiscardedShownFor.
func (d Discarded) IsRecent(now time.Time) bool {
	return now.Sub(time.Unix(d.Noticed, 0)) < DiscardedShownFor
}

func (w SignedRollback) discarded(kind DecisionKind, v *View) Discarded {
	return Discarded{Kind: kind, Component: w.Component, Release: w.Releases[0], Members: []member.ID{v.name()}, Rollouts: w.Rollouts}
}
