package component

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// Switching reports whether an update or a rollback is about to replace the program, or is testing it.
func (s *Snapshot) Switching() bool {
	return s.Phase == member.Armed || s.Phase == member.Trial || s.Phase == member.Reverting
}

// Installed reports whether the component has a committed program.
func (s *Snapshot) Installed() bool { return s.record.HasCommitted }

// PrepareRestart runs the hooks that precede a switch, so that they can park the robot or refuse.
// It does not check the update lock.
func (r *Runner) PrepareRestart(ctx context.Context) error {
	if err := r.restartHook(ctx, install.Quiesce); err != nil {
		return err
	}
	return r.restartHook(ctx, install.PreActivate)
}

// EndRestart runs the commit hooks, which end the quiesce of PrepareRestart.
func (r *Runner) EndRestart(ctx context.Context) {
	if err := r.restartHook(ctx, install.Committed); err != nil {
		r.log.Warn("a commit hook failed after a restart", "err", err)
	}
}

// restartHook runs hooks for the committed release. The input names no slot to switch from.
func (r *Runner) restartHook(ctx context.Context, p install.Point) error {
	s := r.current.Load()
	in := r.hookInput(p, s.record.Committed, s.Committed)
	in.From = ""
	return r.runHooks(ctx, in)
}

// Restart restarts the committed program with its current configuration, and returns when the driver
// has started it. A program that was stopped manually stays stopped, and its driver is only prepared
// for the next start. Restart does not check the update lock.
func (r *Runner) Restart(ctx context.Context) error {
	switch s := r.Status(); {
	case !s.Installed():
		return fmt.Errorf("%s has no installed release", r.cfg.Name)
	case s.Phase == member.Armed && r.env.Config != nil && r.env.Config.Testing(r.cfg.Name): // it is about to be refused
	case s.Switching():
		return fmt.Errorf("%s is being updated", r.cfg.Name)
	case s.Program == member.ProgramStopped:
		if _, ok := r.cfg.Installer.(install.Mover); !ok {
			return nil
		}
	}
	if err := r.Dispatch(ctx, update.RestartAsked{}); err != nil {
		return err
	}
	var s *Snapshot
	if err := poll(ctx, func() bool { s = r.current.Load(); return !s.busy }); err != nil {
		return fmt.Errorf("%s has not restarted yet: %w", r.cfg.Name, err)
	}
	if s.startError != "" {
		return errors.New(r.cfg.Name + " did not start: " + s.startError)
	}
	return nil
}
