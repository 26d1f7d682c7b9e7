package component

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// stoppingQueryTimeout limits the driver's check whether the program is being stopped.
const stoppingQueryTimeout = 5 * time.Second

// externalChanges returns the channel of starts and stops made outside Starling, or nil if the
// driver cannot detect them.
func (r *Runner) externalChanges() <-chan install.Turn {
	if d, ok := r.cfg.Installer.(install.Attended); ok {
		return d.Turns()
	}
	return nil
}

// onExternalChange handles a start or stop of the program by a user or the system.
func (r *Runner) onExternalChange(t install.Turn) update.Event {
	r.stopProbes()
	if !t.On {
		r.log.Info("the program was stopped outside Starling; it stays stopped until it is started", "reason", t.Reason)
		r.note("payload-stopped", r.cfg.Name+" is "+t.Reason)
		return update.PayloadStopped{Reason: t.Reason}
	}
	if err := statedir.Remove(r.stopMarkerPath()); err != nil {
		r.log.Warn("cannot remove the marker of a manual stop", "err", err)
	}
	r.log.Info("the program was started outside Starling", "slot", t.Slot)
	r.note("payload-started", r.cfg.Name+" was started manually")
	r.failure.Store(nil)
	return update.PayloadStarted{Slot: t.Slot}
}

// onExit handles an unexpected exit of the program.
func (r *Runner) onExit(x install.Exit) update.Event {
	r.log.Warn("payload exited", "slot", x.Slot, "reason", x.Words(), "log", x.Log)
	r.exit.Store(&x)
	if time.Since(time.Unix(0, r.startedAt.Load())) > stableRunTime {
		r.fails.Store(0)
	}
	r.fails.Add(1)
	if !r.busy || r.u.Record().Slots[x.Slot].Release.Digest == r.program.release { // not the program being replaced
		r.program.exited(time.Now(), x)
	}
	r.node.History.RecordExit(r.cfg.Name, x)
	e := update.PayloadExited{Slot: x.Slot, Reason: x.Text(), Again: x.Again}
	if r.env.Config != nil {
		e.Excused = r.env.Config.Testing(r.cfg.Name) // a hold may delay the rollback of bad values for hours
		r.env.Config.OnExit(r.cfg.Name, x)
	}
	return e
}

// onProbe converts a probe result into an event. A program that is being stopped may close its port
// long before it exits, which makes its probes fail. Before a failure can end a trial or reset the
// healthy time, onProbe therefore checks whether the program is being stopped. If it is, the
// failure is ignored.
func (r *Runner) onProbe(ctx context.Context, p update.Probe) update.Event {
	d, ok := r.cfg.Installer.(install.Attended)
	if s := r.Status(); p.OK || !ok || (s.Phase != member.Trial && s.Healthy == 0) {
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, stoppingQueryTimeout)
	defer cancel()
	if d.Stopping(ctx) {
		return update.Tick{}
	}
	return p
}

// Drivers, probes and hooks quote the output of programs, which may contain secrets. The Runner removes
// them on arrival, because reasons are later truncated, stored, signed and sent to other members.

// redactEvent returns e without secrets in its cause. For exits, see redactExit.
func (r *Runner) redactEvent(e update.Event) update.Event {
	secrets := r.env.Secrets
	switch e := e.(type) {
	case update.FetchFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.StageFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.ActivateFailed:
		e.Err = secrets.String(e.Err)
		return e
	case update.CommitFailed:
		e.Err = secrets.String(e.Err)
		return e
	}
	return e
}

func (r *Runner) redactExit(x install.Exit) install.Exit {
	for _, text := range []*string{&x.Reason, &x.Why, &x.Said, &x.Left} {
		*text = r.env.Secrets.String(*text)
	}
	return x
}
