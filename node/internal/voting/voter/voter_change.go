package voter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// voterChangeHeartbeats is the timeout, in heartbeats, for preparing and proposing a change of
	// voters. The next attempt continues where the previous one stopped.
	voterChangeHeartbeats = 60
	// exclusionFactor is how long a candidate that failed to become a voter is skipped, in
	// multiples of Timing.VoterDead.
	exclusionFactor = 2
	// endorsementAttempts is how often the leader requests endorsements for one change. The delay
	// between attempts doubles, and the last one is a heartbeat.
	endorsementAttempts = 8
)

// watchVoters periodically probes the other voters.
func (vt *Voter) watchVoters(ctx context.Context, r *consensus.Replica) error {
	for range async.Every(ctx, vt.Liveness.Interval) {
		if e := r.State().Electorate; e.Seat(vt.Cluster.Key()) >= 0 {
			vt.probeVoters(ctx, &e)
		}
		async.Signal(vt.wakeLeader)
	}
	return nil
}

// recallUnseated invites the members again that a change has left in Raft's configuration. With one
// or two voters, neither an election nor the change's certificate is possible without such a member.
// A new voter forgets its invitation when it restarts, and a replaced voter stops its replica at once.
func (vt *Voter) recallUnseated(ctx context.Context, r *consensus.Replica) error {
	for async.Sleep(ctx, vt.Cluster.Timing.Heartbeat) {
		vt.recallUnseatedOnce(ctx, r)
	}
	return nil
}

func (vt *Voter) recallUnseatedOnce(ctx context.Context, r *consensus.Replica) {
	o, applied := r.Certified().Order, r.State().Electorate.Version
	_, led := r.Leader()
	if len(o.Electorate.Voters) > 2 || !vt.Cluster.View().IsVoter() || led && applied <= o.Electorate.Version {
		return
	}
	for _, v := range r.Unseated() {
		a, err := vt.RequestSeat(ctx, v.Key, electorate.Request{Kind: electorate.Invite, Generation: o.Generation, Version: o.Electorate.Version, Server: v.Server})
		vt.Log.Debug("member of an interrupted change invited again", "server", v.Server, "refusal", a.Refusal, "err", err)
	}
}

// leaderMemory is what maintainVoters keeps between two changes.
type leaderMemory struct {
	excludedUntil map[member.Index]time.Time // candidates that recently failed
	refused       bool                       // the voters did not endorse the last change
}

// maintainVoters changes one voter at a time while this node is the leader, and checks at the
// interval of the probes whether to raise the feature level.
func (vt *Voter) maintainVoters(ctx context.Context, r *consensus.Replica) error {
	memory := leaderMemory{excludedUntil: map[member.Index]time.Time{}}
	var observed, raised time.Time
	for {
		v := vt.Cluster.View()
		vt.disconnectRevoked(v)
		if time.Since(observed) >= vt.Liveness.Interval*9/10 {
			observed = time.Now()
			vt.observeAttendance()
		}
		if r.IsLeader() && v.Me() != nil {
			vt.maintainVotersOnce(ctx, r, &memory)
			if time.Since(raised) >= vt.Liveness.Interval*9/10 {
				raised = time.Now()
				vt.raiseLevel(ctx, r)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-vt.wakeLeader:
		case <-v.Superseded:
		}
	}
}

func (vt *Voter) observeAttendance() {
	var online []member.Index
	for _, g := range vt.Cluster.Gossip.Members() {
		if g.State == gossip.Alive {
			online = append(online, g.Index)
		}
	}
	vt.attendance.Observe(online, vt.Liveness.Interval)
}

// leaderSnapshot returns the input of the leader's decision.
func (vt *Voter) leaderSnapshot(ctx context.Context, r *consensus.Replica, memory *leaderMemory) (*electorate.Snapshot, error) {
	vt.Liveness.Watch(&r.State().Electorate, time.Now())
	for ctx.Err() == nil {
		s, err := vt.snapshot(r, vt.Cluster.View(), true)
		if err != nil {
			return nil, err
		}
		for i, until := range memory.excludedUntil {
			s.Excluded[i] = s.Excluded[i] || time.Now().Before(until)
		}
		if !memory.refused { // otherwise the voters may know a better candidate than this node
			s.Online = vt.attendance.Online()
		}
		if !s.HandingOver() || !vt.survey(ctx, s) {
			return s, nil
		}
	}
	return nil, ctx.Err()
}

// maintainVotersOnce makes one change of voters, if any is needed.
func (vt *Voter) maintainVotersOnce(ctx context.Context, r *consensus.Replica, memory *leaderMemory) {
	if r.Certified().Order.Electorate.Version != r.State().Electorate.Version {
		return // the previous change is not certified yet
	}
	s, err := vt.leaderSnapshot(ctx, r, memory)
	if err != nil {
		vt.Log.Debug("cannot maintain the set of voters", "err", err)
		return
	}
	timeout := voterChangeHeartbeats * vt.Cluster.Timing.Heartbeat
	if s.HandingOver() {
		timeout = vt.handOver.changeTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, ok := s.Decide()
	if !ok {
		vt.handOver.decline(s)
	}
	if ok || len(s.State.Electorate.Voters) < electorate.InitialVoters { // few voters tolerate no extra server that is off
		if err := r.RemoveUnseated(ctx, c.Add); err != nil {
			vt.Log.Debug("cannot change the raft configuration; retrying", "err", err)
			return
		}
	}
	if !ok {
		return
	}
	if next := s.Successors(); c.Removes(s.Self) && len(next) > 0 {
		if err := r.HandOverTo(ctx, next); err != nil {
			vt.Log.Debug("cannot transfer leadership", "err", err)
		}
		return
	}
	change := s.Describe(&c)
	vt.Log.Info("changing the voters", "change", change)
	var unable candidateError
	err = vt.changeVoters(ctx, r, s.State, c.SetVoters())
	switch memory.refused = err != nil; {
	case err == nil:
		vt.History.Record(model.Event{Kind: "voters", Member: vt.Cluster.View().NameOf(c.Subject()), Text: change})
	case errors.As(err, &unable):
		memory.excludedUntil[c.Add.Member] = time.Now().Add(exclusionFactor * vt.Cluster.Timing.VoterDead)
		fallthrough
	default:
		vt.Log.Warn("cannot change the voters; retrying", "change", change, "err", err)
	}
}

// A candidateError means that the chosen candidate could not become a voter.
type candidateError struct{ error }

func (e candidateError) Unwrap() error { return e.error }

// changeVoters prepares the candidate, collects endorsements and proposes the change. The replica
// then certifies the change and removes the old voter from Raft by itself.
func (vt *Voter) changeVoters(ctx context.Context, r *consensus.Replica, state *rollout.State, d *rollout.SetVoters) error {
	if d.Add != nil {
		if err := vt.prepareCandidate(ctx, r, state, *d.Add); err != nil {
			return err
		}
	}
	if err := vt.collectEndorsements(ctx, state, d); err != nil {
		return err
	}
	if err := vt.certifyClock(ctx, r); err != nil {
		return err
	}
	return r.Propose(ctx, &rollout.Decision{
		Format: rollout.DecisionFormat, Kind: rollout.KindSetVoters, Time: vt.Cluster.View().Now().Unix(), SetVoters: d,
	})
}

// certifyClock returns once a quorum has signed a time that is at most a minute behind this leader's
// clock. No later order can supersede a change of voters, so a change that is dated in the future would
// block all decisions until that date. A checkpoint with such a date only makes the leader step down.
func (vt *Voter) certifyClock(ctx context.Context, r *consensus.Replica) error {
	now := vt.Cluster.View().Now()
	recent := func() bool { return r.Certified().Order.Time >= now.Add(-time.Minute).Unix() }
	if recent() {
		return nil
	}
	if err := r.Propose(ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindCheckpoint, Time: now.Unix()}); err != nil {
		return err
	}
	for v := vt.Cluster.View(); !recent(); v = vt.Cluster.View() {
		if !v.Await(ctx, nil) {
			return fmt.Errorf("the voters have not signed this leader's time: %w", ctx.Err())
		}
	}
	return nil
}

// prepareCandidate invites a member and adds it to Raft.
func (vt *Voter) prepareCandidate(ctx context.Context, r *consensus.Replica, state *rollout.State, in order.Voter) error {
	a, err := vt.RequestSeat(ctx, in.Key, electorate.Request{Kind: electorate.Invite, Generation: state.Generation, Version: state.Electorate.Version, Server: in.Server})
	if err == nil && (a.Server != in.Server || !a.Ready) {
		err = fmt.Errorf("not ready: %s", a.Refusal)
	}
	if err != nil {
		return candidateError{fmt.Errorf("invite the member to become a voter: %w", err)}
	}
	var elsewhere consensus.ErrNotLeader
	switch err := r.PrepareVoter(ctx, in); {
	case err == nil, errors.As(err, &elsewhere), errors.Is(err, consensus.ErrRefused), errors.Is(err, consensus.ErrStopped):
		return err
	default:
		return candidateError{err}
	}
}

// collectEndorsements requests endorsements until a quorum has given them, or returns the voters'
// reasons for refusing. It retries because some voters learn slightly later than others that the
// candidate is prepared.
func (vt *Voter) collectEndorsements(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	for left := endorsementAttempts - 1; ; left-- {
		err := vt.collectEndorsementsOnce(ctx, state, d)
		if err == nil || left == 0 || !async.Sleep(ctx, vt.Cluster.Timing.Heartbeat>>(left-1)) {
			return err
		}
	}
}

// collectEndorsementsOnce requests the missing endorsements concurrently from all voters, including
// this one, and adds them to d. It does not wait for further voters once it has enough.
func (vt *Voter) collectEndorsementsOnce(ctx context.Context, state *rollout.State, d *rollout.SetVoters) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	v, bare := vt.Cluster.View(), &rollout.SetVoters{Remove: d.Remove, Add: d.Add}
	var mu sync.Mutex // guards d and errs
	var errs []error
	var requests sync.WaitGroup
	missing := slices.DeleteFunc(slices.Clone(state.Electorate.Voters), func(seat order.Voter) bool { return hasEndorsed(d, seat) })
	for _, seat := range missing {
		requests.Go(func() {
			sig, err := vt.requestEndorsement(ctx, state, seat, bare)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				err = d.TakeEndorsement(state, sig)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", v.NameOf(seat.Member), err))
			} else if checkEndorsed(state, d) == nil {
				cancel()
			}
		})
	}
	requests.Wait()
	if err := checkEndorsed(state, d); err != nil {
		return fmt.Errorf("%w: %w", err, errors.Join(errs...))
	}
	return nil
}

// checkEndorsed returns an error unless d has enough endorsements. A removal also needs those of a
// quorum of the remaining voters, as proof that they are online to certify it.
func checkEndorsed(state *rollout.State, d *rollout.SetVoters) error {
	voters := state.Electorate.Voters
	if n, q := len(d.Endorsed), order.Quorum(len(voters)); n < q {
		return fmt.Errorf("%d of %d voters endorsed the change, but %d are required", n, len(voters), q)
	}
	if d.Add != nil {
		return nil
	}
	remaining := slices.DeleteFunc(slices.Clone(voters), func(v order.Voter) bool { return v.Member == *d.Remove || !hasEndorsed(d, v) })
	if n, q := len(remaining), order.Quorum(len(voters)-1); n < q {
		return fmt.Errorf("%d of the remaining voters endorsed the change, but %d are required", n, q)
	}
	return nil
}

func hasEndorsed(d *rollout.SetVoters, v order.Voter) bool {
	return slices.ContainsFunc(d.Endorsed, func(sig envelope.Signature) bool { return sig.Key == v.Key })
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
