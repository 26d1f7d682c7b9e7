package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/consensus/order"
)

// raftConfig derives all of Raft's timeouts from the heartbeat interval h.
func (r *Replica) raftConfig() *raft.Config {
	h := r.cfg.Heartbeat
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(r.cfg.Server)
	// The leader steps down after h without a quorum. Raft's default of h/2 is unnecessary, because
	// no reads rely on the lease, and it is too short for a congested radio.
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = h, h, h
	// A follower that misses a commit notice catches up within twice this time. Raft sends a
	// message at this interval even when idle, so h/20 would be half of an idle voter's traffic.
	c.CommitTimeout = h / 10
	c.MaxAppendEntries = 16
	c.TrailingLogs = r.cfg.SnapshotEvery / 4
	// Disable automatic snapshots. compact takes them when the state is certified.
	c.SnapshotThreshold, c.SnapshotInterval = 1<<62, 365*24*time.Hour
	c.ShutdownOnRemove = false // a removed voter waits for its node to close it
	c.NoLegacyTelemetry = true
	c.Logger = newBridge(r.log)
	return c
}

// start opens the log, reconciles the signing log with it, and starts Raft.
func (r *Replica) start(ctx context.Context) (_ *engine, _ chan raft.Observation, err error) {
	conf := r.raftConfig()
	e := &engine{tasks: &tasks{open: true}}
	if e.disk, err = openDisk(r.cfg.Dir, r.log, r.fail); err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.disk.Close())
		}
	}()
	e.disk.applied, e.disk.restored = func() uint64 { return r.State().Index }, r.restored.Load
	if e.store, err = openStore(r.cfg.Dir, conf.Logger, r.knownLedger, fitsLedger); err != nil {
		return nil, nil, err
	}
	timeout := rpcTimeout(r.cfg.Heartbeat)
	e.layer = newStreamLayer(ctx, r, timeout)
	has, err := raft.HasExistingState(e.disk, e.disk, e.store)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	if err = r.reconcile(e, has); err != nil {
		return nil, nil, err
	}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		// Pool one stream each for heartbeats, entries and commit notices. A new one costs a round
		// trip.
		Stream: e.layer, MaxPool: 3, MaxRPCsInFlight: 1, Timeout: timeout, Logger: conf.Logger,
	})
	t.TimeoutScale = 4 << 10 // a snapshot gets one timeout per 4 KiB
	e.guard = newGuard(t, r.Term, r.fits, e.tasks.spawn)
	if err = r.startRaft(conf, e, has); err != nil {
		return nil, nil, errors.Join(err, t.Close())
	}
	e.disk.running.Store(true)
	notices := make(chan raft.Observation, 64) // Raft drops observations if this is full
	e.raft.RegisterObserver(raft.NewObserver(notices, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation, raft.PeerObservation:
			return true
		}
		return false
	}))
	return e, notices, nil
}

// startRaft starts Raft. It recovers from Raft's panic on a log that does not match the snapshots.
func (r *Replica) startRaft(conf *raft.Config, e *engine, has bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: start raft: %v", ErrDamaged, p)
		}
	}()
	if founders := r.cfg.Genesis.Order.Electorate; !has && slices.Contains(founders.Voters, r.self) {
		if err := raft.BootstrapCluster(conf, e.disk, e.disk, e.store, e.guard, configuration(founders)); err != nil {
			return fmt.Errorf("%w: bootstrap: %v", ErrDamaged, err)
		}
	}
	if e.raft, err = raft.NewRaft(conf, (*machine)(r), e.disk, e.disk, e.store, e.guard); err != nil {
		return fmt.Errorf("%w: start raft: %w", ErrDamaged, err)
	}
	return nil
}

// reconcile compares the stored Raft state with the certificates at startup, and loads the index of
// the last snapshot. It returns ErrLost if this voter's Raft log has been lost. If the signing log
// is damaged, reconcile forbids new signatures for all indexes that may have been signed before.
// The argument has is true if Raft has existing state.
func (r *Replica) reconcile(e *engine, has bool) error {
	r.mu.Lock()
	lost, newest := r.lost(), r.tally.newest()
	r.mu.Unlock()
	if !has && lost != nil {
		return lost
	}
	last := e.disk.end()
	metas, err := e.store.List()
	if err != nil {
		return fmt.Errorf("%w: list snapshots: %v", ErrDamaged, err)
	}
	if len(metas) > 0 {
		r.lastSnapshot.Store(metas[0].Index)
		last = max(last, metas[0].Index)
	}
	if r.signingLog.damaged && has {
		r.log.Error("the record of this voter's signatures is damaged; it will not sign existing log entries again", "index", last)
	}
	return r.signingLog.raiseFloor(max(last, newest))
}

// configuration converts an electorate to a Raft configuration.
func configuration(e order.Electorate) raft.Configuration {
	var c raft.Configuration
	for _, v := range e.Voters {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(v.Server), Address: address(v)})
	}
	return c
}

// fitsLedger returns an error unless c is a well-formed Raft configuration that is consistent with
// a voter set in l. c must either match that voter set or be an intermediate step of a voter change
// to or from it.
func fitsLedger(c raft.Configuration, l *order.Ledger) error {
	if err := wellFormed(c); err != nil {
		return err
	}
	if isTransitional(c, &l.Genesis().Order.Electorate) {
		return nil
	}
	for _, p := range slices.Backward(l.Chain()) {
		if isTransitional(c, &p.Order.Electorate) {
			return nil
		}
	}
	return fmt.Errorf("%w: the Raft configuration (%d servers) matches no voter list that a quorum has signed", errGuard, len(c.Servers))
}

// fits is like fitsLedger, but also accepts electorates that are not certified yet.
func (r *Replica) fits(c raft.Configuration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := fitsLedger(c, r.tally.ledger)
	if err != nil && wellFormed(c) == nil && slices.ContainsFunc(r.tally.electorates(), func(e *order.Electorate) bool { return isTransitional(c, e) }) {
		return nil
	}
	return err
}

// maxLostTail is the number of heartbeat intervals for which Raft's cached last index may be beyond
// the end of the stored log. Normally this state is brief, because Raft replaces truncated entries
// immediately.
const maxLostTail = 3

// checkLogTail ends Run if Raft's cached last index refers to log entries that are missing. Entries
// go missing if Raft truncated them and then failed to store their replacements, or if a snapshot
// replaced them. In that state Raft rejects every new entry until Raft is restarted.
func (r *Replica) checkLogTail(ctx context.Context, e *engine) error {
	n := 0
	for range r.beats(ctx, nil) {
		believed, held := e.raft.LastIndex(), max(e.disk.end(), r.restored.Load(), r.lastSnapshot.Load())
		if believed <= held {
			n = 0
			continue
		}
		if n++; n > maxLostTail {
			return fmt.Errorf("%w: the log ends at %d, but Raft still refers to entry %d, which was replaced", ErrDiverged, held, believed)
		}
	}
	return nil
}

// end returns the last index after waiting for any write in progress.
func (d *disk) end() uint64 {
	d.writing.Lock()
	defer d.writing.Unlock()
	last, _ := d.LastIndex()
	return last
}
