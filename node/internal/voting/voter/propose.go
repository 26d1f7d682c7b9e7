package voter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	maxProposeBytes = rollout.MaxDecisionBytes + 64
	maxVerdictBytes = 2 << 10
	verdictFormat   = 2
)

// ProposeProtocol sends a decision to the leader. It is not idempotent: the second copy of a proposal
// would be refused as a repetition.
var ProposeProtocol = rpc.Method[Proposal, Verdict]{
	Name: "/starling/propose/2", Format: verdictFormat, MaxRequest: maxProposeBytes, MaxResponse: maxVerdictBytes,
	Fallback: &rpc.Method[Proposal, Verdict]{Name: "/starling/propose/1", Format: 1, MaxRequest: maxProposeBytes, MaxResponse: maxVerdictBytes},
}

// ErrRepeated means that the swarm has already applied the same intent.
var ErrRepeated error = repeatedError{}

type repeatedError struct{}

func (repeatedError) Error() string { return "duplicate command" }

func (repeatedError) Unwrap() error { return rollout.ErrSeen }

// A Proposal is the request message of ProposeProtocol.
type Proposal struct {
	Format   uint   `cbor:"0,keyasint"`
	Decision []byte `cbor:"1,keyasint"`
}

// A Verdict is the response to a Proposal.
type Verdict struct {
	Format uint         `cbor:"0,keyasint"`
	Code   VerdictCode  `cbor:"1,keyasint"`
	Text   string       `cbor:"2,keyasint"`
	Leader member.Index `cbor:"3,keyasint"` // with NotLeader: the leader according to the responding voter
	Known  bool         `cbor:"4,keyasint"` // whether Leader is valid
	// Cause and Counter identify the error that Text describes. Format 1 lacks them.
	Cause   cause.Code `cbor:"5,keyasint,omitempty"`
	Counter uint64     `cbor:"6,keyasint,omitempty"`
}

// fail makes a the verdict for an error.
func (a *Verdict) fail(code VerdictCode, err error) {
	c := cause.Of(err)
	a.Code, a.Text, a.Cause, a.Counter = code, human.Clip(err.Error(), 1<<10), c.Code, c.Counter
}

// reason returns the error that the verdict describes.
func (a *Verdict) reason() error {
	c := cause.Cause{Code: cmp.Or(a.Cause, cause.Other), Counter: a.Counter}
	if a.Format < verdictFormat {
		c = legacy.Verdict(a.Text)
	}
	return cause.Errorf(c, "%s", a.Text)
}

// A VerdictCode is the outcome of a proposal. NotLeader covers every outcome that is worth a retry.
type VerdictCode uint8

const (
	Applied   VerdictCode = 0
	Refused   VerdictCode = 1
	NotLeader VerdictCode = 2
	Repeated  VerdictCode = 3 // the same intent was already applied
)

// A Proposer sends decisions to the leader. It works on every node.
type Proposer struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Voter   *Voter
	// Unpublished reports whether a rollout depends on metadata that this node has not published
	// yet. The leader would permanently refuse to start such a rollout.
	Unpublished func(*verified.View, *rollout.Extract) bool
	// DeliverCarry proposes the rollout.Carry that this node holds, if any. It may be nil.
	DeliverCarry func(context.Context) error
}

// Submit finds the leader and sends it a decision that carries its own signatures: a rollout start
// request, an operator's command (intent), a change of trust metadata or roster, or a report. It
// returns nil once the decision is applied, or ErrProposal with the reason if the decision is
// refused.
func (pr *Proposer) Submit(ctx context.Context, d *rollout.Decision) error {
	return pr.Retry(ctx, func(v *verified.View) error { return pr.ProposeOnce(ctx, v, d) })
}

// Retry repeatedly calls the given function, which makes one attempt, until an attempt succeeds,
// the proposal is refused, or ctx ends. If an attempt fails and a later attempt returns
// ErrRepeated, Retry returns nil: the earlier attempt succeeded, and only its response was lost.
func (pr *Proposer) Retry(ctx context.Context, once func(*verified.View) error) error {
	last, tried := nodeerr.ErrNoVoters, false
	for {
		v := pr.Cluster.View()
		pause := time.After(pr.Cluster.Timing.Retry) // start now, so that a timed-out attempt is retried at once
		if v.Electorate != nil {
			err := once(v)
			if errors.Is(err, ErrRepeated) && tried {
				return nil
			}
			if err == nil || errors.Is(err, nodeerr.ErrProposal) {
				return err
			}
			if !tried || ctx.Err() == nil { // a cancelled attempt has a less useful error than the previous one
				last = err
			}
			tried = true
		}
		if !v.Await(ctx, pause) { // a new view may have the awaited change, or other voters
			return fmt.Errorf("%w: %w", nodeerr.ErrNoQuorum, last)
		}
	}
}

// ProposeOnce sends d to each voter until it finds the leader. It starts with the presumed leader
// and then follows the voters' hints. A node that favours low latency (see cluster.State.IsEager)
// tries the next voter without waiting for an unreachable voter to time out. That is safe, because
// only the leader accepts a proposal and the log refuses a duplicate.
func (pr *Proposer) ProposeOnce(ctx context.Context, v *verified.View, d *rollout.Decision) error {
	if d.Start != nil && pr.Unpublished(v, &d.Start.Extract) {
		return errors.New("an earlier change signed on this node has not been published yet")
	}
	if discardsCarry(d.Kind) && pr.DeliverCarry != nil {
		if err := pr.DeliverCarry(ctx); err != nil {
			return err
		}
	}
	request := Proposal{Format: 1, Decision: d.Encode()}
	queue := slices.Clone(v.Electorate.Voters) // voters not tried yet
	prefer := func(i member.Index) {
		if at := slices.IndexFunc(queue, func(w order.Voter) bool { return w.Member == i }); at > 0 {
			queue[0], queue[at] = queue[at], queue[0]
		}
	}
	if leader, known := pr.Voter.Leader(v, pr.Cluster.Members()); known {
		prefer(leader)
	}
	type response struct {
		*Verdict // nil if err is set
		from     member.Index
		err      error
	}
	responses := make(chan response, len(queue)) // sends never block
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var errs []error
	for open, lost := 0, false; len(queue) > 0 || open > 0; {
		var hedge <-chan time.Time
		if len(queue) > 0 {
			to := queue[0]
			queue, open = queue[1:], open+1
			requests.Go(func() {
				a, err := ProposeProtocol.Call(ctx, pr.RPC, to.Key, request)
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
		case a.Code == Applied, a.Code == Repeated && (lost || open > 0): // the previous leader had accepted it
			return nil
		case a.Code == Repeated:
			return fmt.Errorf("%w: %w: %w", nodeerr.ErrProposal, ErrRepeated, a.reason())
		case a.Code == Refused:
			return fmt.Errorf("%w: %w", nodeerr.ErrProposal, a.reason())
		case a.Known && a.Leader == a.from: // the leader cannot verify the decision yet
			errs = append(errs, fmt.Errorf("%s: %s", v.NameOf(a.from), a.Text))
			if d.Publish != nil { // the leader must download the documents, but gossip may not show this node's address
				errs = append(errs, pr.RPC.Bulk.Connect(ctx, v.KeyOf(a.from)))
			}
		case a.Known:
			prefer(a.Leader)
		}
	}
	return errors.Join(append(errs, errors.New("no leader has accepted the request"))...)
}

// RaiseLevel requests the next feature level and returns once the swarm has decided on it. It works
// only on an operator's node. If members block the level, it returns ErrProposal with their names.
// If ctx ends before a leader has responded, it returns ErrNoQuorum; the level may then still be
// raised.
func (pr *Proposer) RaiseLevel(ctx context.Context, level uint) error {
	if !pr.Cluster.OperatorNode {
		return nodeerr.ErrNotOperator
	}
	if !pr.Cluster.IsReady() {
		return nodeerr.ErrNotReady
	}
	return pr.Submit(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: level})
}

// Propose submits a decision that carries its own signatures, and returns once the decision is
// applied. Such a decision is a rollout start request, an operator's command (intent), a change of
// trust metadata or roster, or a report. If the decision is refused, Propose returns ErrProposal
// with the voters' reason.
//
// If ctx ends before a leader is found, Propose returns ErrNoQuorum, but the decision may still be
// applied. To find out, propose the same start request or intent again. If that was the last
// request applied for its signing key, the refusal also wraps rollout.ErrSeen.
func (pr *Proposer) Propose(ctx context.Context, d *rollout.Decision) error {
	if !pr.Cluster.IsReady() {
		return nodeerr.ErrNotReady
	}
	if verifierFor(d.Kind) == nil {
		return fmt.Errorf("%w: only the leader may propose a decision of kind %s", nodeerr.ErrRequest, d.Kind)
	}
	if d.Start != nil { // store the documents so that other members can fetch them
		if _, err := pr.Cluster.Docs.Put(join.ReleaseDocument, d.Start.Release); err != nil {
			return fmt.Errorf("%w: cannot store the rollout's release: %w", nodeerr.ErrRequest, err)
		}
		if _, err := pr.Cluster.Docs.Put(join.PlanDocument, d.Start.Plan); err != nil {
			return fmt.Errorf("%w: cannot store the rollout's plan: %w", nodeerr.ErrRequest, err)
		}
	}
	return pr.Submit(ctx, d)
}
