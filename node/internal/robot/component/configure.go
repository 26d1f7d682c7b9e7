package component

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/update"
)

// A Configurer gives programs their configuration, and follows their state. Its methods must not wait
// for the Runner.
type Configurer interface {
	// ConfigFor returns the configuration to start a release with, or nil if it is unreadable.
	ConfigFor(component string, release manifest.Digest) *install.RobotConfig
	// OnStarted reports that the driver has received a configuration for the program's current or next
	// run.
	OnStarted(component string, c *install.RobotConfig)
	// OnExit reports an unexpected exit of a program.
	OnExit(component string, x install.Exit)
	// OnChange reports a change of a program's phase, state or update lock.
	OnChange()
	// Testing reports whether a new configuration is on trial with the program. The component must
	// not switch releases meanwhile, because a failure would have two possible causes.
	Testing(component string) bool
}

// configured returns err, the result of passing p to the driver. If the driver has succeeded, it informs
// the Configurer.
func (r *Runner) configured(p install.Payload, err error) error {
	if err == nil && r.env.Config != nil && p.Config != nil {
		r.env.Config.OnStarted(r.cfg.Name, p.Config)
	}
	return err
}

// runHooks runs hooks, and replaces the program's secrets in their errors. Hooks do not get the
// program's values, but they may quote its output.
func (r *Runner) runHooks(ctx context.Context, in install.HookInput) error {
	var secrets []string
	if r.env.Config != nil && r.cfg.Hooks.Dir != "" {
		if c := r.env.Config.ConfigFor(r.cfg.Name, in.Release); c != nil {
			for _, name := range c.Secrets {
				secrets = append(secrets, c.Values[name])
			}
		}
	}
	return r.cfg.Hooks.Run(redact.NewContext(ctx, redact.New(secrets...)), in)
}

// Lock returns the state of the update lock that governs the component.
func (r *Runner) Lock() install.GateState {
	if r.env.Lock != nil {
		return r.env.Lock()
	}
	return r.cfg.Gate.State()
}

// Driver returns the component's driver.
func (r *Runner) Driver() install.Driver { return r.cfg.Installer }

// MayFallBack reports whether a crash would make the robot return to the previous release: during
// a trial, and for a while after the commit.
func (s *Snapshot) MayFallBack() bool { return s.Phase == member.Trial || s.record.LateLeft > 0 }

// CommittedSlot returns the slot that may always run.
func (s Snapshot) CommittedSlot() update.Slot { return s.record.Committed }

// Staged returns the verified slots by their releases. If both hold one release, it names the committed slot.
func (s Snapshot) Staged() map[manifest.Ref]update.Slot {
	all := map[manifest.Ref]update.Slot{}
	for _, slot := range []update.Slot{s.record.Committed.Other(), s.record.Committed} {
		if in := &s.record.Slots[slot]; in.State == update.Whole {
			all[in.Release] = slot
		}
	}
	return all
}

// Failed returns the releases for which HasFailed is true.
func (s Snapshot) Failed() []manifest.Digest {
	return lists.Map(s.record.Failed, func(f update.Failure) manifest.Digest { return f.Release })
}

// RolledBackByHand reports whether the last update ended with a manual rollback.
func (s Snapshot) RolledBackByHand() bool { return s.record.RolledBackByHand() }

// Uptime returns how long the program has been running since its last start. It is 0 unless the program
// is running and passes its probes.
func (r *Runner) Uptime() time.Duration {
	if s := r.current.Load(); s.Program == member.ProgramRunning && r.failure.Load() == nil {
		return max(time.Since(s.history.startedAt), 1)
	}
	return 0
}

// Lasted returns how long the program ran before its latest failure.
func (r *Runner) Lasted() time.Duration {
	h := r.current.Load().history
	if h.exits > 0 {
		return h.lastRun
	}
	if f := r.failure.Load(); f != nil && h.passed && !h.startedAt.IsZero() {
		return max(f.first.Sub(h.startedAt), 0)
	}
	return 0
}

// Verdict returns nil if the program runs and passes its probes, install.ErrNotYet while that is
// unknown, and otherwise the cause of the failure.
func (r *Runner) Verdict() error {
	s := r.current.Load()
	if f := r.failure.Load(); f != nil && !f.passing && s.Stopped == "" {
		for _, probe := range r.probes.Last() {
			if probe.Failure != "" {
				return errors.New(probe.Name + ": " + r.env.Secrets.String(probe.Failure))
			}
		}
		return errors.New(f.cause.Detail)
	}
	switch {
	case s.Program == member.ProgramRunning:
		return nil
	case s.Program.Failing() && time.Since(s.history.exitedAt) >= exitGrace:
		return errors.New(s.ProgramCause)
	}
	return install.ErrNotYet
}
