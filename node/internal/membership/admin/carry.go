package admin

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

// carryFile holds a signed rollout.Carry from before its genesis is written until the new voters have
// decided on it.
const carryFile = "carry"

// A carrier hands the replicated state to the voters of a generation that this node has started.
type carrier struct {
	Cluster  *cluster.State
	Proposer *voter.Proposer
	Log      *slog.Logger
}

func (ad *Service) carrier() carrier { return carrier{ad.Cluster, ad.Proposer, ad.Log} }

// announceCarry changes the genesis g so that its generation continues from the state s.
func announceCarry(g *order.Genesis, s *rollout.State) {
	o := s.Order()
	// A pending withdrawal is not in s. It must stay pending, so that the new voters record it.
	g.Order.Components, g.Order.Quarantine = o.Components, o.Quarantine
	shown := *o.Rollout
	shown.Open = nil // no robot switches until the new voters have the state
	g.Order.Rollout = &shown
	keepRolloutIDs(g, s.Rollouts, s.Counters)
}

// keepRolloutIDs makes the generation of g continue after rollout ID last, without skipping one.
// Commands that were signed for the old voters must then be invalidated by their counters, which are
// based on the time. An operator whose next counter is too low signs the command again.
func keepRolloutIDs(g *order.Genesis, last uint64, known []order.Counter) {
	g.Order.Rollouts, g.Counters = last, nil
	for _, k := range g.Roles.Plan.Keys {
		c := order.Counter{Key: k, Value: uint64(max(time.Now().UnixNano(), 0))}
		if i := slices.IndexFunc(known, func(c order.Counter) bool { return c.Key == k }); i >= 0 {
			c.Value = max(c.Value, known[i].Value)
		}
		g.Counters = append(g.Counters, c)
	}
	slices.SortFunc(g.Counters, func(a, b order.Counter) int { return slices.Compare(a.Key[:], b.Key[:]) })
}

// prepare signs and stores the Carry of s for the genesis g, which must be complete.
func (cr carrier) prepare(g *order.Genesis, s *rollout.State, key ed25519.PrivateKey) error {
	c := &rollout.Carry{Format: rollout.CarryFormat, Genesis: g.Seal().Digest(), State: s.Encode()}
	if err := envelope.Fits(envelope.Carry, c); err != nil {
		return err
	}
	return durable.WriteFile(cr.Cluster.Dir.Path(carryFile), c.Seal(g.Order.Swarm).Sign(key).Encode(), 0o600)
}

// run proposes the stored Carry whenever the current generation is the one that it was made for.
func (cr carrier) run(ctx context.Context) error {
	for {
		v := cr.Cluster.View()
		var again <-chan time.Time
		if v.Genesis != nil && v.Genesis.Order.Rollout != nil {
			if err := cr.propose(ctx); err != nil && ctx.Err() == nil {
				cr.Log.Debug("the new voters have not received the swarm state yet", "err", err)
				again = time.After(cr.Cluster.Timing.Heartbeat / 4)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-again:
		}
	}
}

// propose sends the stored Carry to the leader, and removes the file once the leader has responded.
func (cr carrier) propose(ctx context.Context) error {
	path, v := cr.Cluster.Dir.Path(carryFile), cr.Cluster.View()
	data, err := statedir.ReadOptional(path)
	if err != nil || data == nil {
		return err
	}
	current, err := rollout.IsCarryFor(data, v.GenesisRef)
	if err == nil && !current {
		return nil // its genesis is about to be written, or never was; the next Carry replaces it
	}
	if err == nil {
		err = cr.Proposer.ProposeOnce(ctx, v, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindCarry, Carry: data})
		if err != nil && !errors.Is(err, model.ErrProposal) {
			return err
		}
	}
	if err != nil && !errors.Is(err, voter.ErrRepeated) {
		cr.Log.Error("the new voters cannot continue from the previous swarm state; choose them again: starling voters set", "err", err)
	}
	if cr.Cluster.View().GenesisRef != v.GenesisRef {
		return nil // the file may belong to the newer generation by now
	}
	return statedir.Remove(path)
}
