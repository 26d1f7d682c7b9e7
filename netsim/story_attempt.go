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

// An attempt is what the tries of one step hand on to each other. A try that fails may have had its
// effect, whole or in part, with only the answer lost: the step must take effect once, and end.
type attempt struct {
	intents [][]byte          // signed, and without an answer
	plans   []manifest.Digest // of the starts that were proposed
	started bool              // one of plans is decided
	picked  []string          // who is still to be dealt with
}

// deliver proposes the intents that have no answer yet, or else those that sign makes.
// The swarm knows an intent that it has applied by its counter.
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

// proposes notes a plan, unless the order from before it shows that an earlier step has brought the same.
// Unlike an intent, a plan is made anew for each try: its canaries must be there now.
func (a *attempt) proposes(plan manifest.Digest, before *order.Order) {
	if before.Rollout == nil || before.Rollout.Plan != plan {
		a.plans = append(a.plans, plan)
	}
}

// began reports whether o, which may be nil, shows the rollout of one of the tries.
func (a *attempt) began(o *order.Order) bool {
	return o != nil && o.Rollout != nil && slices.Contains(a.plans, o.Rollout.Plan)
}

// each deals with those whom a try before has left, or else with picked: "leader" is somebody else by then.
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
