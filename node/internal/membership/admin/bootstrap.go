package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// Begin bootstraps generation 1 with the given number of voters, which may be fewer than the usual
// four. The voters are chosen from the eligible robots that are online. If those robots are one too
// few, this operator's node also becomes a voter.
func (ad *Service) Begin(ctx context.Context, voters int) error {
	ad.awaitFounders(ctx, voters)
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		if v.Order != nil {
			return fmt.Errorf("%w: the swarm is already bootstrapped; to choose other voters, run: starling voters set laptop (or name members that are online)", nodeerr.ErrRequest)
		}
		seats, err := chooseVoters(v, ad.Cluster.Members(), voters)
		if err != nil {
			return err
		}
		return ad.writeFirstGenesis(ctx, v, seats, "by the operator")
	})
}

// awaitFounders waits until gossip reports the wanted number of eligible robots as alive. If the
// roster has fewer eligible robots, it waits for all of them. The wait is needed because a robot
// that has just joined takes a moment to appear in gossip. It ends after Timing.Call or when ctx
// ends.
func (ad *Service) awaitFounders(ctx context.Context, want int) {
	timeout := time.After(ad.Cluster.Timing.Call)
	again := time.NewTicker(ad.Cluster.Timing.Retry)
	defer again.Stop()
	for {
		v := ad.Cluster.ReadyView()
		if v == nil || v.Roster == nil || v.Order != nil {
			return
		}
		members := ad.Cluster.Members()
		may := lists.Filter(v.Roster.Members, func(m member.Member) bool { return cluster.MayVote(&m) && !members[m.Index].Relayed })
		if len(founders(v, members, want)) >= min(want, len(lists.SetOf(may, func(m member.Member) string { return m.Robot() }))) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-timeout:
			return
		case <-again.C:
		}
	}
}

// BeginAnew re-bootstraps the swarm: it ends the generation whose number is given in after, and
// starts the next generation. Use it when the quorum is permanently lost, or when a part of the
// swarm moves away. The new generation has the given number of voters. They are the eligible robots
// that are online, and this operator's node if one voter is missing.
//
// The swarm's decisions are kept as far as this node knows them. A rollout in progress ends. Robots
// that have installed that rollout's release keep it, unless the swarm's feature level is below
// rollout.ChoiceLevel. In that case they return to the active release. A member that learns of the
// new generation ignores the old one.
//
// The caller must name the old generation so that two operators, or a retried call, cannot start
// two generations.
func (ad *Service) BeginAnew(ctx context.Context, after uint32, voters int) error {
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm is not bootstrapped yet; run: starling bootstrap", nodeerr.ErrRequest)
		case v.Order.Generation != after:
			return fmt.Errorf("%w: the swarm is in generation %d, not %d", nodeerr.ErrRequest, v.Order.Generation, after)
		}
		seats, err := chooseVoters(v, ad.Cluster.Members(), voters)
		if err != nil {
			return err
		}
		g := v.NextGenesis(seats, "by the operator")
		roster, err := ad.recordFixed(v, g, false)
		if err != nil {
			return err
		}
		t := ad.transition(v, ad.stateToCarry(ctx, v))
		t.endRollouts = true
		return ad.enter(ctx, t, g, roster)
	})
}

// chooseVoters returns the voters for a manual bootstrap. It chooses the first eligible robots in
// the roster that are online. If they are too few and also fewer than electorate.InitialVoters, it
// adds this node, unless this node is relayed.
func chooseVoters(v *verified.View, members map[member.Index]gossip.Member, voters int) ([]order.Voter, error) {
	if voters < 1 || voters > order.MaxVoters {
		return nil, fmt.Errorf("%w: invalid number of voters %d: expected 1 to %d", nodeerr.ErrRequest, voters, order.MaxVoters)
	}
	seats := founders(v, members, voters)
	if me := v.Me(); me != nil && !members[me.Index].Relayed && len(seats) < min(voters, electorate.InitialVoters) {
		seats = append(seats, order.Voter{Member: me.Index, Key: me.Key, Server: string(me.ID)})
	}
	if len(seats) < voters {
		self := "including this node"
		if members[v.Self].Relayed {
			self = "and this node cannot vote because it is relayed"
		}
		return nil, fmt.Errorf("%w: cannot start with %d voters: only %d can be found, %s; %s", nodeerr.ErrRequest, voters, len(seats), self, describeMissingVoters(v, members).Text)
	}
	slices.SortStableFunc(seats, func(a, b order.Voter) int { return int(a.Member) - int(b.Member) })
	return seats, nil
}

// BootstrapsAutomatically reports whether this operator's node should bootstrap the swarm's first
// generation without a command. Only the node that created the swarm does so. If that node's clock
// is implausible, it waits for the operator instead, and "starling status" shows the reason.
func BootstrapsAutomatically(v *verified.View) bool {
	return v.Order == nil && v.Self == cluster.Founder && v.CheckClock() == nil
}

// probeFounder checks that a robot is online and ready to vote.
func (ad *Service) probeFounder(ctx context.Context, seat order.Voter) {
	a, err := ad.Voter.Probe(ctx, seat.Key)
	if err != nil || !a.Ready {
		ad.Log.Debug("robot is not ready to be an initial voter", "member", seat.Server, "err", err)
		return
	}
	ad.founding.seen(time.Now(), seat.Member, true)
	async.Signal(ad.responses)
}

// founders returns the robots that may vote, are alive and are not relayed, in roster order. The
// parameter want limits their number. These robots become the voters of a generation that an
// operator starts manually.
func founders(v *verified.View, members map[member.Index]gossip.Member, want int) []order.Voter {
	var out []order.Voter
	for _, m := range v.Roster.Members {
		if g, heard := members[m.Index]; cluster.MayVote(&m) && heard && g.State == gossip.Alive && !g.Relayed && len(out) < want && !hasSeat(v.Roster, out, &m) {
			out = append(out, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	return out
}

// hasSeat reports whether m, or another computer of its robot, has one of the seats.
func hasSeat(roster *member.Roster, seats []order.Voter, m *member.Member) bool {
	return slices.ContainsFunc(seats, func(s order.Voter) bool { return roster.Members[s.Member].Robot() == m.Robot() })
}

func (ad *Service) writeFirstGenesis(ctx context.Context, v *verified.View, voters []order.Voter, reason string) error {
	return ad.writeGenesis(ctx, ad.firstGenesis(v, voters, reason), nil)
}

func (ad *Service) firstGenesis(v *verified.View, voters []order.Voter, reason string) *order.Genesis {
	return &order.Genesis{
		Format: order.GenesisFormat, Reason: reason, Roles: v.Trust.Roles(),
		Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: 1, Level: voter.FirstLevel(ad.Cluster.Level(), ad.Cluster.Members()), Time: v.Now().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
			Components: baseline(v.Trust), Halt: v.HaltCounter,
		},
	}
}

// writeGenesis signs and stores g, the document that starts a generation with its first voters and
// its initial state. If g names a new roster, that signed roster is stored in the same step.
func (ad *Service) writeGenesis(ctx context.Context, g *order.Genesis, roster []byte) error {
	if err := errors.Join(g.Order.Check(), g.Roles.Check(), ad.Cluster.View().CheckClock()); err != nil {
		return err
	}
	e := g.Seal().Sign(ad.Signer())
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Genesis: e.Encode(), Roster: roster}); err != nil {
		return err
	}
	ad.History.Record(model.Event{Kind: "genesis", Text: fmt.Sprintf("%s; voters: %d", wording.DescribeBootstrap(g.Order.Generation), len(g.Order.Electorate.Voters))})
	return nil
}

// baseline returns the components of a new swarm, each at its newest release.
func baseline(s *trust.Set) []order.Component {
	var out []order.Component
	for _, l := range s.Releases() { // sorted by component, then counter
		c := order.Component{Name: l.Component, Active: l.Ref}
		if n := len(out); n > 0 && out[n-1].Name == l.Component {
			out[n-1] = c
		} else if n < order.MaxComponents {
			out = append(out, c)
		}
	}
	return out
}

// describeMissingVoters describes which machines must join or come online before the first
// generation can start.
func describeMissingVoters(v *verified.View, members map[member.Index]gossip.Member) (wait electorate.BootstrapWait) {
	var off, relayed []string
	online := map[string]bool{} // by robot; one of its computers is enough
	if v.Roster != nil {
		for _, m := range v.Roster.Members {
			if !cluster.MayVote(&m) {
				continue
			}
			if members[m.Index].Relayed {
				relayed = append(relayed, string(m.ID))
				continue
			}
			g, heard := members[m.Index]
			online[m.Robot()] = online[m.Robot()] || m.Index == v.Self || heard && g.State == gossip.Alive
		}
		for _, m := range v.Roster.Members {
			if isOn, mayVote := online[m.Robot()]; mayVote && !isOn && cluster.MayVote(&m) {
				off = append(off, string(m.ID))
			}
		}
	}
	may, on := len(online), lists.Count(slices.Collect(maps.Values(online)), func(isOn bool) bool { return isOn })
	first, founding := members[cluster.Founder]
	founding = v.Self == cluster.Founder || (founding && first.State == gossip.Alive)
	switch {
	case on >= electorate.InitialVoters && !founding:
		wait.Text = fmt.Sprintf("%s created the swarm and must be online to bootstrap it; start that node, or run on another operator's laptop: starling bootstrap", v.NameOf(cluster.Founder))
	case on >= electorate.InitialVoters:
		wait.Enough, wait.Text = true, fmt.Sprintf("enough robots have joined: waiting for %s to bootstrap the swarm; for details, run \"starling status\" on that node", v.NameOf(cluster.Founder))
	case may >= electorate.InitialVoters:
		wait.Text = fmt.Sprintf("the swarm bootstraps when %d robots that can vote are online (%d of %d online); start %d of these robots: %s", electorate.InitialVoters, on, may, electorate.InitialVoters-on, strings.Join(off, ", "))
	case len(relayed) > 0:
		wait.Relayed, wait.Text = true, fmt.Sprintf("the swarm bootstraps when %d robots or base stations that accept connections are online (%d so far); relayed members (behind NAT or a firewall, or metered) cannot vote: %s",
			electorate.InitialVoters, on, human.JoinFirst(relayed, wording.MaxNamed, ", "))
	case len(off) > 0:
		wait.Text = fmt.Sprintf("the swarm bootstraps when %d robots that can vote have joined and are online (%d joined; offline: %s)", electorate.InitialVoters, may, strings.Join(off, ", "))
	default:
		wait.Text = fmt.Sprintf("the swarm bootstraps when %d robots that can vote have joined (%d joined so far)", electorate.InitialVoters, may)
	}
	return wait
}

// DescribeBootstrap explains why the swarm has not bootstrapped yet.
func (ad *Service) DescribeBootstrap(v *verified.View, members map[member.Index]gossip.Member) electorate.BootstrapWait {
	if ad.Cluster.OperatorNode && v.Self == cluster.Founder && v.Roster != nil {
		if text := ad.founding.describe(ad.founding.candidates(time.Now(), v, members)); text != "" {
			return electorate.BootstrapWait{Text: text, Enough: true}
		}
	}
	return describeMissingVoters(v, members)
}
