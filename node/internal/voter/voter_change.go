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
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// voterChangeHeartbeats is the timeout, in heartbeats, for preparing and proposing a change of
	// voters. The next attempt continues where the previous one stopped.
	voterChangeHeartbeats = 60
	// exclusionFactor is how long a candidate that failed to become a voter is skipped, in
	// multiples of Timing.VoterDead.
	exclusionFactor = 2
	// endorsementAttempts is how often the leader requests endorsements for one change.
	endorsementAttempts = 3
)

// maintainVoters periodically probes the other voters. On the leader it also adds or replaces one
// voter at a time, and checks at the same interval whether to raise the feature level.
func (vt *Voter) maintainVoters(ctx context.Context, r *consensus.Replica) error {
	excludedUntil := map[member.Index]time.Time{} // candidates that recently failed
	tick := time.NewTicker(vt.Liveness.Interval)
	defer tick.Stop()
	var called, raised time.Time
	for {
		v, e := vt.Cluster.View(), r.State().Electorate
		vt.disconnectRevoked(v)
		if time.Since(called) >= vt.Liveness.Interval*9/10 && e.Seat(vt.Cluster.Key()) >= 0 {
			called = time.Now()
			vt.probeVoters(ctx, &e)
		}
		if r.IsLeader() && v.Me() != nil {
			vt.maintainVotersOnce(ctx, r, excludedUntil)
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

// maintainVotersOnce makes one change of voters, if any is needed.
func (vt *Voter) maintainVotersOnce(ctx context.Context, r *consensus.Replica, excludedUntil map[member.Index]time.Time) {
	if r.Certified().Order.Electorate.Version != r.State().Electorate.Version {
		return // the previous change is not certified yet
	}
	s, err := vt.snapshot(r, vt.Cluster.View(), true)
	if planted.Is("dead-voters-stay") {
		return
	}
	if err != nil {
		vt.Log.Debug("electorate not looked after", "err", err)
		return
	}
	for i, until := range excludedUntil {
		s.Excluded[i] = time.Now().Before(until)
	}
	c, ok := s.Decide()
	if !ok {
		return
	}
	change := s.Describe(&c)
	vt.Log.Info("seat to be given away", "change", change)
	ctx, cancel := context.WithTimeout(ctx, voterChangeHeartbeats*vt.Cluster.Timing.Heartbeat)
	defer cancel()
	var unable candidateError
	switch err := vt.changeVoters(ctx, r, s.State, &c); {
	case err == nil:
		vt.History.Record(model.Event{Kind: "voters", Member: vt.Cluster.View().NameOf(c.Add.Member), Text: change})
	case errors.As(err, &unable):
		excludedUntil[c.Add.Member] = time.Now().Add(exclusionFactor * vt.Cluster.Timing.VoterDead)
		fallthrough
	default:
		vt.Log.Warn("seat not given away, trying again", "change", change, "err", err)
	}
}

// A candidateError means that the chosen candidate could not become a voter.
type candidateError struct{ error }

func (e candidateError) Unwrap() error { return e.error }

// changeVoters invites the candidate, adds it to Raft, collects endorsements and proposes the
// change. The replica then certifies the change and removes the old voter from Raft by itself.
func (vt *Voter) changeVoters(ctx context.Context, r *consensus.Replica, state *rollout.State, c *electorate.Change) error {
	a, err := vt.RequestSeat(ctx, c.Add.Key, electorate.Request{Kind: electorate.Invite, Generation: state.Generation, Version: state.Electorate.Version, Server: c.Add.Server})
	if err == nil && a.Server != c.Add.Server {
		err = fmt.Errorf("not ready: %s", a.Refusal)
	}
	if err != nil {
		return candidateError{fmt.Errorf("invite the member to become a voter: %w", err)}
	}
	var elsewhere consensus.ErrNotLeader
	switch err := r.PrepareVoter(ctx, c.Add); {
	case errors.As(err, &elsewhere), errors.Is(err, consensus.ErrRefused), errors.Is(err, consensus.ErrStopped):
		return err
	case err != nil:
		return candidateError{err}
	}
	d := c.SetVoters()
	if err := vt.collectEndorsements(ctx, state, d); err != nil {
		return err
	}
	return r.Propose(ctx, &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindSetVoters, Time: vt.Cluster.View().Now().Unix(), SetVoters: d,
	})
}

// collectEndorsements requests endorsements until a quorum has given them, or returns the voters'
// reasons for refusing. It retries because some voters learn slightly later than others that the
// candidate is prepared.
func (vt *Voter) collectEndorsements(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	var err error
	for range endorsementAttempts {
		if err = vt.collectEndorsementsOnce(ctx, state, d); err == nil {
			return nil
		}
		if !async.Sleep(ctx, vt.Cluster.Timing.Heartbeat) {
			return err
		}
	}
	return err
}

// collectEndorsementsOnce requests endorsements concurrently from all voters, including this one,
// and adds them to d.
func (vt *Voter) collectEndorsementsOnce(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	v, bare := vt.Cluster.View(), &rollout.SetVoters{Remove: d.Remove, Add: d.Add}
	var mu sync.Mutex // guards d and errs
	var errs []error
	var g errgroup.Group
	for _, seat := range state.Electorate.Voters {
		g.Go(func() error {
			sig, err := vt.requestEndorsement(ctx, state, seat, bare)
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
	_ = g.Wait() // always nil: the errors are in errs
	if n, q := len(d.Endorsed), order.Quorum(len(state.Electorate.Voters)); n < q {
		return fmt.Errorf("%d of %d voters endorsed the change, but %d are required: %w", n, len(state.Electorate.Voters), q, errors.Join(errs...))
	}
	return nil
}

func (vt *Voter) requestEndorsement(ctx context.Context, state *rollout.State, seat order.Voter, bare *rollout.SetVoters) (envelope.Signature, error) {
	a, err := vt.RequestSeat(ctx, seat.Key, electorate.Request{Kind: electorate.Endorse, Generation: state.Generation, Version: state.Electorate.Version, Change: bare})
	switch {
	case err != nil:
		return envelope.Signature{}, err
	case a.Refusal != "":
		return envelope.Signature{}, errors.New(a.Refusal)
	case a.Endorsement == nil:
		return envelope.Signature{}, errors.New("the response has neither an endorsement nor a reason")
	}
	return *a.Endorsement, nil
}

// disconnectRevoked closes the connections to revoked members. Their Raft streams would otherwise
// stay open.
func (vt *Voter) disconnectRevoked(v *verified.View) {
	if v.Roster == nil {
		return
	}
	for _, m := range v.Roster.Members {
		if m.Revoked {
			vt.RPC.Control.Disconnect(m.Key)
		}
	}
}
