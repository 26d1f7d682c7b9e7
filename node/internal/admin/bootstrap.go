package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/internal/voter"
	"github.com/starling-swarm/starling/node/join"
)

// BeginAnew starts the generation after the one named, when its quorum is gone for good
// or a part of the swarm moves away: with so many voters, the robots that may vote and
// are here, and this operator's node if one is missing. What the swarm has decided stays,
// as far as this node knows it; a rollout that was under way is over, and who had taken
// its release keeps it, or below rollout.ChoiceLevel goes back to what is active. Whoever hears of the new generation ignores
// the old one. Naming the old one keeps two operators, or one in doubt about an answer,
// from starting two.
func (ad *Service) BeginAnew(ctx context.Context, after uint32, voters int) error {
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm has not started yet: starling begin", model.ErrRequest)
		case v.Order.Generation != after:
			return fmt.Errorf("%w: the swarm's last start has the number %d, not %d", model.ErrRequest, v.Order.Generation, after)
		case voters < 1 || voters > order.MaxVoters:
			return fmt.Errorf("%w: %d deciding robots: want 1 to %d", model.ErrRequest, voters, order.MaxVoters)
		}
		seats, err := ad.seats(v, voters)
		if err != nil {
			return err
		}
		g := v.NextGenesis(seats, "by the operator")
		if r := ad.Voter.Replica(); r != nil {
			g.Counters = r.State().Counters
		}
		return ad.writeGenesis(ctx, g)
	})
}

// seats are those of a generation: the first robots that may vote and are there, and
// this node if there is one too few.
func (ad *Service) seats(v *verified.View, voters int) ([]order.Voter, error) {
	there := ad.Cluster.Members()
	seats := founders(v, there, voters)
	if me := v.Me(); me != nil && len(seats) < min(voters, electorate.InitialVoters) {
		seats = append(seats, order.Voter{Member: me.Index, Key: me.Key, Server: string(me.ID)})
	}
	if len(seats) < voters {
		return nil, fmt.Errorf("%w: %d deciding robots asked for and only %d can be found, this node among them; %s", model.ErrRequest, voters, len(seats), describeMissingVoters(v, there))
	}
	slices.SortStableFunc(seats, func(a, b order.Voter) int { return int(a.Member) - int(b.Member) })
	return seats, nil
}

// RenewalReason says why a new generation should begin soon; empty if it need not.
func RenewalReason(v *verified.View) string {
	switch changes := len(v.Chain); {
	case v.Order == nil || v.Roster == nil:
	case changes >= manyChanges:
		return fmt.Sprintf("other robots have become deciding robots %d times since the swarm's last start: after %d times none can take the place of one that is gone", changes, consensus.MaxChain)
	case placesLeft(v.Roster) <= fewPlaces:
		return fmt.Sprintf("there are places for %d more machines: those that were revoked keep theirs until the swarm is started anew", placesLeft(v.Roster))
	}
	return ""
}

// Renew begins the next generation with the voters of this one, which can change seats
// only consensus.MaxChain times. A quorum of them must confirm that this node knows all
// that they have decided, and says so to one operator at a time: two beginnings of one
// generation would make every robot hold still. Places of members that were revoked are
// given to new ones from then on.
func (ad *Service) Renew(ctx context.Context) error {
	if err := ad.rosterDecided(ctx); err != nil {
		return err
	}
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm has not started yet: starling begin", model.ErrRequest)
		case v.Order.Rollout != nil && v.Order.Rollout.Status < order.Finished:
			return fmt.Errorf("%w: rollout %d is under way; when it is over, or taken back with starling rollback, do it again", model.ErrRequest, v.Order.Rollout.ID)
		}
		v, err := ad.Voter.ConfirmNewest(ctx, v, false)
		if err != nil {
			return err
		}
		g := v.NextGenesis(v.Electorate.Voters, "renewed by the operator")
		if r := ad.Voter.Replica(); r != nil {
			g.Counters = r.State().Counters
		}
		if err := ad.writeGenesis(ctx, g); err != nil {
			return err
		}
		return ad.freePlaces(ctx, ad.Cluster.View())
	})
}

// rosterDecided waits until the swarm has decided on the roster that is known here: who
// was revoked an instant ago must not be able to hold voters in the old generation.
func (ad *Service) rosterDecided(ctx context.Context) error {
	const patience = 6 // calls' time: a minute on a lan
	over := time.NewTimer(patience * ad.Cluster.Timing.Call)
	defer over.Stop()
	for ad.Cluster.IsReady() {
		v := ad.Cluster.View()
		if v.Order == nil || v.Order.Roster == v.RosterRef {
			return nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return ctx.Err()
		case <-over.C:
			return fmt.Errorf("%w: the swarm does not know the newest list of members yet; when starling status has no warning, do it again", model.ErrRequest)
		}
	}
	return model.ErrNotReady
}

// BootstrapsAutomatically reports whether this operator's node is to write the first genesis. With a clock that
// cannot be right it waits for a person, whom status tells.
func BootstrapsAutomatically(v *verified.View) bool {
	none := v.Order == nil || (planted.Is("second-genesis") && v.Order.Index == 0)
	return none && v.Self == cluster.Founder && v.CheckClock() == nil
}

// probeFounder checks that a robot is online and ready to vote.
func (ad *Service) probeFounder(ctx context.Context, seat order.Voter) {
	a, err := ad.Voter.Probe(ctx, seat.Key)
	if err != nil || !a.Ready {
		ad.Log.Debug("robot is not ready to be a first voter", "member", seat.Server, "err", err)
		return
	}
	ad.founding.seen(time.Now(), seat.Member, true)
	async.Signal(ad.responses)
}

// founders are the first robots of the roster, at most want, that may vote and that gossip holds
// alive. They are the voters of a generation that an operator starts by hand.
func founders(v *verified.View, there map[member.Index]gossip.Member, want int) []order.Voter {
	var out []order.Voter
	for _, m := range v.Roster.Members {
		if g, heard := there[m.Index]; cluster.MayVote(&m) && heard && g.State == gossip.Alive && len(out) < want {
			out = append(out, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	return out
}

func (ad *Service) genesis(ctx context.Context, v *verified.View, voters []order.Voter, reason string) error {
	g := &order.Genesis{
		Format: order.GenesisFormat, Reason: reason, Roles: v.Trust.Roles(),
		Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: 1, Level: voter.FirstLevel(ad.Cluster.Level(), ad.Cluster.Members()), Time: v.Now().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
			Components: baseline(v.Trust), Halt: v.HaltCounter,
		},
	}
	return ad.writeGenesis(ctx, g)
}

// writeGenesis signs and keeps the start of a generation.
func (ad *Service) writeGenesis(ctx context.Context, g *order.Genesis) error {
	if g.Order.Generation == 0 {
		return errLastNumber
	}
	if err := errors.Join(g.Order.Check(), g.Roles.Check(), ad.Cluster.View().CheckClock()); err != nil {
		return err
	}
	e := g.Seal().Sign(ad.Signer())
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Genesis: e.Encode()}); err != nil {
		return err
	}
	ad.History.Record(model.Event{Kind: "genesis", Text: fmt.Sprintf("%s with %d deciding robots", model.DescribeBootstrap(g.Order.Generation), len(g.Order.Electorate.Voters))})
	return nil
}

// baseline is what a new swarm runs: the newest release of each component.
func baseline(s *trust.Set) []order.Component {
	var out []order.Component
	for _, l := range s.Releases() { // by component, then counter
		c := order.Component{Name: l.Component, Active: l.Ref}
		if n := len(out); n > 0 && out[n-1].Name == l.Component {
			out[n-1] = c
		} else if n < order.MaxComponents {
			out = append(out, c)
		}
	}
	return out
}

// Begin starts generation 1 with this many voters, fewer than the usual four: the
// robots that may vote and are on, and this operator's node if one is missing.
func (ad *Service) Begin(ctx context.Context, voters int) error {
	ad.hearFounders(ctx, voters)
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order != nil:
			return fmt.Errorf("%w: the swarm has started already, so there is nothing to begin; only when too many deciding robots are gone for good it starts anew: starling recover", model.ErrRequest)
		case voters < 1 || voters > order.MaxVoters:
			return fmt.Errorf("%w: %d deciding robots: want 1 to %d", model.ErrRequest, voters, order.MaxVoters)
		}
		seats, err := ad.seats(v, voters)
		if err != nil {
			return err
		}
		return ad.genesis(ctx, v, seats, "by the operator")
	})
}

// hearFounders waits until gossip has heard of as many robots as are wanted, or of
// all that there are: one that has just joined takes a moment. After the time of a
// call, or when ctx ends, who is there must do.
func (ad *Service) hearFounders(ctx context.Context, want int) {
	over := time.NewTimer(ad.Cluster.Timing.Call)
	defer over.Stop()
	again := time.NewTicker(ad.Cluster.Timing.Retry)
	defer again.Stop()
	for {
		v := ad.Cluster.ReadyView()
		if v == nil || v.Roster == nil || v.Order != nil {
			return
		}
		may := 0
		for _, m := range v.Roster.Members {
			if cluster.MayVote(&m) {
				may++
			}
		}
		if len(founders(v, ad.Cluster.Members(), want)) >= min(want, may) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-over.C:
			return
		case <-again.C:
		}
	}
}

// describeMissingVoters says who must join, or be switched on, before the first generation
// starts.
func describeMissingVoters(v *verified.View, there map[member.Index]gossip.Member) string {
	var off []string
	may := 0
	if v.Roster != nil {
		for _, m := range v.Roster.Members {
			if !cluster.MayVote(&m) {
				continue
			}
			may++
			if g, heard := there[m.Index]; m.Index != v.Self && (!heard || g.State != gossip.Alive) {
				off = append(off, string(m.ID))
			}
		}
	}
	on := may - len(off)
	first, founding := there[cluster.Founder]
	founding = v.Self == cluster.Founder || (founding && first.State == gossip.Alive)
	switch {
	case on >= electorate.InitialVoters && !founding:
		return fmt.Sprintf("%s made the swarm and starts it: switch it on; without it: starling begin on another operator's node", v.NameOf(cluster.Founder))
	case on >= electorate.InitialVoters:
		return fmt.Sprintf("%s: waiting for %s to start the swarm; starling status there names the robots that it waits for", model.EnoughRobots, v.NameOf(cluster.Founder))
	case may >= electorate.InitialVoters:
		return fmt.Sprintf("the swarm starts when %d robots that may decide are on; %d of %d are: switch on %d of %s", electorate.InitialVoters, on, may, electorate.InitialVoters-on, strings.Join(off, ", "))
	case len(off) > 0:
		return fmt.Sprintf("the swarm starts when %d robots that may decide have joined and are on; %d have joined, and of them %s is off or out of reach", electorate.InitialVoters, may, strings.Join(off, ", "))
	}
	return fmt.Sprintf("the swarm starts when %d robots that may decide have joined; %d have", electorate.InitialVoters, may)
}

// From this many changes of voters, or this few free places in the roster, a renewal is due.
const (
	manyChanges = consensus.MaxChain * 3 / 4
	fewPlaces   = member.MaxMembers / 16
)

// DescribeBootstrap returns a sentence on what the swarm's first bootstrap is waiting for.
func (ad *Service) DescribeBootstrap(v *verified.View, there map[member.Index]gossip.Member) string {
	if ad.Cluster.OperatorNode && v.Self == cluster.Founder && v.Roster != nil {
		if text := ad.founding.describe(ad.founding.prospects(time.Now(), v, there)); text != "" {
			return text
		}
	}
	return describeMissingVoters(v, there)
}
