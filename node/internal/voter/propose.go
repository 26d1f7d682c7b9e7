package voter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A Proposer sends decisions to the leader. It works on every node.
type Proposer struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Voter   *Voter
	// Unpublished reports whether a rollout depends on metadata that this node has yet to publish. The
	// leader would refuse its start for good.
	Unpublished func(*verified.View, *rollout.Extract) bool
}

const maxProposeBytes = rollout.MaxDecisionBytes + 64

// ErrRepeated says that the swarm has applied this very intent before.
var ErrRepeated error = repeatedError{}

type repeatedError struct{}

func (repeatedError) Error() string { return "said before" }

func (repeatedError) Unwrap() error { return rollout.ErrSeen }

// Proposal is a request of proposeProtocol.
type Proposal struct {
	Format   uint   `cbor:"0,keyasint"`
	Decision []byte `cbor:"1,keyasint"`
}

// Verdict is its answer.
type Verdict struct {
	Format uint         `cbor:"0,keyasint"`
	Code   VerdictCode  `cbor:"1,keyasint"`
	Text   string       `cbor:"2,keyasint"`
	Leader member.Index `cbor:"3,keyasint"` // with notLeader; of the asked voter's belief
	Known  bool         `cbor:"4,keyasint"` // whether Leader means anything
}

type VerdictCode uint8

const (
	Applied   VerdictCode = 0
	Refused   VerdictCode = 1
	NotLeader VerdictCode = 2
	Repeated  VerdictCode = 3 // this very intent was applied before
)

// Submit brings a decision that proves itself (a start, an intent, a publish, a
// report) to the leader, wherever that is. It returns nil once the decision is
// applied; ErrProposal with the reason if it does not hold.
func (pr *Proposer) Submit(ctx context.Context, d *rollout.Decision) error {
	return pr.Retry(ctx, func(v *verified.View) error { return pr.ProposeOnce(ctx, v, d) })
}

// Retry asks once after once until the answer is final. An answer may be lost: of an
// intent that was applied before, after such an ask, it is the first ask that counted.
func (pr *Proposer) Retry(ctx context.Context, once func(*verified.View) error) error {
	last, tried := model.ErrNoVoters, false
	for {
		v := pr.Cluster.View()
		pause := time.After(pr.Cluster.Timing.Retry) // from the start: an attempt that timed out has waited enough
		if v.Electorate != nil {
			err := once(v)
			if errors.Is(err, ErrRepeated) && tried {
				return nil
			}
			if err == nil || errors.Is(err, model.ErrProposal) {
				return err
			}
			if !tried || ctx.Err() == nil { // an ask that was cut short knows less than the one before
				last = err
			}
			tried = true
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", model.ErrNoQuorum, last)
		case <-v.Superseded: // what it waited for, or other voters
		case <-pause:
		}
	}
}

// ProposeOnce asks the voters until one leads: first the presumed leader, then along their hints.
// An eager node asks the next voter without waiting for an unreachable one to time out. Only a
// leader accepts a proposal, and the log refuses a second copy.
func (pr *Proposer) ProposeOnce(ctx context.Context, v *verified.View, d *rollout.Decision) error {
	if d.Start != nil && pr.Unpublished(v, &d.Start.Extract) {
		return errors.New("the swarm has not yet decided what was signed here before")
	}
	request := canonical.Encode(Proposal{Format: 1, Decision: d.Encode()})
	queue := slices.Clone(v.Electorate.Voters) // not asked yet
	prefer := func(i member.Index) {
		if at := slices.IndexFunc(queue, func(w order.Voter) bool { return w.Member == i }); at > 0 {
			queue[0], queue[at] = queue[at], queue[0]
		}
	}
	if leader, known := pr.Voter.Leader(v, pr.Cluster.Members()); known {
		prefer(leader)
	}
	type response struct {
		Verdict
		from member.Index
		err  error
	}
	responses := make(chan response, len(queue)) // never full
	var asks sync.WaitGroup
	defer asks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var errs []error
	for open, lost := 0, false; len(queue) > 0 || open > 0; {
		var hedge <-chan time.Time
		if len(queue) > 0 {
			to := queue[0]
			queue, open = queue[1:], open+1
			asks.Go(func() {
				a, err := pr.askToPropose(ctx, v, to, request)
				responses <- response{a, to.Member, err}
			})
			if pr.Cluster.IsEager(v) {
				hedge = time.After(pr.Cluster.Timing.HedgeDelay())
			}
		}
		var a response
		select {
		case <-hedge:
			continue
		case a = <-responses:
			open--
		}
		switch {
		case a.err != nil:
			errs, lost = append(errs, fmt.Errorf("%s: %w", v.NameOf(a.from), a.err)), lost || !errors.Is(a.err, p2p.ErrUnreachable)
		case a.Code == Applied, a.Code == Repeated && (lost || open > 0): // the former leader had accepted it
			return nil
		case a.Code == Repeated:
			return fmt.Errorf("%w: %w: %s", model.ErrProposal, ErrRepeated, a.Text)
		case a.Code == Refused:
			return fmt.Errorf("%w: %s", model.ErrProposal, a.Text)
		case a.Known && a.Leader == a.from: // leads, and cannot judge it yet
			errs = append(errs, fmt.Errorf("%s: %s", v.NameOf(a.from), a.Text))
		case a.Known:
			prefer(a.Leader)
		}
	}
	return errors.Join(append(errs, errors.New("nobody leads"))...)
}

func (pr *Proposer) askToPropose(ctx context.Context, v *verified.View, to order.Voter, request []byte) (Verdict, error) {
	var data []byte
	var err error
	if to.Member == v.Self {
		data, err = pr.RPC.Dispatch(ctx, pr.Cluster.Key(), ProposeProtocol, request)
	} else {
		data, err = pr.RPC.Call(ctx, to.Key, ProposeProtocol, request, 2<<10)
	}
	var a Verdict
	if err == nil {
		err = canonical.DecodeFormat(data, 2<<10, "verdict", 1, &a)
	}
	return a, err
}

// RaiseLevel asks the swarm for its next feature level, as an operator's node, and returns once
// that is decided. It returns ErrProposal with whom the level waits for, and ErrNoQuorum if ctx
// ends before a leader has judged: then it may still be decided.
func (pr *Proposer) RaiseLevel(ctx context.Context, level uint) error {
	if !pr.Cluster.OperatorNode {
		return model.ErrNotOperator
	}
	if !pr.Cluster.IsReady() {
		return model.ErrNotReady
	}
	return pr.Submit(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: level})
}

// Propose brings a decision that proves itself (a start, an intent, a publish, a
// report) to the swarm, and returns once it is applied. It returns ErrProposal with
// the voters' reason if it does not hold, ErrNoQuorum if ctx ends before a leader
// was found: then it may still be applied, and proposing the same start or intent again
// tells: the refusal of what the key has said last also wraps rollout.ErrSeen.
func (pr *Proposer) Propose(ctx context.Context, d *rollout.Decision) error {
	if !pr.Cluster.IsReady() {
		return model.ErrNotReady
	}
	if proofOf(d.Kind) == nil {
		return fmt.Errorf("%w: a %s is the leader's to propose", model.ErrRequest, d.Kind)
	}
	if d.Start != nil { // so that others find them here
		if _, err := pr.Cluster.Docs.Put(join.ReleaseDocument, d.Start.Release); err != nil {
			return fmt.Errorf("%w: the release of the start: %w", model.ErrRequest, err)
		}
		if _, err := pr.Cluster.Docs.Put(join.PlanDocument, d.Start.Plan); err != nil {
			return fmt.Errorf("%w: the plan of the start: %w", model.ErrRequest, err)
		}
	}
	return pr.Submit(ctx, d)
}
