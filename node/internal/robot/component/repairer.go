package component

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/update"
)

// The refusals of a repair, in addition to those of a restart.
const (
	ErrFrozen     Refusal = "updates are frozen"
	ErrOwnProcess Refusal = "the node cannot replace the files that it runs from"
)

// A Repairer restores the modified files of the committed release on request. It downloads an intact copy
// while the program runs. It then restarts the program as a remote command does, and rewrites the slot
// between the stop and the start. The other slot keeps the rollback target.
type Repairer struct {
	r         *Runner
	requested chan struct{} // capacity 1
	running   atomic.Bool
	failure   atomic.Pointer[error] // the result of the last repair
	job       atomic.Pointer[repairJob]
}

// A repairJob waits for the next start of the program.
type repairJob struct {
	slot   update.Slot
	intact *store.Image
	done   chan error // capacity 1
}

// Repairer returns the component's Repairer.
func (r *Runner) Repairer() *Repairer { return r.repairer }

// Check returns a Refusal if a repair cannot start now.
func (p *Repairer) Check() error {
	switch v := p.r.node.Swarm.View(); {
	case p.r.IsSelf():
		return ErrOwnProcess
	case v != nil && v.Frozen():
		return ErrFrozen
	}
	return p.r.checkRemote(control.Restart)
}

// Start starts a repair, unless one is running.
func (p *Repairer) Start() {
	if !p.running.Swap(true) {
		async.Signal(p.requested)
	}
}

// Running reports whether a repair is in progress.
func (p *Repairer) Running() bool { return p.running.Load() }

// Failure returns why the last repair has failed, or nil.
func (p *Repairer) Failure() error {
	if err := p.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (p *Repairer) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.requested:
		}
		err := p.repair(ctx)
		if err != nil && ctx.Err() == nil {
			p.r.log.Warn("cannot repair the program's files", "err", err)
		}
		p.r.CheckImage(ctx)
		p.failure.Store(&err)
		p.running.Store(false)
	}
}

func (p *Repairer) repair(ctx context.Context) error {
	r, rec := p.r, p.r.current.Load().record
	content := rec.Slots[rec.Committed]
	limited, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	m, err := r.node.Documents.Manifest(limited, content.Manifest)
	if err != nil {
		return err
	}
	if err := r.env.Cache.CheckSpace(m); err != nil {
		return err
	}
	return r.env.Cache.WithTemporary(m, func(intact *store.Image) error {
		r.images.CopyFrom(rec.Committed, intact)
		r.images.CopyFrom(rec.Committed.Other(), intact)
		r.env.Cache.CopyTo(intact)
		if !intact.Complete() {
			fetch := func(ctx context.Context) error { return r.fetchFromPeers(ctx, intact, func(int) {}) }
			if err := r.underConditions(limited, content.Release.Digest, fetch); err != nil {
				return fmt.Errorf("download the intact files: %w", err)
			}
		}
		return p.restart(ctx, &repairJob{rec.Committed, intact, make(chan error, 1)})
	})
}

// restart restarts the program, which carries out the job.
func (p *Repairer) restart(ctx context.Context, job *repairJob) error {
	if err := p.Check(); err != nil { // again, because the download can take minutes
		return err
	}
	p.job.Store(job)
	err := p.r.Control(ctx, control.Restart, cause.Cause{})
	if unused := p.job.Swap(nil) != nil; unused {
		return cmp.Or(err, errors.New("the program was not restarted from the modified files"))
	}
	return <-job.done
}

// beforeStart carries out the pending job, if it concerns the slot that is about to start.
func (p *Repairer) beforeStart(ctx context.Context, slot update.Slot, c update.SlotRecord) {
	job := p.job.Load()
	if job == nil || job.slot != slot || job.intact.Digest() != c.Manifest || !p.job.CompareAndSwap(job, nil) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	err := p.r.cfg.Installer.Stop(ctx)
	if err == nil {
		_, err = p.r.restore(ctx, slot, c, job.intact)
	}
	job.done <- err
}
