package operator

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/wording"
)

const (
	// quorumTimeout is how long to wait for voters that this machine does not see yet. An agent
	// that has just started discovers them one by one.
	quorumTimeout = 15 * time.Second
	// diagnoseTimeout limits the status request that finds out why a proposal timed out.
	diagnoseTimeout = 2 * time.Second
)

// AwaitQuorum waits briefly until the node sees a quorum of voters. Call it before signing a
// message that needs a quorum. If there is no quorum, it returns an [*api.Problem] with code
// [api.NoQuorum] that names the missing voters.
func (v *Operator) AwaitQuorum(ctx context.Context) error {
	if v.Status.Order == nil || v.Status.Quorum.OK {
		return nil
	}
	if v.Status.Quorum.TakesTurns {
		return v.TakeTurn(ctx)
	}
	if !quorumPossible(&v.Status.Quorum) {
		return noQuorum(v.Status, "nothing was changed")
	}
	v.notify("waiting for quorum: %s; timeout in %s", v.Status.Quorum.Text, quorumTimeout)
	short, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	for s, err := range v.Client.Watch(short) {
		if err != nil {
			return err
		}
		if v.Status = s; s.Quorum.OK {
			return nil
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ended(ctx, "stopped waiting for quorum; nothing was changed")
	}
	return noQuorum(v.Status, "nothing was changed")
}

// TakeTurn makes this laptop the voter of a development swarm if the laptop that votes is offline, and otherwise
// does nothing. AwaitQuorum calls it. Call it before drafting a plan, which is valid only for one set of voters.
func (v *Operator) TakeTurn(ctx context.Context) error {
	if !v.Status.Quorum.TakesTurns {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	for s, err := range v.Client.Watch(short) {
		if err != nil {
			return err
		}
		if v.Status = s; !s.Quorum.TakesTurns {
			return v.Refresh(ctx)
		}
		if mayTakeTurn(s) {
			v.notify("%s is not online, so this laptop becomes the voter", s.Quorum.Voters[0].ID)
			_, err := v.SetVoters(ctx, []member.ID{s.Self.ID})
			return err
		}
	}
	if ctx.Err() != nil {
		return ended(ctx, "stopped waiting for a robot; nothing was changed")
	}
	return problem(api.NoQuorum, "switch on a robot, or connect this laptop to the robots' network; to continue without them, run: starling voters set laptop",
		"nothing was changed: this laptop reaches neither a robot nor %s, which has the latest decisions", v.Status.Quorum.Voters[0].ID)
}

// mayTakeTurn reports whether this laptop can replace the offline voter of a development swarm now. A laptop
// outside the lab cannot, because it would split the swarm's history.
func mayTakeTurn(s *node.Status) bool {
	return s.Quorum.TakesTurns && (s.Members.Alive > 1 || s.Members.Robots == 0)
}

// quorumPossible reports whether the live voters and those not yet contacted would form a quorum.
// Voters that have failed or left are not expected to return within seconds.
func quorumPossible(q *node.Quorum) bool {
	unheard := lists.Count(q.Voters, func(w node.Voter) bool { return !w.Alive && w.State == "unheard" })
	return q.Alive+unheard >= q.Need
}

// noQuorum returns an error that states the outcome of the request and names the missing voters.
func noQuorum(s *node.Status, outcome string) error {
	return problem(api.NoQuorum, "bring the missing voters online and run the command again; "+wording.ChooseVotersHint,
		"%s: %s", outcome, s.Quorum.Text)
}

// Propose sends a signed decision, such as a test result, to the voters. If it times out for lack
// of a quorum, the error has code [api.NoQuorum], and the decision may still be committed later.
func (v *Operator) Propose(ctx context.Context, d *rollout.Decision) (*api.Outcome, error) {
	out, err := v.Client.Propose(ctx, d)
	var p *api.Problem
	if !errors.As(err, &p) || (p.Code != api.TimedOut && p.Code != api.NoQuorum) {
		if p != nil {
			p.Reason = order.NameRobots(p.Reason, v.Roster) // the swarm identifies robots by index
		}
		return out, err
	}
	short, cancel := context.WithTimeout(context.WithoutCancel(ctx), diagnoseTimeout) // ctx may have expired
	defer cancel()
	if s, askErr := v.Client.Status(short); askErr == nil && !s.Quorum.OK {
		return nil, noQuorum(s, "the request is not confirmed, but may still take effect when quorum returns")
	}
	return nil, err
}
