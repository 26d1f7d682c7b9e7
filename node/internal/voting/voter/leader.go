package voter

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// lead runs the rollout controller whenever this node is the leader.
func (vt *Voter) lead(ctx context.Context, r *consensus.Replica) error {
	for {
		if r.IsLeader() {
			vt.Log.Info("elected leader", "term", r.Term())
			vt.History.Record(model.Event{Kind: "leader", Member: string(vt.Cluster.ID()), Text: fmt.Sprintf("became the leader (term %d)", r.Term())})
			vt.History.NotifyChange()
			async.Signal(vt.wakeLeader)
			if err := vt.runController(ctx, r); err != nil {
				return err
			}
			vt.History.NotifyChange()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Changed():
		}
	}
}

// runController runs a Controller until leadership is lost.
func (vt *Voter) runController(ctx context.Context, r *consensus.Replica) error {
	var polling sync.WaitGroup
	defer polling.Wait()
	pollCtx, stop := context.WithCancel(ctx)
	defer stop()
	polls := make(chan struct{}, 1) // signals that a comparison needs samples; signals are coalesced
	polling.Go(func() { vt.poll(pollCtx, r, polls) })
	needsWitnesses, witnessed := make(chan struct{}, 1), make(chan []rollout.Witness)
	polling.Go(func() { witnesses{vt}.collect(pollCtx, r, needsWitnesses, witnessed) })
	c := rollout.NewController()
	var seen *rollout.State
	results := make(chan error, 8) // its capacity limits the proposals in flight
	inFlight := 0
	do := func(e rollout.Event) {
		for _, d := range c.Step(vt.Cluster.View().Now(), e) {
			if inFlight == cap(results) {
				return // the controller retries
			}
			inFlight++
			go func() { results <- r.Propose(ctx, &d) }()
		}
	}
	online := presence{Config: &vt.Config, since: time.Now()}
	if e, ok := online.scan(r.State()); ok {
		do(e)
	}
	do(rollout.StateChanged{State: r.State()})
	for _, rep := range vt.Health.AllWithFailures() {
		do(rollout.Reported{Health: &rep.Health, Sealed: rep.Sealed})
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for r.IsLeader() {
		s := r.State()
		if e, ok := online.scan(s); ok { // first, so that a new rollout starts with online robots
			do(e)
		}
		if s != seen {
			seen = s
			do(rollout.StateChanged{State: s})
			if len(s.Polls()) > 0 {
				async.Signal(polls)
			}
			if _, needed := s.NeedsWitnesses(); needed {
				async.Signal(needsWitnesses)
			}
		}
		if at := c.Deadline(); !at.IsZero() {
			timer.Reset(max(time.Until(at), time.Millisecond))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Changed():
		case rep := <-vt.reports:
			do(rep)
		case all := <-witnessed:
			do(rollout.Witnessed{Witnesses: all})
		case err := <-results:
			inFlight--
			if err != nil && ctx.Err() == nil {
				vt.Log.Debug("proposal failed", "err", err)
			}
		case <-timer.C:
			do(rollout.Tick{})
		}
	}
	return nil
}

// Leader returns the current leader, if it is known. It uses Raft if this node runs a replica, and
// the members' gossip flags otherwise.
func (vt *Voter) Leader(v *verified.View, members map[member.Index]gossip.Member) (member.Index, bool) {
	if r := vt.Replica(); r != nil {
		l, ok := r.Leader()
		return l.Member, ok
	}
	for _, seat := range v.Electorate.Voters {
		if g, ok := members[seat.Member]; ok && g.State == gossip.Alive && g.Meta.Flags&gossip.FlagLeader != 0 {
			return seat.Member, true
		}
	}
	return 0, false
}

// Leads returns the replica's Raft term, and reports whether it is the leader in that term. The
// result comes from the replica, not from gossip. The replica of an earlier generation, which is still
// stopping, does not count, because terms restart with each generation.
func (vt *Voter) Leads() (term uint64, leads bool) {
	r := vt.Replica()
	if r == nil || *vt.genesis.Load() != vt.Cluster.View().GenesisRef {
		return 0, false
	}
	term = r.Term()
	return term, r.IsLeader() && r.Term() == term // the term may have changed between the calls
}

// presenceInterval is the shortest time between two scans for offline robots.
const presenceInterval = time.Second

// A presence finds the offline robots as one voter sees them.
type presence struct {
	*Config
	since     time.Time // the start of the observation
	scannedAt time.Time
}

// scan returns the robots that are offline. It reports false if no scan is due.
func (p *presence) scan(s *rollout.State) (e rollout.Presence, ok bool) {
	if s.Level < feature.BypassOffline || time.Since(p.scannedAt) < presenceInterval || len(s.OpenRollouts()) == 0 {
		return e, false
	}
	p.scannedAt = time.Now()
	return rollout.Presence{Offline: p.offline(s.Offline)}, true
}

// offline returns the robots that are revoked or have announced a shutdown, and those that are not alive in
// gossip and whose reports have stopped. Either sign alone is common on a lossy link. This node may have
// just started, so it gives the robots time to report, except for those that are known to be offline.
func (p *presence) offline(known member.Set) (out member.Set) {
	members, timeout := p.Cluster.Members(), p.Cluster.Timing.OfflineAfter()
	for _, m := range p.Cluster.View().Roster.Members {
		g, heard := members[m.Index]
		leaving, at := p.Health.LastHeard(m.Index)
		unreachable := !heard || g.State != gossip.Alive
		silent := time.Since(at) >= timeout && (time.Since(p.since) >= timeout || known.Has(int(m.Index)))
		if m.Role == member.Robot && (m.Revoked || leaving || unreachable && silent) {
			out = out.With(int(m.Index))
		}
	}
	return out
}

// isUnlogged reports whether a robot of the open batch has to wait for its permission until the log
// shows its request. The voters can then give the place of any other robot away, without the risk
// that both robots install the release.
func (ab *arbiter) isUnlogged(v *verified.View, a *order.Armed) bool {
	if v.Order == nil || v.Order.Level < feature.LoggedArming {
		return false
	}
	r, replica := v.Order.Rollout, ab.Voter.Replica()
	if r == nil || r.Release.Digest != a.Release || r.Status != order.Running || !r.Open.Has(int(a.Robot)) {
		return false
	}
	return replica == nil || !replica.State().AwaitsSwitch(r.ID, a)
}

// awaitLogged waits until isUnlogged is false, for at most half of a request's timeout.
func (ab *arbiter) awaitLogged(ctx context.Context, a *order.Armed) {
	ctx, cancel := context.WithTimeout(ctx, ab.Cluster.Timing.Call/2)
	defer cancel()
	recheck := time.NewTicker(ab.Cluster.Timing.Heartbeat / 30) // for a new order, replica or snapshot
	defer recheck.Stop()
	for applied := ab.Voter.applied.Next(); ab.isUnlogged(ab.Cluster.View(), a); applied = ab.Voter.applied.Next() {
		select {
		case <-ctx.Done():
			return
		case <-applied:
		case <-recheck.C:
		}
	}
}

const (
	// SampleProtocol sends a voter's rollout.Question to a robot, which responds with a signed
	// rollout.Sample.
	SampleProtocol   = "/starling/sample/1"
	MaxQuestionBytes = 128
	// maxConcurrentPolls limits the concurrent sample requests. Each may need a handshake on a
	// shared radio.
	maxConcurrentPolls = 8
)

type SampleRequest struct {
	Format   uint             `cbor:"0,keyasint"`
	Question rollout.Question `cbor:"1,keyasint"`
}

// poll runs on the leader. It collects the samples that metric comparisons need, and appends them
// to the log.
func (vt *Voter) poll(ctx context.Context, r *consensus.Replica, due <-chan struct{}) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-due:
			if again != nil { // do not retry unresponsive robots on every decision
				continue
			}
		case <-again:
		}
		again = nil
		for _, p := range r.State().Polls() {
			vt.pollOnce(ctx, r, p)
		}
		if len(r.State().Polls()) > 0 {
			again = time.After(async.Jitter(2 * vt.Cluster.Timing.Retry))
		}
	}
}

// pollOnce requests a sample from each robot of p, and proposes the valid samples.
func (vt *Voter) pollOnce(ctx context.Context, r *consensus.Replica, p rollout.Poll) {
	robots := p.Robots.All()
	samples := make([][]byte, len(robots))
	var g errgroup.Group
	g.SetLimit(maxConcurrentPolls)
	for i, robot := range robots {
		g.Go(func() (err error) {
			if samples[i], err = vt.requestSample(ctx, member.Index(robot), p.Question); err != nil {
				vt.Log.Debug("a robot did not send its metrics", "member", robot, "err", err)
			}
			return nil
		})
	}
	_ = g.Wait() // always nil
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindSample, Time: vt.Cluster.View().Now().Unix()}
	for i, sealed := range samples {
		if sealed == nil {
			continue
		}
		if err := r.State().CheckSample(member.Index(robots[i]), sealed); err != nil {
			vt.Log.Warn("rejected a robot's metrics", "member", robots[i], "err", err)
			continue
		}
		d.Observe = append(d.Observe, sealed)
	}
	if len(d.Observe) == 0 {
		return
	}
	if err := r.Propose(ctx, d); err != nil && ctx.Err() == nil {
		vt.Log.Debug("proposal failed", "err", err)
	}
}

// requestSample requests a robot's sample. It fails at once if gossip reports the robot as offline,
// because waiting for the timeout would delay the other requests.
func (vt *Voter) requestSample(ctx context.Context, robot member.Index, q rollout.Question) ([]byte, error) {
	v, request := vt.Cluster.View(), canonical.Encode(SampleRequest{rollout.SampleFormat, q})
	if robot == v.Self {
		return vt.RPC.Dispatch(ctx, vt.Cluster.Key(), SampleProtocol, request)
	}
	if !vt.Cluster.MayBeOnlineAt(robot) {
		return nil, fmt.Errorf("%s is unreachable", v.NameOf(robot))
	}
	return vt.RPC.Call(ctx, v.KeyOf(robot), SampleProtocol, request, envelope.MaxBytes(envelope.Sample))
}
