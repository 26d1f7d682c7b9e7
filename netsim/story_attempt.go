package netsim

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// An attempt holds the state that is shared by all tries of one story step. A try that failed may
// still have taken effect, fully or in part, if only the response was lost. The state lets later
// tries finish the step without applying any part of it twice.
type attempt struct {
	intents [][]byte          // signed, but not yet acknowledged
	plans   []manifest.Digest // digests of the plans that were proposed
	started bool              // one of plans has been committed
	picked  []string          // machines that remain to be processed
}

// deliver proposes the step's unacknowledged intents, which are signed operator commands, to the
// swarm. If there are no such intents, it first creates them with the function given as sign.
// Resending is safe, because the swarm recognizes an applied intent by its counter.
func (a *attempt) deliver(ctx context.Context, o *operator, sign func(*node.Node) ([][]byte, error)) error {
	n, err := o.activeNode()
	if err == nil && len(a.intents) == 0 {
		a.intents, err = sign(n)
	}
	if err != nil {
		return err
	}
	for ; len(a.intents) > 0; a.intents = a.intents[1:] {
		switch err := n.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: a.intents[0]}); {
		case err == nil, errors.Is(err, rollout.ErrSeen):
		case errors.Is(err, node.ErrProposal):
			a.intents = nil
			return err
		default:
			return err
		}
	}
	return nil
}

// proposes records the plan that the current try of a step is about to propose, so that the method
// began can recognize the plan's rollout. Each try builds a new plan, because the plan's canaries
// must be online. The argument before is the swarm's order before the try. If that order already
// has a rollout of this plan, an earlier step started the rollout, and the plan is not recorded.
func (a *attempt) proposes(plan manifest.Digest, before *order.Order) {
	if before.Rollout == nil || before.Rollout.Plan != plan {
		a.plans = append(a.plans, plan)
	}
}

// began reports whether order o contains a rollout that one of this step's tries has started. o may
// be nil.
func (a *attempt) began(o *order.Order) bool {
	return o != nil && o.Rollout != nil && slices.Contains(a.plans, o.Rollout.Plan)
}

// each calls the given function for each machine that the step still has to process. On the first
// try, these are the machines in picked. On a retry, they are the machines that the previous try
// left unprocessed. A retry must not select machines again, because a term such as "leader" may
// select another machine by then.
func (a *attempt) each(picked []string, do func(name string) error) error {
	if len(a.picked) == 0 {
		a.picked = picked
	}
	for ; len(a.picked) > 0; a.picked = a.picked[1:] {
		if err := do(a.picked[0]); err != nil {
			return err
		}
	}
	return nil
}
