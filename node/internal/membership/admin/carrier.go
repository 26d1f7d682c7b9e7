package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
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

// store verifies and stores the Carry and the plan of next, before its genesis g is written.
func (cr carrier) store(next generation, g *order.Genesis) error {
	if next.carry == nil {
		return nil
	}
	_, carryErr := rollout.OpenCarry(next.carry, g.Order.Swarm, g.Roles.Genesis)
	_, plan, err := rollout.OpenPlan(next.plan, g.Order.Swarm, g.Roles.Plan)
	if err := errors.Join(carryErr, err); err != nil {
		return err
	}
	stored, _ := cr.Cluster.Docs.Get(join.PlanDocument, plan.Digest()) // a missing plan is replaced too
	if _, _, err := rollout.OpenPlan(stored, g.Order.Swarm, g.Roles.Plan); err != nil {
		if err := cr.Cluster.Docs.Replace(join.PlanDocument, withSigners(plan, stored, g)); err != nil {
			return err
		}
	}
	return durable.WriteFile(cr.Cluster.Dir.Path(carryFile), next.carry, 0o600)
}

// withSigners encodes plan together with the signatures of its stored copy, which show the author.
func withSigners(plan *envelope.Envelope, stored []byte, g *order.Genesis) []byte {
	if e, err := envelope.Decode(stored, envelope.Plan); err == nil {
		e.Signatures = slices.Concat(plan.Signatures, e.Signatures)
		slices.SortStableFunc(e.Signatures, func(a, b envelope.Signature) int { return bytes.Compare(a.Key[:], b.Key[:]) })
		e.Signatures = slices.CompactFunc(e.Signatures, func(a, b envelope.Signature) bool { return a.Key == b.Key })
		if _, _, err := rollout.OpenPlan(e.Encode(), g.Order.Swarm, g.Roles.Plan); err == nil {
			return e.Encode()
		}
	}
	return plan.Encode()
}

// DeliverCarry proposes the stored Carry whenever the current generation is the one that it was made
// for. It runs on every node, because any node may apply a Succession.
func (ad *Service) DeliverCarry(ctx context.Context) error {
	for {
		v := ad.Cluster.View()
		var again <-chan time.Time
		if err := ad.carrier().propose(ctx); err != nil && ctx.Err() == nil {
			ad.Log.Debug("the new voters have not received the swarm state yet", "err", err)
			again = time.After(ad.Cluster.Timing.Heartbeat / 4)
		} else if err := ad.fetchCarriedPlan(ctx, v); err != nil {
			ad.Log.Debug("cannot download the plan of the last rollout", "err", err)
			again = time.After(ad.Cluster.Timing.Pull)
		}
		if !v.Await(ctx, again) {
			return nil
		}
	}
}

// fetchCarriedPlan gives a voter or an operator's node a validly signed copy of the plan that the
// genesis names. After a key rotation, only one node has it at first.
func (ad *Service) fetchCarriedPlan(ctx context.Context, v *verified.View) error {
	if v.Order == nil || v.Order.Rollout == nil || v.Order.Rollout.ID > v.Genesis.Order.Rollouts || !v.IsVoter() && !ad.Cluster.OperatorNode {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ad.Cluster.Timing.Call)
	defer cancel()
	_, err := ad.Documents.Plan(ctx, v, v.Order.Rollout.Plan)
	return err
}

// await waits until the leader has responded to the stored Carry. A rollout that starts earlier would
// make the voters discard it.
func (cr carrier) await(ctx context.Context) error {
	const timeoutCalls = 6 // multiples of Timing.Call: one minute with profile lan
	ctx, cancel := context.WithTimeout(ctx, timeoutCalls*cr.Cluster.Timing.Call)
	defer cancel()
	for ctx.Err() == nil {
		if _, err := os.Stat(cr.Cluster.Dir.Path(carryFile)); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		async.Sleep(ctx, cr.Cluster.Timing.Retry/8)
	}
	return fmt.Errorf("%w: the swarm was re-bootstrapped, but the voters have not received its state yet; keep this node running, and start no rollout until \"starling status\" shows a quorum", nodeerr.ErrRequest)
}

// propose sends the stored Carry to the leader, and removes the file once the leader has responded.
func (cr carrier) propose(ctx context.Context) error {
	path, v := cr.Cluster.Dir.Path(carryFile), cr.Cluster.View()
	if v.Genesis == nil || v.Genesis.Order.Rollout == nil {
		return nil
	}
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
		if err != nil && !errors.Is(err, nodeerr.ErrProposal) {
			return err
		}
	}
	if err != nil && !errors.Is(err, voter.ErrRepeated) {
		cr.Log.Error("the new voters cannot continue from the previous swarm state; choose them again: starling voters set", "err", err)
	}
	if now, err := statedir.ReadOptional(path); err != nil || !bytes.Equal(now, data) {
		return err // the file belongs to a newer generation by now
	}
	return statedir.Remove(path)
}
