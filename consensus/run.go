package consensus

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
)

// engine holds the resources that exist only during Run.
type engine struct {
	raft  *raft.Raft
	guard *guard
	layer *streamLayer
	store *store
	disk  *disk
	tasks *tasks

	transfers transfers
}

// tasks tracks short-lived goroutines, such as waits for Raft futures and handshakes.
type tasks struct {
	mu   sync.Mutex
	open bool // guarded by mu
	wg   sync.WaitGroup
}

// spawn runs f in a goroutine, and reports false if shutdown has begun.
func (t *tasks) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.open {
		return false
	}
	t.wg.Go(f)
	return true
}

// end rejects new tasks and waits up to limit for the running ones.
func (t *tasks) end(limit time.Duration) {
	t.mu.Lock()
	t.open = false
	t.mu.Unlock()
	done := make(chan struct{})
	go func() {
		t.wg.Wait()
		close(done)
	}()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}

// Run takes part in consensus until ctx ends, then returns nil. It may be called only once.
//
// It ends early with ErrDamaged, ErrLost, ErrDiverged, or an error from Streams.Accept. It also ends
// if Raft is stuck in a transfer of leadership; open the replica again.
// order.ErrFork means that two orders were certified for one index: suspend updates and alert an
// operator. rollout.ErrTooNew means that the swarm has a higher feature level: update this robot.
func (r *Replica) Run(parent context.Context) error {
	ctx, stop := context.WithCancelCause(parent)
	defer stop(nil)
	r.mu.Lock()
	if r.closed || r.stop != nil {
		r.mu.Unlock()
		return ErrStopped
	}
	r.stop = stop
	r.mu.Unlock()
	defer close(r.ran)

	g, ctx := errgroup.WithContext(ctx)
	e, notices, err := r.start(ctx)
	if err != nil {
		return errors.Join(err, r.cfg.Streams.Close())
	}
	r.engine.Store(e)
	r.log.Info("voter running", "member", r.cfg.Self, "server", r.cfg.Server, "index", r.State().Index)
	g.Go(func() error { return e.guard.watch(ctx) })
	g.Go(func() error { return e.layer.accept(func(f func()) { e.tasks.spawn(f) }) })
	g.Go(func() error { return r.watchElections(ctx, notices) })
	g.Go(func() error { return r.sendCommitNotices(ctx, e) })
	g.Go(func() error { return r.sign(ctx) })
	g.Go(func() error { return r.saveCertified(ctx, e) })
	g.Go(func() error { return r.deliver(ctx, e) })
	g.Go(func() error { return r.compact(ctx, e) })
	g.Go(func() error { return r.reconfigure(ctx, e) })
	g.Go(func() error { return r.checkLogTail(ctx, e) })
	g.Go(func() error { // shutdown: unblocks the goroutines above
		<-ctx.Done()
		r.engine.Store(nil)
		err := e.layer.Close()
		// Raft does not resolve accepted futures when it shuts down. With its connections closed,
		// it resolves them all within the leader lease, so wait for that first.
		e.tasks.end(2 * r.cfg.Heartbeat)
		return errors.Join(err, e.raft.Shutdown().Error())
	})
	err = g.Wait()
	e.tasks.wg.Wait()
	err = errors.Join(err, e.disk.Close())
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) && !errors.Is(err, cause) {
		err = errors.Join(cause, err)
	}
	return err
}

// fail ends Run with err.
func (r *Replica) fail(err error) {
	r.mu.Lock()
	stop := r.stop
	r.mu.Unlock()
	r.log.Error("the voter's replica stopped", "err", err)
	if stop != nil {
		stop(err)
	}
}

// beats yields at each heartbeat and at each signal of wake, until ctx ends.
func (r *Replica) beats(ctx context.Context, wake <-chan struct{}) func(yield func() bool) {
	return func(yield func() bool) {
		ticker := time.NewTicker(r.cfg.Heartbeat)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-wake:
			case <-ticker.C:
			}
			if !yield() {
				return
			}
		}
	}
}

// watchElections logs elections and signals Changed.
func (r *Replica) watchElections(ctx context.Context, notices <-chan raft.Observation) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case o := <-notices:
			switch d := o.Data.(type) {
			case raft.RaftState:
				r.log.Info("raft state", "state", d.String(), "term", r.Term())
			case raft.LeaderObservation:
				r.log.Info("leader", "server", string(d.LeaderID), "term", r.Term())
			}
			async.Signal(r.changed)
		}
	}
}

// saveCertified writes new certificates to disk and then publishes them.
func (r *Replica) saveCertified(ctx context.Context, e *engine) error {
	for range r.beats(ctx, r.wakeSave) { // at a heartbeat, a full disk may have space again
		r.mu.Lock()
		newest, chain := r.tally.ledger.Newest(), slices.Clip(r.tally.ledger.Chain())
		r.mu.Unlock()
		if newest.Order.Pointer() == r.Certified().Order.Pointer() {
			continue
		}
		p := newProof(chain, newest)
		if err := durable.WriteVital(filepath.Join(r.cfg.Dir, proofFile), canonical.Encode(&p), 0o600); err != nil {
			r.log.Warn("cannot save the certificate; retrying", "index", newest.Order.Index, "err", err)
			continue
		}
		voters := r.Certified().Order.Electorate.Version
		r.proven.Store(&provenance{newest: newest, chain: chain})
		if newest.Order.Electorate.Version != voters { // a removed voter may be about to shut down
			async.Signal(r.wakeReconfigure)
		}
		r.log.Info("order certified", "index", newest.Order.Index, "order", newest.Order.Digest().Short())
		e.layer.prune()
		async.Signal(r.fresh)
		async.Signal(r.wakeCompact)
	}
	return nil
}

// await waits for a Raft future or for ctx. The waiting goroutine does not leak, because Raft
// resolves each future within an election timeout or at shutdown.
func (e *engine) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	if !e.tasks.spawn(func() { done <- f.Error() }) {
		return ErrStopped
	}
	select {
	case err := <-done:
		if errors.Is(err, raft.ErrRaftShutdown) {
			return ErrStopped
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
