// Package voter runs a node's Raft replica and everything that only a voter does. It checks and
// signs orders, accepts proposals, replaces dead voters, raises the feature level, and permits
// robots to switch releases. Proposer is the client side of proposals, and works on every node.
//
// A seat is a voter's entry in the electorate: its member index, key and Raft server ID.
package voter

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/join"
)

const (
	raftProtocol   = "/starling/raft/1"
	signProtocol   = "/starling/sign/1"
	accuseProtocol = "/starling/accuse/1"
	// ArmProtocol carries a robot's request for permission to switch.
	ArmProtocol = "/starling/arm/1"
	// QueueProtocol is like ArmProtocol, for a switch that needs a place or the voter lock. The response
	// starts with one more byte: Queued, LockHeld or 0.
	QueueProtocol = "/starling/arm/2"
	// Queued means that no place is free, and that the voter will call WakeProtocol when one is.
	Queued = 1
	// LockHeld means that another voter is switching. Older voters send 0 instead, and older robots
	// treat it like 0.
	LockHeld = 2
	// WakeProtocol notifies a queued robot that it should repeat its request. The request is the byte
	// wakeFormat, and the response is empty.
	WakeProtocol = "/starling/wake/1"
	wakeFormat   = 1
)

// maxSignedBatch limits the size of a signProtocol request.
const maxSignedBatch = consensus.MaxSignedBytes

// appliedDepth bounds the log entries that wait for keepAppliedStarts. Further ones are dropped,
// and the voter then requests their documents from other members.
const appliedDepth = 16

// Documents fetches the documents that a voter needs to check a decision. documents.Fetcher
// implements it.
type Documents interface {
	Want(join.DocumentKind, manifest.Digest) bool
	Get(context.Context, join.DocumentKind, manifest.Digest) ([]byte, error)
	Request(ctx context.Context, from envelope.Key, k join.DocumentKind, d manifest.Digest) ([]byte, error)
	StoreRolloutDocuments(v *verified.View, release, plan []byte) error
}

// Config holds the dependencies of a Voter.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Absences  *discovery.Absences
	Archive   *reports.Archive
	Documents Documents
	Syncer    *metadata.Syncer
	Plans     *plans.Tracker
	Health    *reports.Table
	History   *history.Log
	// Selections returns the partial rollouts with which robots may catch up.
	Selections func() rollout.Selections
	Log        *slog.Logger
}

// A Voter is a node's voter role. Every node has one. It runs a replica only while the node is in
// the electorate or is invited to join it.
type Voter struct {
	Config
	Audit    *auditlog.Recorder     // set before the node is ready
	Serving  atomic.Pointer[string] // the Raft server ID of the replica, or nil
	Liveness *electorate.Liveness
	Renewal  Renewal

	arbiter     *arbiter
	accusations *accusations
	replica     atomic.Pointer[consensus.Replica]
	genesis     atomic.Pointer[manifest.Digest] // of the replica; stored before it
	streams     atomic.Pointer[raftStreams]
	reports     chan rollout.Reported // for the leader's controller; robots resend dropped reports
	seatChanged *async.Broadcast      // Serving or seating has changed
	applied     async.Broadcast       // the replica has applied a decision
	wasUpToDate atomic.Bool           // the voter knows which order is the newest
	seating     seating
	carryWait   carryWait
	endorsing   chan struct{} // full while the voter considers a change of voters
	handOver    handOver
	wakeLeader  chan struct{} // capacity 1; makes maintainVoters decide again

	// The fields below are used only by Run.
	swept      uint64          // the generation that RemoveOldLogs last processed
	sweptFor   manifest.Digest // the genesis digest of that generation
	attendance electorate.Attendance
	damaged    int // consecutive failures of the replica on its directory
}

// New returns a Voter without a replica.
func New(cfg Config) *Voter {
	vt := &Voter{
		Config: cfg, Liveness: electorate.NewLiveness(cfg.Cluster.Timing.VoterDead / electorate.ProbesPerTimeout),
		accusations: &accusations{Cluster: cfg.Cluster, History: cfg.History, Log: cfg.Log},
		reports:     make(chan rollout.Reported, 256), seatChanged: async.NewBroadcast(), endorsing: make(chan struct{}, 1),
		handOver: newHandOver(cfg.Cluster.Timing), wakeLeader: make(chan struct{}, 1),
	}
	vt.arbiter = newArbiter(vt)
	return vt
}

// Protocols lists the protocols that the Voter serves.
func (vt *Voter) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: raftProtocol, VotersOnly: true, Stream: vt.handleRaftStream},
		{Name: signProtocol, VotersOnly: true, Idempotent: true, MaxRequest: maxSignedBatch, Handler: vt.handleSignature},
		witnessProtocol.Serve(witnesses{vt}.handle),
		seatProtocol.Serve(vt.handleSeat),
		{Name: accuseProtocol, MaxRequest: maxAccuseBytes, Handler: vt.accusations.handleAccusation},
		{Name: ArmProtocol, MaxRequest: MaxArmBytes, Handler: vt.arbiter.handleArm},
		{Name: QueueProtocol, MaxRequest: MaxArmBytes, Handler: vt.arbiter.handleQueue},
		ProposeProtocol.Serve(vt.handleProposal),
		ProposeProtocol.Fallback.Serve(vt.handleOlderProposal),
		renewProtocol.Serve(vt.handleRenewal),
	}
}

// Replica returns the running replica, or nil.
func (vt *Voter) Replica() *consensus.Replica { return vt.replica.Load() }

// IsLeader reports whether this node is the Raft leader.
func (vt *Voter) IsLeader() bool {
	r := vt.Replica()
	return r != nil && r.IsLeader()
}

// Recheck makes the replica check again whether it can sign. Call it when a document has arrived.
func (vt *Voter) Recheck() {
	if r := vt.Replica(); r != nil {
		r.Recheck()
	}
}

// Observe passes a new health report to the arbiter and to the leader's controller.
func (vt *Voter) Observe(h *member.Health, sealed []byte) {
	vt.arbiter.voterLock.observe(h)
	vt.arbiter.catchups.observe(h)
	select {
	case vt.reports <- rollout.Reported{Health: h, Sealed: sealed}:
	default: // only a leader reads the channel
		select {
		case <-vt.reports:
		default:
		}
	}
}

// HasSeat reports whether m may use the voters' protocols. That requires m to be a voter in the
// newest certified electorate, or in the state that this replica has applied. A replaced sole voter
// also counts until Raft has removed it, because it may have the longer log and must then win an election.
// So does a member that a sole voter is adding. The replica applies the same rule to its connections.
func (vt *Voter) HasSeat(v *verified.View, m *member.Member) bool {
	if v.Electorate != nil && v.Electorate.Seat(m.Key) >= 0 {
		return true
	}
	r := vt.Replica()
	if r == nil {
		return false
	}
	e := &r.State().Electorate
	return e.Seat(m.Key) >= 0 || len(e.Voters) == 1 && slices.ContainsFunc(r.Unseated(), func(s order.Voter) bool { return s.Key == m.Key })
}

// Run runs a replica whenever this node is a voter or is invited to become one.
func (vt *Voter) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		next, v := vt.seatChanged.Next(), vt.Cluster.View()
		first := vt.entersGeneration(v)
		vt.RemoveOldLogs(v)
		server, _ := vt.serverID(v)
		if server == "" {
			select {
			case <-ctx.Done():
			case <-v.Superseded:
			case <-next:
			}
			continue
		}
		began := time.Now()
		err := vt.runReplica(ctx, v, server, first)
		if err == nil || ctx.Err() != nil || vt.recordReplicaFailure(v, server, err, time.Since(began)) {
			continue
		}
		async.Sleep(ctx, async.Jitter(vt.Cluster.Timing.Retry))
	}
	return nil
}

// runReplica runs a replica under the given Raft server ID. It returns when the node stops being a
// voter, the node's invitation expires, or the generation ends. For first, see consensus.Config.FirstStart.
func (vt *Voter) runReplica(ctx context.Context, v *verified.View, server string, first bool) error {
	dir := vt.LogDir(v)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// The replica syncs its files, but a power cut could still remove the new directories above them.
	for _, parent := range []string{filepath.Dir(dir), filepath.Dir(filepath.Dir(dir))} {
		if err := durable.SyncDir(parent); err != nil {
			return err
		}
	}
	newKey, err := vt.Cluster.Dir.RecordReplicaStart()
	if err != nil {
		return err
	}
	streams, applied := newRaftStreams(vt.RPC.Control), make(chan []byte, appliedDepth)
	r, err := consensus.New(consensus.Config{
		Dir: dir, Key: vt.Cluster.PrivateKey, Self: v.Self, Server: server,
		Genesis: v.Genesis, GenesisDigest: v.GenesisRef, TrustRoot: v.Root, Known: KnownOrders(v), FirstStart: first || newKey,
		Streams: streams, Checker: vt.check, Push: vt.pushSignature, Heartbeat: vt.Cluster.Timing.Heartbeat, Log: vt.Log,
		Applied: func(index uint64, decision []byte) {
			vt.applied.Wake()
			vt.Audit.RecordApplied(v.Generation(), index, decision)
			select {
			case applied <- decision:
			default:
			}
		},
	})
	if err != nil {
		return err
	}
	vt.streams.Store(streams)
	vt.genesis.Store(&v.GenesisRef)
	vt.replica.Store(r)
	vt.Liveness.Reset()
	vt.Serving.Store(&server)
	vt.seatChanged.Wake()
	vt.Log.Info("starting a voter's replica", "generation", v.Generation(), "server", server, "votes", v.IsVoter())
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.Run(ctx) })
	g.Go(func() error { return vt.exchangeOrders(ctx, r) })
	g.Go(func() error { return vt.keepAppliedStarts(ctx, r, applied) })
	g.Go(func() error { return vt.lead(ctx, r) })
	g.Go(func() error { return vt.arbiter.wakeWaiters(ctx) })
	g.Go(func() error { return vt.watchVoters(ctx, r) })
	g.Go(func() error { return vt.recallUnseated(ctx, r) })
	g.Go(func() error { return vt.maintainVoters(ctx, r) })
	g.Go(func() error {
		defer cancel()
		return vt.watchSeat(ctx, v, server)
	})
	err = g.Wait()
	vt.Serving.Store(nil)
	vt.replica.Store(nil)
	vt.streams.Store(nil)
	return errors.Join(err, r.Close())
}

// KnownOrders returns the certified changes of voters in v, followed by the newest certified order.
func KnownOrders(v *verified.View) []order.Proven {
	out := append([]order.Proven(nil), v.Chain...)
	if v.Proven.Certificate != nil {
		out = append(out, v.Proven)
	}
	return out
}

// exchangeOrders copies certified orders in both directions between the replica and the
// verified.Keeper, which stores this node's documents. The Keeper gets the orders that the replica
// has certified. The replica gets the orders that the Keeper has received from other members.
func (vt *Voter) exchangeOrders(ctx context.Context, r *consensus.Replica) error {
	for {
		if p := r.Certified(); p.Certificate != nil && vt.Cluster.View().Pointer().Before(p.Order.Pointer()) {
			lacks := order.ChangesAfter(r.Chain(), vt.Cluster.View().Electorate.Version)
			reply := &join.MetaReply{Chain: verified.EncodeProofs(lacks...), Order: verified.EncodeProofs(p)}
			if err := vt.Cluster.Keeper.Offer(ctx, reply); err != nil && ctx.Err() == nil {
				vt.Log.Error("cannot store the certified swarm state", "err", err)
			}
		}
		v := vt.Cluster.View()
		if v.Proven.Certificate != nil && r.Certified().Order.Pointer().Before(v.Pointer()) {
			lacks := order.ChangesAfter(v.Chain, r.Certified().Order.Electorate.Version)
			for _, p := range append(slices.Clip(lacks), v.Proven) { // voter changes first: the replica may not know the newest order's signers
				if err := r.AddCertified(p); err != nil {
					vt.Log.Debug("certified swarm state not accepted", "err", err)
				}
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.NewCertificate():
			async.Signal(vt.wakeLeader)
		case <-v.Superseded:
			r.Recheck()
		}
	}
}

// pushSignature sends a signature of this voter to another voter.
func (vt *Voter) pushSignature(ctx context.Context, to order.Voter, s consensus.SignedStatement) error {
	_, err := vt.RPC.Call(ctx, to.Key, signProtocol, s.Encode(), 16)
	return err
}

// handleSignature passes another voter's signature to the replica.
func (vt *Voter) handleSignature(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	s, err := consensus.DecodeSigned(request)
	if err != nil {
		return nil, err
	}
	r := vt.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	err = r.AddSignature(peer, s)
	vt.accusations.collect(r)
	return nil, err
}

// Ping checks that the replica responds. It returns nil if no replica is running.
func (vt *Voter) Ping(ctx context.Context) error {
	if r := vt.Replica(); r != nil {
		return r.Ping(ctx)
	}
	return nil
}

// keepAppliedStarts watches the applied Raft log entries. If an entry starts a rollout, it stores
// the release and the plan that the entry contains. A follower needs the release to sign the order,
// and would otherwise have to request it from another member.
func (vt *Voter) keepAppliedStarts(ctx context.Context, r *consensus.Replica, applied <-chan []byte) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case entry := <-applied:
			d, err := rollout.DecodeDecision(entry)
			if err == nil && d.Start != nil {
				err = vt.Documents.StoreRolloutDocuments(vt.Cluster.View(), d.Start.Release, d.Start.Plan)
				r.Recheck()
			}
			if err != nil {
				vt.Log.Debug("documents of a log entry not stored", "err", err)
			}
		}
	}
}

// electionHeartbeats is how many heartbeats a voter waits for a leader after it starts.
const electionHeartbeats = 10

// awaitUpToDate waits briefly until this voter, which may have just started, knows the newest
// order. It reports whether the voter knows that order.
//
// If all voters shut down together, their Raft logs may hold decisions that are not certified yet.
// These decisions take effect under the first new leader. If a voter permitted a robot to switch
// before then, too many robots could be out of service at once. After electionHeartbeats heartbeat
// intervals without a leader, the voter uses the order that it has, so that robots do not wait for
// offline voters.
func (vt *Voter) awaitUpToDate(ctx context.Context) bool {
	if vt.wasUpToDate.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, vt.Cluster.Timing.Call/2)
	defer cancel()
	if async.Poll(ctx, vt.Cluster.Timing.Heartbeat/4, vt.upToDate) != nil {
		return vt.upToDate()
	}
	vt.wasUpToDate.Store(true)
	return true
}

func (vt *Voter) upToDate() bool {
	if time.Since(vt.Cluster.Started) >= electionHeartbeats*vt.Cluster.Timing.Heartbeat {
		return true
	}
	r, v := vt.Replica(), vt.Cluster.View()
	return r != nil && r.Current() && v.Order != nil && r.State().OrderIndex <= v.Order.Index
}
