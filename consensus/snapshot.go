package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	// SnapshotFormat is the newest format of snapshots this build reads and writes.
	SnapshotFormat = 1
	// MaxChain bounds the voter changes in a snapshot, and in one generation below
	// rollout.IntermittentLevel; see ChainLimit.
	MaxChain = 128
	// MaxSnapshotBytes bounds a snapshot. A typical snapshot is below 64 KiB.
	MaxSnapshotBytes = rollout.MaxStateBytes + (MaxChain+1)*(order.MaxBytes+order.MaxCertificateBytes) + 1<<10

	maxProofBytes = MaxSnapshotBytes - rollout.MaxStateBytes
	snapshotsKept = 2
	// maxLongChain replaces MaxChain from rollout.IntermittentLevel on. It lasts 15 years at six
	// changes a day, and keeps the chain smaller than audit.MaxBytes, because audits contain it.
	maxLongChain = 1 << 15
	// proofLinks is the number of voter changes in a proof from rollout.IntermittentLevel on.
	proofLinks = 8
)

// ChainLimit returns how often the voters can change in one generation at a feature level. At the
// limit Propose rejects further changes, and a new genesis is needed.
func ChainLimit(level uint) int {
	if level >= feature.LongVoterChain {
		return maxLongChain
	}
	return MaxChain
}

// A certifiedOrder is an order with its certificate, encoded.
type certifiedOrder struct {
	_           struct{} `cbor:",toarray"`
	Order       []byte
	Certificate []byte
}

// proof is the certificate chain that leads to the newest certified order. It is also the content
// of the file "certified". From rollout.IntermittentLevel on it has only the last voter changes,
// and a replica gets the earlier ones from its node, through Config.Known and AddCertified.
type proof struct {
	Format uint             `cbor:"0,keyasint"`
	Chain  []certifiedOrder `cbor:"1,keyasint"`
	// Newest is nil if only the genesis is known. It may also be nil if Chain ends with the newest
	// order.
	Newest *certifiedOrder `cbor:"2,keyasint"`
}

// A snapshot is a certified state together with its proof.
type snapshot struct {
	Format uint   `cbor:"0,keyasint"`
	Proof  proof  `cbor:"1,keyasint"`
	State  []byte `cbor:"2,keyasint"`
}

func newProof(chain []order.Proven, newest order.Proven) proof {
	p := proof{Format: SnapshotFormat}
	if newest.Order.Level >= feature.LongVoterChain {
		chain = chain[max(0, len(chain)-proofLinks):]
	}
	for _, c := range chain {
		p.Chain = append(p.Chain, certifiedOrder{Order: c.Order.Encode(), Certificate: c.Certificate.Encode()})
	}
	if newest.Certificate != nil {
		p.Newest = &certifiedOrder{Order: newest.Order.Encode(), Certificate: newest.Certificate.Encode()}
	}
	return p
}

// open verifies every certificate of the proof, and returns a new ledger that ends with the proof.
// The ledger given as known supplies the genesis and the voter changes before the proof's first.
func (p *proof) open(known *order.Ledger) (*order.Ledger, error) {
	if p.Format != SnapshotFormat || len(p.Chain) > MaxChain {
		return nil, fmt.Errorf("proof: %w: %d voter changes", canonical.ErrTooLarge, len(p.Chain))
	}
	l, err := known.WithChain(nil)
	if err != nil {
		return nil, err
	}
	links := p.Chain
	if p.Newest != nil {
		links = append(links[:len(links):len(links)], *p.Newest)
	}
	for i, k := range links {
		o, err := order.Decode(k.Order)
		if err != nil {
			return nil, err
		}
		c, err := order.DecodeCertificate(k.Certificate)
		if err != nil {
			return nil, err
		}
		if chain := known.Chain(); i == 0 && len(p.Chain) > 0 {
			if l, err = known.WithChain(chain[:len(chain)-len(order.ChangesAfter(chain, o.Electorate.Version-1))]); err != nil {
				return nil, err
			}
		}
		if err := l.Accept(order.Proven{Order: o, Certificate: c}); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// openSnapshot verifies a snapshot against the known voter changes, and returns its state and
// ledger. Errors wrap ErrForged.
func openSnapshot(data []byte, known func() *order.Ledger) (*rollout.State, *order.Ledger, error) {
	forged := func(err error) (*rollout.State, *order.Ledger, error) {
		return nil, nil, fmt.Errorf("%w: %w", ErrForged, err)
	}
	var s snapshot
	if err := canonical.DecodeFormat(data, MaxSnapshotBytes, "snapshot", SnapshotFormat, &s); err != nil {
		return forged(err)
	}
	l, err := s.Proof.open(known())
	if err != nil {
		return forged(err)
	}
	cert := l.Newest().Certificate
	if cert == nil {
		return forged(errors.New("the certificate is missing"))
	}
	state, err := rollout.DecodeState(s.State)
	if err != nil {
		return forged(err)
	}
	if state.Index != state.OrderIndex || state.Statement() != cert.Statement {
		return forged(fmt.Errorf("the state at index %d differs from the certified state at index %d", state.Index, cert.Statement.Index))
	}
	return state, l, nil
}

// partialSuffix ends the name of a snapshot's directory while Raft writes the snapshot.
const partialSuffix = ".tmp"

// store is a file snapshot store that accepts only verified snapshots. Raft's own store would keep
// a snapshot that Restore rejects, and then fail on it at the next start.
type store struct {
	raft.SnapshotStore
	dir   string // Raft keeps a subdirectory here for each snapshot
	known func() *order.Ledger
	fits  func(raft.Configuration, *order.Ledger) error
}

func openStore(dir string, log hclog.Logger, known func() *order.Ledger, fits func(raft.Configuration, *order.Ledger) error) (*store, error) {
	snapshots := filepath.Join(dir, "snapshots")
	if err := durable.MkdirAll(snapshots, 0o755); err != nil {
		return nil, fmt.Errorf("%w: open snapshots: %v", ErrDamaged, err)
	}
	if err := sweepSnapshots(snapshots); err != nil {
		log.Warn("cannot remove incomplete snapshots", "err", err)
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, log)
	if err != nil {
		return nil, fmt.Errorf("%w: open snapshots: %v", ErrDamaged, err)
	}
	return &store{SnapshotStore: files, dir: snapshots, known: known, fits: fits}, nil
}

// sweepSnapshots removes partial snapshots left by a power failure. Raft ignores them but never
// deletes them.
func sweepSnapshots(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() && strings.HasSuffix(e.Name(), partialSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// Create implements raft.SnapshotStore.
func (s *store) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if ci > index {
		return nil, fmt.Errorf("%w: the snapshot at index %d has a configuration from index %d", ErrForged, index, ci)
	}
	sink, err := s.SnapshotStore.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, err
	}
	// Raft syncs the snapshot's files, but not their names. A power cut after the compaction of the log
	// could then leave an empty snapshot.
	if err := durable.SyncDir(filepath.Join(s.dir, sink.ID()+partialSuffix)); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &checkedSink{SnapshotSink: sink, store: s, index: index, configuration: c}, nil
}

// checkedSink verifies a snapshot before committing it.
type checkedSink struct {
	raft.SnapshotSink
	store         *store
	index         uint64
	configuration raft.Configuration
	data          bytes.Buffer
	closed        bool // Raft closes the sink again after Persist
}

// Write implements io.Writer.
func (k *checkedSink) Write(p []byte) (int, error) {
	if k.data.Len()+len(p) > MaxSnapshotBytes {
		return 0, fmt.Errorf("%w: more than %d bytes", ErrForged, MaxSnapshotBytes)
	}
	k.data.Write(p)
	return k.SnapshotSink.Write(p)
}

// Close commits the snapshot if it is valid, and discards it otherwise.
func (k *checkedSink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	state, l, err := openSnapshot(k.data.Bytes(), k.store.known)
	if err == nil && state.Index != k.index {
		err = fmt.Errorf("%w: the state is at index %d, expected %d", ErrForged, state.Index, k.index)
	}
	if err == nil {
		err = k.store.fits(k.configuration, l)
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	return k.SnapshotSink.Close()
}

// encodedSnapshot is a snapshot that is ready to be written.
type encodedSnapshot []byte

// Persist implements raft.FSMSnapshot.
func (f encodedSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := io.Copy(sink, bytes.NewReader(f)); err != nil {
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (f encodedSnapshot) Release() {}

// compact compacts the log. It snapshots only certified states, because a snapshot without a
// certificate could be forged by the leader. If the current state is not certified, the leader
// proposes a checkpoint and blocks other proposals for up to two heartbeats.
func (r *Replica) compact(ctx context.Context, e *engine) error {
	var tried time.Time
	for range r.beats(ctx, r.wakeCompact) {
		switch {
		case r.State().Index < r.lastSnapshot.Load()+r.cfg.SnapshotEvery:
			continue
		case r.atCertified():
			r.snapshot(ctx, e)
		case r.IsLeader() && time.Since(tried) > 10*r.cfg.Heartbeat:
			tried = time.Now()
			r.checkpoint(ctx, e)
		}
	}
	return nil
}

// atCertified reports whether the current state is certified and can be snapshotted.
func (r *Replica) atCertified() bool {
	c := r.Certified().Certificate
	return c != nil && c.Statement.Index == r.State().Index
}

func (r *Replica) snapshot(ctx context.Context, e *engine) {
	index := r.State().Index
	err := e.await(ctx, e.raft.Snapshot())
	switch {
	case err == nil:
		metas, err := e.store.List()
		if err == nil && len(metas) > 0 {
			r.lastSnapshot.Store(metas[0].Index)
		}
		r.log.Info("raft log compacted", "index", r.lastSnapshot.Load())
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
	case ctx.Err() == nil: // a new decision arrived, or a voter change is in progress
		r.log.Debug("cannot compact the raft log; retrying", "index", index, "err", err)
	}
}

// now returns the timestamp for a proposal: the local time or the time of the certified order,
// whichever is later. It ignores State.Time, which an earlier leader may have set wrongly.
func (r *Replica) now() int64 { return max(time.Now().Unix(), r.Certified().Order.Time) }

// checkpoint proposes a checkpoint entry, which gives the voters an order to certify at the current
// log index. Once that order is certified, checkpoint takes a snapshot. It blocks other proposals
// meanwhile, and gives up after two heartbeats.
func (r *Replica) checkpoint(ctx context.Context, e *engine) {
	quiet := make(chan struct{})
	r.mu.Lock()
	r.paused = quiet
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		r.paused = nil
		r.mu.Unlock()
		close(quiet)
	}()
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.Heartbeat)
	defer cancel()
	d := &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindCheckpoint, Time: r.now()}
	if err := r.propose(ctx, e, d); err != nil {
		r.log.Debug("cannot create a checkpoint; retrying later", "err", err)
		return
	}
	for !r.atCertified() {
		select {
		case <-r.wakeCompact:
		case <-ctx.Done():
			return
		}
	}
	r.snapshot(ctx, e)
}
