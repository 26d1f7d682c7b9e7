// Package consensus implements a voter's replica of the swarm's decisions.
//
// Decisions are replicated among the voters with hashicorp/raft. Raft trusts its leader, so it is
// used only to order decisions, never to authorize them. rollout.State validates each decision.
// When a decision changes the order, each voter consults its Checker, records the statement on
// disk, signs it and sends the signature to the other voters. A quorum of signatures forms an
// order.Certificate, and robots act only on certified orders. A compromised leader can therefore
// only cause delay.
//
// Raft traffic is also untrusted. Only certified voters may connect, entries that would crash Raft
// are rejected, and a snapshot is accepted only with a certificate that chains to the genesis.
//
//	r, err := consensus.New(consensus.Config{Dir: dir, Key: key, Genesis: g, …})
//	go r.Run(ctx)
//	for range r.NewCertificate() {
//		gossip(r.Certified())
//	}
package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Replica is one voter. Its methods are safe for concurrent use. Returned values are shared and
// must not be modified.
type Replica struct {
	cfg        Config
	log        *slog.Logger
	self       order.Voter
	lock       *flock.Flock
	signingLog *signingLog // owned by Run

	yielded time.Time // last leadership transfer for clock skew; owned by reconfigure

	state        atomic.Pointer[rollout.State]
	proven       atomic.Pointer[provenance]
	engine       atomic.Pointer[engine] // nil unless Run is running
	lastSnapshot atomic.Uint64          // index of the last snapshot
	// restored is the index of the snapshot that the state was restored from.
	restored atomic.Uint64

	// Wake-up channels of capacity 1. Signals coalesce, and the channels are never closed.
	changed, fresh, wakeReconfigure                          chan struct{}
	wakeSign, wakeSave, wakeDeliver, wakeCompact, wakeNotice chan struct{}
	ran                                                      chan struct{} // closed when Run has ended, or by Close if it never ran

	mu              sync.Mutex // guards what follows; never held over I/O, channels or callbacks
	tally           *tally
	lackCertificate map[envelope.Key]uint64 // newest certified index of each lagging voter
	refusedForTime  uint64                  // highest index that this voter rejected for clock skew
	// objections holds the index that each voter rejected for clock skew.
	objections map[envelope.Key]uint64
	prepared   map[string]time.Time    // server IDs reserved by PrepareVoter, with their expiry
	paused     chan struct{}           // if not nil, proposals wait until it is closed
	stop       context.CancelCauseFunc // ends Run; nil before Run starts
	closed     bool
}

// provenance holds the certified orders that are saved on disk and may therefore be published.
type provenance struct {
	newest order.Proven
	chain  []order.Proven
}

// New validates cfg, locks the directory and loads the saved certificates. It returns an error from
// Validate, or ErrBusy, ErrOther, ErrLost or ErrDamaged.
func New(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Heartbeat = cmp.Or(cfg.Heartbeat, DefaultHeartbeat)
	cfg.SnapshotEvery = cmp.Or(cfg.SnapshotEvery, DefaultSnapshotEvery)
	if cfg.Checker == nil {
		cfg.Checker = func(_, _ *rollout.State) error { return nil }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	r := &Replica{
		cfg: cfg, log: cfg.Log, self: order.Voter{Member: cfg.Self, Key: envelope.KeyOf(cfg.Key), Server: cfg.Server},
		changed: signal(), fresh: signal(), wakeReconfigure: signal(), wakeSign: signal(), wakeSave: signal(), wakeDeliver: signal(), wakeCompact: signal(), wakeNotice: signal(),
		ran: make(chan struct{}), lackCertificate: map[envelope.Key]uint64{}, prepared: map[string]time.Time{}, objections: map[envelope.Key]uint64{},
	}
	start := rollout.NewState(cfg.Genesis, cfg.GenesisDigest, cfg.TrustRoot)
	r.state.Store(start)
	r.tally = newTally(order.NewLedger(cfg.Genesis, cfg.Genesis.Seal()), start)
	if err := r.open(); err != nil {
		return nil, errors.Join(err, r.release())
	}
	return r, nil
}

// knownLedger returns a copy of the ledger, for reading.
func (r *Replica) knownLedger() *order.Ledger {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := *r.tally.ledger
	return &l
}

// open locks the directory and loads the signing log and the certificates.
func (r *Replica) open() error {
	if err := durable.MkdirAll(r.cfg.Dir, 0o700); err != nil {
		return fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	r.lock = flock.New(filepath.Join(r.cfg.Dir, lockFile))
	if ok, err := r.lock.TryLock(); err != nil {
		return fmt.Errorf("%w: lock: %v", ErrDamaged, err)
	} else if !ok {
		return fmt.Errorf("%w: %s", ErrBusy, r.cfg.Dir)
	}
	if err := durable.Sweep(r.cfg.Dir); err != nil {
		r.log.Warn("cannot remove temporary files left by a power cut", "err", err)
	}
	var err error
	if r.signingLog, err = openSigningLog(filepath.Join(r.cfg.Dir, signingLogFile), r.cfg.GenesisDigest); err != nil {
		return err
	}
	// The node has verified Known, and verifying years of voter changes again would take too long.
	older := max(0, len(r.cfg.Known)-2) // the last two may both be the newest change
	if r.tally.ledger, err = r.tally.ledger.WithChain(r.cfg.Known[:older]); err != nil {
		return fmt.Errorf("consensus: a swarm state in Config.Known: %w", err)
	}
	r.loadProof()
	for _, p := range r.cfg.Known[older:] {
		if err := r.tally.learn(p); !nothingNew(err) {
			return fmt.Errorf("consensus: a swarm state in Config.Known: %w", err)
		}
	}
	if !Exists(r.cfg.Dir) {
		return r.lost()
	}
	return nil
}

// loadProof loads the certificate file. An unreadable file is ignored, because other voters can
// resend the certificates.
func (r *Replica) loadProof() {
	data, err := bounded.ReadHead(filepath.Join(r.cfg.Dir, proofFile), int64(maxProofBytes)+1)
	if errors.Is(err, os.ErrNotExist) {
		r.publish()
		return
	}
	var p proof
	if err == nil {
		err = canonical.DecodeFormat(data, maxProofBytes, "certificates", SnapshotFormat, &p)
	}
	var l *order.Ledger
	if err == nil {
		l, err = p.open(r.tally.ledger)
	}
	if err != nil {
		r.log.Warn("cannot read the certificates; starting from the bootstrap state", "err", err)
	} else if r.tally.newest() < l.Newest().Order.Index {
		r.tally.ledger = l
	}
	r.publish()
}

// lost returns ErrLost if this voter should have a Raft log, in which case a missing log means that
// data was lost. A voter should have a log if the current generation has certified at least one
// order and the voter has been in any of that generation's voter sets, except as described at
// Config.FirstStart. The caller must hold mu or have exclusive access.
func (r *Replica) lost() error {
	seat := func(e *order.Electorate) bool { return slices.Contains(e.Voters, r.self) }
	l := r.tally.ledger
	if l.Newest().Certificate == nil {
		return nil
	}
	was := seat(&l.Genesis().Order.Electorate)
	if was && r.cfg.FirstStart {
		return nil
	}
	for _, p := range l.Chain() {
		was = was || seat(&p.Order.Electorate)
	}
	if was {
		return fmt.Errorf("%w: Raft server ID %s, swarm state %s", ErrLost, r.cfg.Server, l.Newest().Order.Pointer())
	}
	return nil
}

// publish makes the ledger's contents visible through Certified and Chain.
func (r *Replica) publish() {
	r.proven.Store(&provenance{newest: r.tally.ledger.Newest(), chain: slices.Clip(r.tally.ledger.Chain())})
}

// Close stops Run, waits for it, and unlocks the directory.
func (r *Replica) Close() error {
	r.mu.Lock()
	first, stop := !r.closed, r.stop
	r.closed = true
	r.mu.Unlock()
	if !first {
		<-r.ran
		return nil
	}
	if stop == nil {
		close(r.ran)
	} else {
		stop(nil)
		<-r.ran
	}
	return r.release()
}

func (r *Replica) release() error {
	var errs []error
	if r.signingLog != nil {
		errs = append(errs, r.signingLog.close())
	}
	if r.lock != nil {
		errs = append(errs, r.lock.Close())
	}
	return errors.Join(errs...)
}

// State returns the state after the last applied decision, certified or not.
func (r *Replica) State() *rollout.State { return r.state.Load() }

// Certified returns the newest certified order. For the genesis order, Certificate is nil.
func (r *Replica) Certified() order.Proven { return r.proven.Load().newest }

// CertifiedState returns the newest state that this replica has applied and that has a certificate,
// or nil. It may be older than Certified, for example after a restart without a quorum.
func (r *Replica) CertifiedState() *rollout.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tally.certified
}

// Chain returns the certified orders that changed the electorate, oldest first.
func (r *Replica) Chain() []order.Proven { return r.proven.Load().chain }

// Changed returns a channel that is signalled when the state, the leader or the Raft configuration
// may have changed.
func (r *Replica) Changed() <-chan struct{} { return r.changed }

// NewCertificate returns a channel that is signalled when Certified has a newer order. The order is
// on disk by then.
func (r *Replica) NewCertificate() <-chan struct{} { return r.fresh }

// Evidence returns the proofs that a voter signed two conflicting statements (equivocation). There
// is at most one proof per voter and index.
func (r *Replica) Evidence() []Evidence {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.tally.evidence)
}

// Signatures returns this voter's signatures on orders that are not certified yet.
func (r *Replica) Signatures() []SignedStatement {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(r.tally.own(r.self.Key), SignedStatement.settled)
}

// IsLeader reports whether this voter believes that it is the leader.
func (r *Replica) IsLeader() bool {
	e := r.engine.Load()
	return e != nil && e.raft.State() == raft.Leader
}

// Term returns Raft's current term, or zero if Run is not running.
func (r *Replica) Term() uint64 {
	if e := r.engine.Load(); e != nil {
		return e.raft.CurrentTerm()
	}
	return 0
}

// Leader returns the current leader, and whether one is known.
func (r *Replica) Leader() (order.Voter, bool) {
	e := r.engine.Load()
	if e == nil {
		return order.Voter{}, false
	}
	_, id := e.raft.LeaderWithID()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, el := range r.tally.electorates() {
		for _, v := range el.Voters {
			if v.Server == string(id) {
				return v, true
			}
		}
	}
	return order.Voter{}, false
}

// Current reports whether this voter has applied an entry of the current Raft term. Such a voter
// has all earlier decisions, including entries that were still uncertified when all voters shut
// down.
func (r *Replica) Current() bool {
	e := r.engine.Load()
	if e == nil {
		return false
	}
	s := e.raft.Stats()
	return s["last_log_term"] == s["term"] && s["applied_index"] == s["last_log_index"]
}

// Ping checks that Raft's main goroutine is responsive, in any Raft state. It returns ctx's error
// if ctx ends first, and nil if the replica is not running.
func (r *Replica) Ping(ctx context.Context) error {
	e := r.engine.Load()
	if e == nil {
		return nil
	}
	_ = e.await(ctx, e.raft.VerifyLeader()) // "not the leader" also proves responsiveness
	return ctx.Err()
}
