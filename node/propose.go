package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

const maxProposeBytes = rollout.MaxDecisionBytes + 64

// errRepeated says that the swarm has applied this very intent before.
var errRepeated error = repeatedError{}

type repeatedError struct{}

func (repeatedError) Error() string { return "said before" }
func (repeatedError) Unwrap() error { return rollout.ErrSeen }

// proposal is a request of proposeProtocol.
type proposal struct {
	Format   uint   `cbor:"0,keyasint"`
	Decision []byte `cbor:"1,keyasint"`
}

// verdict is its answer.
type verdict struct {
	Format uint         `cbor:"0,keyasint"`
	Code   verdictCode  `cbor:"1,keyasint"`
	Text   string       `cbor:"2,keyasint"`
	Leader member.Index `cbor:"3,keyasint"` // with notLeader; of the asked voter's belief
	Known  bool         `cbor:"4,keyasint"` // whether Leader means anything
}

type verdictCode uint8

const (
	applied   verdictCode = 0
	refused   verdictCode = 1
	notLeader verdictCode = 2
	repeated  verdictCode = 3 // this very intent was applied before
)

// propose brings a decision that proves itself (a start, an intent, a publish, a
// report) to the leader, wherever that is. It returns nil once the decision is
// applied; ErrProposal with the reason if it does not hold.
func (n *Node) propose(ctx context.Context, d *rollout.Decision) error {
	return n.insist(ctx, func(v *verified.View) error { return n.proposeOnce(ctx, v, d) })
}

// insist asks once after once until the answer is final. An answer may be lost: of an
// intent that was applied before, after such an ask, it is the first ask that counted.
func (n *Node) insist(ctx context.Context, once func(*verified.View) error) error {
	last, tried := errNoVoter, false
	for {
		v := n.keeper.View()
		pause := time.After(n.time.retry) // from the start: an attempt that timed out has waited enough
		if v.Electorate != nil {
			err := once(v)
			if errors.Is(err, errRepeated) && tried {
				return nil
			}
			if err == nil || errors.Is(err, ErrProposal) {
				return err
			}
			if !tried || ctx.Err() == nil { // an ask that was cut short knows less than the one before
				last = err
			}
			tried = true
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrNoQuorum, last)
		case <-v.Superseded: // what it waited for, or other voters
		case <-pause:
		}
	}
}

// proposeOnce asks the voters until one leads: first the presumed leader, then along their hints.
// An eager node asks the next voter without waiting for an unreachable one to time out. Only a
// leader accepts a proposal, and the log refuses a second copy.
func (n *Node) proposeOnce(ctx context.Context, v *verified.View, d *rollout.Decision) error {
	if d.Start != nil && n.operator != nil && n.operator.overtakes(v, &d.Start.Extract) {
		return errors.New("the swarm has not yet decided what was signed here before")
	}
	request := canonical.Encode(proposal{Format: 1, Decision: d.Encode()})
	queue := slices.Clone(v.Electorate.Voters) // not asked yet
	prefer := func(i member.Index) {
		if at := slices.IndexFunc(queue, func(w order.Voter) bool { return w.Member == i }); at > 0 {
			queue[0], queue[at] = queue[at], queue[0]
		}
	}
	if leader, known := n.leader(v, n.heardOf()); known {
		prefer(leader)
	}
	type response struct {
		verdict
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
				a, err := n.askToPropose(ctx, v, to, request)
				responses <- response{a, to.Member, err}
			})
			if n.eager(v) {
				hedge = time.After(n.time.call / askShare)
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
		case a.Code == applied, a.Code == repeated && (lost || open > 0): // the former leader had accepted it
			return nil
		case a.Code == repeated:
			return fmt.Errorf("%w: %w: %s", ErrProposal, errRepeated, a.Text)
		case a.Code == refused:
			return fmt.Errorf("%w: %s", ErrProposal, a.Text)
		case a.Known && a.Leader == a.from: // leads, and cannot judge it yet
			errs = append(errs, fmt.Errorf("%s: %s", v.NameOf(a.from), a.Text))
		case a.Known:
			prefer(a.Leader)
		}
	}
	return errors.Join(append(errs, errors.New("nobody leads"))...)
}

func (n *Node) askToPropose(ctx context.Context, v *verified.View, to order.Voter, request []byte) (verdict, error) {
	var data []byte
	var err error
	if to.Member == v.Self {
		data, err = n.answerPropose(ctx, n.key(), request)
	} else {
		data, err = n.ask(ctx, to.Key, proposeProtocol, request, 2<<10)
	}
	var a verdict
	if err == nil {
		err = canonical.DecodeFormat(data, 2<<10, "verdict", 1, &a)
	}
	return a, err
}

// answerPropose takes a decision of another member to the log, if this node leads.
// Only decisions that carry their own proof are taken, and an operator's word for the next
// feature level; what the leader's machine proposes by itself is not taken from others.
func (n *Node) answerPropose(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var p proposal
	if err := canonical.DecodeFormat(request, maxProposeBytes, "proposal", 1, &p); err != nil {
		return nil, err
	}
	d, err := rollout.DecodeDecision(p.Decision)
	if err != nil {
		return nil, err
	}
	a := n.proposeHere(ctx, peer, d)
	n.log.Info("proposal", "kind", d.Kind, "peer", peer.Short(), "verdict", a.Code, "reason", a.Text)
	return canonical.Encode(a), nil
}

func (n *Node) proposeHere(ctx context.Context, peer envelope.Key, d *rollout.Decision) verdict {
	prove := proofOf(d.Kind)
	if prove == nil && d.Kind != rollout.KindLevel {
		return verdict{Format: 1, Code: refused, Text: fmt.Sprintf("a %s is not taken from others", d.Kind)}
	}
	a := verdict{Format: 1, Code: notLeader}
	r := n.voter.replica.Load()
	if r == nil {
		a.Text = "not a voter"
		return a
	}
	if !r.IsLeader() {
		l, ok := r.Leader()
		a.Leader, a.Known, a.Text = l.Member, ok, "not the leader"
		return a
	}
	a.Leader, a.Known = n.keeper.View().Self, true
	if lags(n.keeper.View(), r.State(), d.Kind) {
		a.Text = "leads, but has not got the swarm's trust metadata yet"
		return a
	}
	if d.Kind == rollout.KindLevel { // an operator's node asks, and the leader has what proves it
		if d, a.Code, a.Text = n.voter.askedLevel(r.State(), peer, d.Level); d == nil {
			return a
		}
	} else if err := prove(n.keeper.View(), d); err != nil { // before anything of it is kept
		a.Code, a.Text = refused, text.Clip(err.Error(), 1<<10)
		return a
	}
	if d.Publish != nil {
		if err := n.fetchPublished(ctx, r.State(), peer, d.Publish); err != nil {
			a.Text = text.Clip("leads, but has not got what is to be published: "+err.Error(), 1<<10)
			return a
		}
	}
	if d.Start != nil { // so that this voter can check what it is to sign
		if _, err := n.docs.Put(join.ReleaseDocument, d.Start.Release); err == nil {
			_, err = n.docs.Put(join.PlanDocument, d.Start.Plan)
			if err != nil {
				n.log.Warn("plan not kept", "err", err)
			}
		}
	}
	d.Time = n.keeper.View().Now().Unix()
	err := r.Propose(ctx, d)
	var elsewhere consensus.ErrNotLeader
	switch {
	case err == nil:
		a.Code = applied
	case errors.As(err, &elsewhere):
		a.Leader, a.Known, a.Text = elsewhere.Leader.Member, elsewhere.Leader.Server != "", err.Error()
	case errors.Is(err, rollout.ErrSeen):
		a.Code, a.Text = repeated, text.Clip(err.Error(), 1<<10)
	case errors.Is(err, consensus.ErrRefused):
		a.Code, a.Text = refused, text.Clip(err.Error(), 1<<10)
	default:
		a.Text = text.Clip(err.Error(), 1<<10)
	}
	return a
}

// fetchPublished brings the documents that a publish names here, from the member that proposes it.
// Were they with that one alone when the swarm has decided, and it went, nobody could sign the order,
// and nothing could be decided after it. For what is made against an earlier state nobody is asked:
// it is refused, however often a member says it again.
func (n *Node) fetchPublished(ctx context.Context, s *rollout.State, from envelope.Key, sealed []byte) error {
	e, err := envelope.Decode(sealed, envelope.Publish)
	if err != nil {
		return err
	}
	var w rollout.Publish
	if err := e.Open(rollout.PublishFormat, &w); err != nil {
		return err
	}
	if w.ExpectTrust != s.Trust.Digest || w.ExpectRoster != s.Roster.Digest {
		return nil
	}
	v := n.keeper.View()
	for _, x := range []struct {
		kind   join.DocumentKind
		digest manifest.Digest
	}{{join.TrustDocument, w.Trust.Digest}, {join.RosterDocument, w.Roster.Digest}} {
		if x.digest == v.RosterRef.Digest || v.Trust != nil && x.digest == v.Trust.Ref().Digest {
			continue
		}
		if _, err := n.docs.Get(x.kind, x.digest); err == nil {
			continue
		}
		request := canonical.Encode(join.DocumentRequest{Format: join.MetaFormat, Kind: x.kind, Digest: x.digest})
		if _, err := n.askDocument(ctx, from, x.kind, x.digest, request); err == nil {
			continue
		}
		if _, err := n.document(ctx, x.kind, x.digest); err != nil { // another one may have it
			return err
		}
	}
	return nil
}

// lags reports whether this node cannot judge a start yet: the trust metadata that the
// swarm goes by is on its way here. The proposer asks again.
func lags(v *verified.View, s *rollout.State, k rollout.Kind) bool {
	return k == rollout.KindStart && (v.Trust == nil || v.Trust.Ref().Digest != s.Trust.Digest)
}

// proofOf checks the signatures that a decision of its kind must carry when it comes from
// outside; Apply looks at them again. It is nil for what only the leader proposes.
func proofOf(k rollout.Kind) func(*verified.View, *rollout.Decision) error {
	signed := func(v *verified.View, data []byte, as envelope.Kind) error {
		e, err := envelope.Decode(data, as)
		if err != nil {
			return err
		}
		return e.Verify(envelope.SwarmScope(v.Swarm), v.Roles().Plan)
	}
	switch k {
	case rollout.KindStart:
		return func(v *verified.View, d *rollout.Decision) error {
			if d.Start == nil || v.Trust == nil {
				return errors.New("a start with nothing in it")
			}
			_, err := v.Trust.VerifyRelease(d.Start.Release)
			return errors.Join(err, signed(v, d.Start.Plan, envelope.Plan), signed(v, d.Start.Intent, envelope.Intent))
		}
	case rollout.KindIntent:
		return func(v *verified.View, d *rollout.Decision) error { return signed(v, d.Intent, envelope.Intent) }
	case rollout.KindPublish:
		return func(v *verified.View, d *rollout.Decision) error { return signed(v, d.Publish, envelope.Publish) }
	case rollout.KindReport:
		return func(v *verified.View, d *rollout.Decision) error {
			e, err := envelope.Decode(d.Report, envelope.Report)
			if err != nil {
				return err
			}
			return e.Verify(envelope.TrustScope(v.Root), v.Roles().Report)
		}
	}
	return nil
}

// release returns a release that the owner has signed, from here or from others.
func (n *Node) release(ctx context.Context, v *verified.View, ref manifest.Ref) (*manifest.Release, error) {
	doc, err := n.document(ctx, join.ReleaseDocument, ref.Digest)
	if err != nil {
		return nil, err
	}
	return v.Trust.VerifyRelease(doc)
}

// plan returns the plan with this digest, verified against the operator's keys.
func (n *Node) plan(ctx context.Context, v *verified.View, d manifest.Digest) (*rollout.Plan, error) {
	doc, err := n.document(ctx, join.PlanDocument, d)
	if err != nil {
		return nil, err
	}
	p, _, err := rollout.OpenPlan(doc, v.Swarm, v.Roles().Plan)
	n.applyLimits() // it may have come just now
	return p, err
}

// answerHalt takes a halt token.
func (n *Node) answerHalt(ctx context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	return nil, n.keeper.Offer(ctx, &join.MetaReply{Halt: request})
}
