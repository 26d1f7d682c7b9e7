package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// Laptop names the node that handles a VotersRequest, unless a member has this name.
	Laptop member.ID = "laptop"
)

// SetVoters starts a generation with the requested voters. It needs no quorum. It is a re-bootstrap,
// so every member that learns of the new generation ignores the previous voters from then on.
func (ad *Service) SetVoters(ctx context.Context, q model.VotersRequest) (out *model.VotersChange, err error) {
	err = ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		members := ad.Cluster.Members()
		seats, err := requestedVoters(v, members, q.Names)
		if err != nil {
			return err
		}
		fixed, quorum := len(q.Names) > 0, ad.hasQuorum(v, members)
		if quorum && v.Alarm == "" && !ad.awaitsCarry(ctx, v) && policy.Of(v.Roster).FixedVoters == fixed &&
			(!fixed || slices.EqualFunc(seats, v.Electorate.Voters, func(a, b order.Voter) bool { return a.Key == b.Key })) {
			out = describeVoters(v, members, v.Electorate.Voters, fixed)
			return nil
		}
		out = describeVoters(v, members, seats, fixed)
		out.Changed = true
		var carried *rollout.State
		if v.Order != nil {
			if v, quorum, err = ad.newestView(ctx, v, quorum, q.DryRun); err != nil {
				return err
			}
			if at := time.Unix(v.Order.Time, 0).UTC(); !quorum {
				out.KnownUntil = &at
			}
			carried, out.Carried = ad.findState(ctx, v)
		}
		if q.DryRun {
			return nil
		}
		return ad.startGeneration(ctx, v, seats, fixed, carried, "the operator has chosen the voters")
	})
	return out, err
}

// hasQuorum reports whether a quorum of the voters seems to be online and has a leader.
func (ad *Service) hasQuorum(v *verified.View, members map[member.Index]gossip.Member) bool {
	if v.Electorate == nil {
		return false
	}
	_, led := ad.Voter.Leader(v, members)
	return led && quorumOnline(v, members)
}

func quorumOnline(v *verified.View, members map[member.Index]gossip.Member) bool {
	if v.Electorate == nil {
		return false
	}
	offline := describeVoters(v, members, v.Electorate.Voters, false).Offline
	return len(v.Electorate.Voters)-len(offline) >= order.Quorum(len(v.Electorate.Voters))
}

// newestView returns the view with the newest order that this node can find, and reports whether a
// quorum vouches for it. Voters that confirm it stop signing for a moment, so that no decision is
// lost, and refuse other operators.
func (ad *Service) newestView(ctx context.Context, v *verified.View, quorum, dryRun bool) (_ *verified.View, confirmed bool, _ error) {
	if quorum && !dryRun && v.Alarm == "" {
		if _, err := ad.Voter.ConfirmNewest(ctx, v, true); err != nil {
			if ad.votersRespond(ctx, v) {
				return nil, false, err
			}
			quorum = false // gossip had not noticed yet
		}
	}
	if !quorum && len(ad.Cluster.Reachable(v)) > 0 {
		ad.Syncer.CatchUp(ctx)
	}
	now := ad.Cluster.View()
	if now.GenesisRef != v.GenesisRef || now.RosterRef != v.RosterRef || !isCurrent(now) {
		return nil, false, fmt.Errorf("%w: nothing was changed, because this node is still receiving another operator's changes; run the command again", verified.ErrOvertaken)
	}
	return now, quorum, ctx.Err()
}

// votersRespond reports whether a quorum of the voters responds with a running replica.
func (ad *Service) votersRespond(ctx context.Context, v *verified.View) bool {
	running := lists.Count(v.Electorate.Voters, func(seat order.Voter) bool {
		a, err := ad.Voter.Probe(ctx, seat.Key)
		return err == nil && a.Server == seat.Server
	})
	return running >= order.Quorum(len(v.Electorate.Voters))
}

// awaitsCarry reports whether the voters may still be waiting for the state of the previous
// generation. Choosing the same voters again then repairs the swarm.
func (ad *Service) awaitsCarry(ctx context.Context, v *verified.View) bool {
	if v.Genesis.Order.Rollout == nil {
		return false
	}
	err, s := ad.StateCopy.Refresh(ctx, v), ad.StateCopy.State()
	return err == nil && (s == nil || s.Generation != v.Generation())
}

// startGeneration writes the genesis with the given voters, together with a roster that records
// whether they are fixed. The state carried may be nil.
func (ad *Service) startGeneration(ctx context.Context, v *verified.View, seats []order.Voter, fixed bool, carried *rollout.State, reason string) error {
	var g *order.Genesis
	if v.Order == nil {
		g = ad.firstGenesis(v, seats, reason)
	} else {
		g = v.NextGenesis(seats, reason)
	}
	roster, err := ad.recordFixed(v, g, fixed)
	if err != nil {
		return err
	}
	if v.Order != nil && v.Order.Rollouts == 0 {
		keepRolloutIDs(g, 0, nil)
	}
	return ad.enter(ctx, ad.transition(v, carried), g, roster)
}

// recordFixed returns the signed roster that records whether the voters of g are fixed, and makes g
// name it. It returns nil if the current roster already says so.
func (ad *Service) recordFixed(v *verified.View, g *order.Genesis, fixed bool) ([]byte, error) {
	p := policy.Of(v.Roster)
	if p.FixedVoters == fixed {
		return nil, nil
	}
	next := nextRoster(v.Roster)
	p.FixedVoters = fixed
	p.Store(next.Members)
	e, err := ad.sealRoster(v, next)
	if err != nil {
		return nil, err
	}
	g.Order.Roster = order.RosterRef{Epoch: next.Epoch, Digest: e.Digest()}
	return e.Encode(), nil
}

// requestedVoters resolves the names of a VotersRequest, sorted by index.
func requestedVoters(v *verified.View, members map[member.Index]gossip.Member, names []member.ID) (seats []order.Voter, err error) {
	if len(names) == 0 {
		if names = automaticVoters(v, members); len(names) == 0 {
			return nil, fmt.Errorf("%w: no member that can vote is online; switch on a robot or base station that accepts connections", nodeerr.ErrRequest)
		}
	}
	for _, name := range names {
		m := v.Roster.ByID(name)
		if m == nil && name == Laptop {
			m = v.Me()
		}
		why := ""
		switch {
		case m == nil:
			return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, name)
		case slices.ContainsFunc(seats, func(s order.Voter) bool { return s.Member == m.Index }):
			why = "it is named twice"
		case hasSeat(v.Roster, seats, m):
			why = "another computer of its robot is named too, and they would fail together"
		default:
			why = whyNoVoter(v, m, members, len(names) == 1)
		}
		if why != "" {
			return nil, fmt.Errorf("%w: %s cannot be a voter: %s", nodeerr.ErrRequest, m.ID, why)
		}
		seats = append(seats, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
	}
	if len(seats) > order.MaxVoters {
		return nil, fmt.Errorf("%w: %d voters were named, but the limit is %d", nodeerr.ErrRequest, len(seats), order.MaxVoters)
	}
	slices.SortFunc(seats, func(a, b order.Voter) int { return cmp.Compare(a.Member, b.Member) })
	return seats, nil
}

// whyNoVoter returns the reason why an operator cannot make m a voter, or "". Further operators' laptops
// join with NoVote, which only keeps the voters from choosing them.
// alone means that m would be the only voter.
func whyNoVoter(v *verified.View, m *member.Member, members map[member.Index]gossip.Member, alone bool) string {
	switch {
	case m == nil || cluster.IsJob(m) || m.NoVote && m.Role != member.Operator:
		return "it has joined without the right to vote; name another member"
	case cluster.IsSpare(m) && m.Index != v.Self: // a restored laptop is a spare until it reaches a member
		return "it is the spare node of a backup; name another member"
	case members[m.Index].Relayed && !(alone && m.Index == v.Self && policy.Of(v.Roster).Development): // it needs no connections from other voters
		return "it is behind NAT or on a metered link; name a member that accepts connections, such as a base station"
	}
	return ""
}

// automaticVoters returns the first voters under automatic choice: the base stations and robots that
// are online, in that order. Two voters would tolerate no failure, so this node joins them. It also
// votes if no other member can.
func automaticVoters(v *verified.View, members map[member.Index]gossip.Member) (names []member.ID) {
	seats := slices.DeleteFunc(founders(v, members, member.MaxMembers), func(s order.Voter) bool { return whyNoVoter(v, v.Roster.At(s.Member), members, false) != "" })
	slices.SortStableFunc(seats, func(a, b order.Voter) int { return cmp.Compare(v.Roster.At(b.Member).Role, v.Roster.At(a.Member).Role) })
	for _, s := range seats[:min(len(seats), electorate.InitialVoters)] {
		names = append(names, v.Roster.At(s.Member).ID)
	}
	if (len(names) == 0 || len(names) == 2) && whyNoVoter(v, v.Me(), members, false) == "" {
		names = append(names, v.ID)
	}
	return names
}

func describeVoters(v *verified.View, members map[member.Index]gossip.Member, seats []order.Voter, fixed bool) *model.VotersChange {
	out := &model.VotersChange{Schema: model.VotersChangeSchema, Need: order.Quorum(len(seats)), Fixed: fixed, Offline: []member.ID{}, Laptops: []member.ID{}, Outdated: []member.ID{}}
	byName := func(a, b order.Voter) int { return cmp.Compare(v.NameOf(a.Member), v.NameOf(b.Member)) }
	for _, s := range slices.SortedFunc(slices.Values(seats), byName) {
		id := member.ID(v.NameOf(s.Member))
		out.Voters = append(out.Voters, id)
		g, heard := members[s.Member]
		if s.Member != v.Self && (!heard || g.State > gossip.Suspect) {
			out.Offline = append(out.Offline, id)
		}
		if m := v.Roster.At(s.Member); m != nil && m.Role == member.Operator {
			out.Laptops = append(out.Laptops, id)
		}
		if level := uint(g.Meta.Level); fixed && level > 0 && level < feature.FixedVoters {
			out.Outdated = append(out.Outdated, id)
		}
	}
	return out
}
