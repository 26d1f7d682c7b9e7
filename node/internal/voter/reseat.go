package voter

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
)

const (
	// reseatFor is how many heartbeats a change of seats may take up to its proposal.
	// The next try goes on where this one ended.
	reseatFor = 60
	// shunFactor is for how many times the patience with a dead voter a member is not
	// asked again that could not take a seat.
	shunFactor = 2
	// collectTries is how often voters are asked to endorse one change.
	collectTries = 3
)

// tend looks after the electorate: every voter asks after the others, and the one that leads
// gives away one seat at a time. It raises the feature level too, looking as often.
func (vt *Voter) tend(ctx context.Context, r *consensus.Replica) error {
	shunned := map[member.Index]time.Time{} // until when
	tick := time.NewTicker(vt.Liveness.Interval)
	defer tick.Stop()
	var called, raised time.Time
	for {
		v, e := vt.Cluster.View(), r.State().Electorate
		vt.cutOff(v)
		if time.Since(called) >= vt.Liveness.Interval*9/10 && e.Seat(vt.Cluster.Key()) >= 0 {
			called = time.Now()
			vt.probeVoters(ctx, &e)
		}
		if r.IsLeader() && v.Me() != nil {
			vt.tendOnce(ctx, r, shunned)
			if time.Since(raised) >= vt.Liveness.Interval*9/10 {
				raised = time.Now()
				vt.raiseLevel(ctx, r)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-v.Superseded:
		}
	}
}

// tendOnce gives one seat away if one is to be given.
func (vt *Voter) tendOnce(ctx context.Context, r *consensus.Replica, shunned map[member.Index]time.Time) {
	if r.Certified().Order.Electorate.Version != r.State().Electorate.Version {
		return // the last change waits for its certificate
	}
	s, err := vt.snapshot(r, vt.Cluster.View(), true)
	if planted.Is("dead-voters-stay") {
		return
	}
	if err != nil {
		vt.Log.Debug("electorate not looked after", "err", err)
		return
	}
	for i, until := range shunned {
		s.Excluded[i] = time.Now().Before(until)
	}
	c, ok := s.Decide()
	if !ok {
		return
	}
	who := s.Describe(&c)
	vt.Log.Info("seat to be given away", "change", who)
	ctx, cancel := context.WithTimeout(ctx, reseatFor*vt.Cluster.Timing.Heartbeat)
	defer cancel()
	var unable unableError
	switch err := vt.reseat(ctx, r, s.State, &c); {
	case err == nil:
		vt.History.Record(model.Event{Kind: "voters", Member: vt.Cluster.View().NameOf(c.Add.Member), Text: who})
	case errors.As(err, &unable):
		shunned[c.Add.Member] = time.Now().Add(shunFactor * vt.Cluster.Timing.VoterDead)
		fallthrough
	default:
		vt.Log.Warn("seat not given away, trying again", "change", who, "err", err)
	}
}

// unableError says that the member which was to get a seat could not take it.
type unableError struct{ error }

func (e unableError) Unwrap() error { return e.error }

// reseat brings a change from the invitation to the log. Its certificate, and that
// raft lets go of the old seat, come by themselves.
func (vt *Voter) reseat(ctx context.Context, r *consensus.Replica, state *rollout.State, c *electorate.Change) error {
	a, err := vt.RequestSeat(ctx, c.Add.Key, electorate.Request{Kind: electorate.Invite, Generation: state.Generation, Version: state.Electorate.Version, Server: c.Add.Server})
	if err == nil && a.Server != c.Add.Server {
		err = fmt.Errorf("not ready: %s", a.Refusal)
	}
	if err != nil {
		return unableError{fmt.Errorf("invite: %w", err)}
	}
	var elsewhere consensus.ErrNotLeader
	switch err := r.PrepareVoter(ctx, c.Add); {
	case errors.As(err, &elsewhere), errors.Is(err, consensus.ErrRefused), errors.Is(err, consensus.ErrStopped):
		return err
	case err != nil:
		return unableError{err}
	}
	d := c.SetVoters()
	if err := vt.collect(ctx, state, d); err != nil {
		return err
	}
	return r.Propose(ctx, &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindSetVoters, Time: vt.Cluster.View().Now().Unix(), SetVoters: d,
	})
}

// collect asks all voters for their word until enough have given it, or returns why
// too few do: some learn a moment later than others that the new one is prepared.
func (vt *Voter) collect(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	var err error
	for range collectTries {
		if err = vt.collectOnce(ctx, state, d); err == nil {
			return nil
		}
		select {
		case <-time.After(vt.Cluster.Timing.Heartbeat):
		case <-ctx.Done():
			return err
		}
	}
	return err
}

// collectOnce asks all voters at once, this one too, and adds their words to d.
func (vt *Voter) collectOnce(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	v, bare := vt.Cluster.View(), &rollout.SetVoters{Remove: d.Remove, Add: d.Add}
	var mu sync.Mutex // guards d and errs
	var errs []error
	var g errgroup.Group
	for _, seat := range state.Electorate.Voters {
		g.Go(func() error {
			sig, err := vt.askEndorsement(ctx, state, seat, bare)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				err = d.TakeEndorsement(state, sig)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(seat.Member), err))
			}
			return nil
		})
	}
	_ = g.Wait() // nil: the errors are in errs
	if n, q := len(d.Endorsed), order.Quorum(len(state.Electorate.Voters)); n < q {
		return fmt.Errorf("%d of %d voters endorse it, it takes %d: %w", n, len(state.Electorate.Voters), q, errors.Join(errs...))
	}
	return nil
}

func (vt *Voter) askEndorsement(ctx context.Context, state *rollout.State, seat order.Voter, bare *rollout.SetVoters) (envelope.Signature, error) {
	a, err := vt.RequestSeat(ctx, seat.Key, electorate.Request{Kind: electorate.Endorse, Generation: state.Generation, Version: state.Electorate.Version, Change: bare})
	switch {
	case err != nil:
		return envelope.Signature{}, err
	case a.Refusal != "":
		return envelope.Signature{}, errors.New(a.Refusal)
	case a.Endorsement == nil:
		return envelope.Signature{}, errors.New("neither endorses nor says why not")
	}
	return *a.Endorsement, nil
}
