package robotconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/update"
)

// A driver switches between two versions of the configuration. The embedded driver moves the links.
type driver struct {
	*install.Data
	sv    *Service
	turns chan install.Turn // unbuffered
}

var (
	_ install.Attended = (*driver)(nil)
	_ install.Watching = (*driver)(nil)
)

// A deferral is an error that defers a switch. Its text is short, because reports truncate it.
type deferral string

func (d deferral) Error() string { return string(d) }
func (d deferral) Unwrap() error { return install.ErrLater }

func (d *driver) Capabilities() install.Capabilities {
	return install.Capabilities{Atomic: true, AB: true, Revert: true, FleetConfig: true, SpaceFactor: 1}
}

// Find reports the current slot as running unless a program lacks its values.
func (d *driver) Find(ctx context.Context) (install.Found, error) {
	f, err := d.Data.Find(ctx)
	f.Running = f.Linked && d.sv.current() != nil && len(d.sv.affected(d.sv.current())) == 0
	return f, err
}

// Install resolves the robot's values, so that a document that it cannot use fails before the switch.
// It defers values that cannot reach a program on this robot.
func (d *driver) Install(ctx context.Context, p install.Payload) error {
	v, err := d.sv.reload(p.Slot, true)
	if err != nil || p.Rollback {
		return err
	}
	for _, r := range d.sv.Programs.Components() {
		if err := install.CheckValues(ctx, r.Driver(), v.of(r.Name()).plain); err != nil {
			return err
		}
	}
	return nil
}

// Activate switches to a slot and restarts the programs whose values change. Like a program's own
// update, it needs their update locks and hooks to agree. A rollback waits only for a hold.
func (d *driver) Activate(ctx context.Context, p install.Payload, back bool) error {
	v, err := d.version(ctx, p)
	if err != nil {
		return err
	}
	affected := d.sv.affected(v)
	if g := lockOf(affected); !g.Open && (!back || g.Mode == install.GateHold) {
		return deferral(g.Reason)
	}
	for i := 0; !back && i < len(affected); i++ {
		if err := affected[i].PrepareRestart(ctx); err != nil {
			return deferral(err.Error())
		}
		defer affected[i].EndRestart(ctx)
		if g := lockOf(affected); !g.Open { // hooks may take minutes
			return deferral(g.Reason)
		}
		if err := d.sv.Programs.Config.Load().ConfirmWindow(); err != nil {
			return err
		}
	}
	before := map[string]start{}
	for _, r := range d.sv.Programs.Components() {
		d.sv.started.update(r.Name(), func(s *start) {
			before[r.Name()] = *s
			*s = start{Values: s.Values, Cleared: back && (!s.Changed || r.Uptime() > 0 && r.Lasted() == 0)}
			if slices.Contains(affected, r) {
				s.Changed, s.Release, s.Before = true, r.Status().Running.Digest, r.Uptime()
			}
		})
	}
	err = d.Switch(p.Slot)
	if err == nil {
		return d.apply(ctx, p, v, affected, back)
	}
	if linked, _ := d.sv.linked("current"); back || linked == p.Slot {
		return err
	}
	for name, was := range before { // nothing has changed, so the switch can wait for another turn
		d.sv.started.update(name, func(s *start) { *s = was })
	}
	return deferral(err.Error())
}

// Move rolls back while a program is stopped. The other programs restart as usual.
func (d *driver) Move(ctx context.Context, p install.Payload) error { return d.Activate(ctx, p, true) }

// Start completes a switch that a restart of the node has interrupted.
func (d *driver) Start(ctx context.Context, p install.Payload) error {
	v, err := d.version(ctx, p)
	if err != nil {
		return err
	}
	affected := d.sv.affected(v)
	running := slices.DeleteFunc(slices.Clone(affected), func(r *component.Runner) bool { return r.Status().Program == member.ProgramStopped })
	if g := lockOf(running); !g.Open {
		return deferral(g.Reason)
	}
	return d.apply(ctx, p, v, affected, true)
}

// version returns the values in p's slot. It first waits for the programs' first start, which may give
// them these values anyway.
func (d *driver) version(ctx context.Context, p install.Payload) (*version, error) {
	for _, r := range d.sv.Programs.Components() {
		select {
		case <-r.Started():
		case <-ctx.Done():
			return nil, deferral("interrupted before the switch")
		}
	}
	if p.Release == update.Packaged {
		if err := d.sv.emptySlot(p.Slot); err != nil {
			return nil, err
		}
	}
	if v := d.sv.slots[p.Slot].Load(); v != nil {
		return v, nil
	}
	return d.sv.reload(p.Slot, false) // succeeds once the component has repaired the image
}

// apply makes the values in p's slot current, and restarts the affected programs. If lenient is set,
// a program that does not start is left to its own component and to the probes.
func (d *driver) apply(ctx context.Context, p install.Payload, v *version, affected []*component.Runner, lenient bool) error {
	sv := d.sv
	sv.active.Store(uint32(p.Slot))
	var restarts sync.WaitGroup // concurrent, because a lock may close while another program restarts
	programs := sv.restartable()
	errs := make([]error, len(programs))
	for i, r := range programs {
		if !slices.Contains(affected, r) { // its effective values stay the same
			sv.started.update(r.Name(), func(s *start) { s.Values = sv.valuesOf(r, v).digest })
			continue
		}
		sv.node.History.RecordEvent(r.Name(), "reconfigured", fmt.Sprintf("%s is restarted because its settings have changed", r.Name()))
		restarts.Go(func() { errs[i] = r.Restart(ctx) })
	}
	restarts.Wait()
	err := errors.Join(errs...)
	if ctx.Err() != nil {
		return deferral("interrupted during the switch")
	}
	if err != nil && lenient {
		sv.Log.Warn("a program did not restart with its settings", "err", err)
		return nil
	}
	return err
}

// Watches returns one probe for each program, which follows that program's own probes.
func (d *driver) Watches() (all []install.Watch) {
	for _, r := range d.sv.Programs.Components() {
		all = append(all, install.Watch{Name: r.Name(), Prober: programProbe{d.sv, r}, FailAfter: 1})
	}
	return all
}

type programProbe struct {
	sv      *Service
	program *component.Runner
}

func (p programProbe) Probe(context.Context) error {
	if !p.sv.watched(p.program) {
		return nil
	}
	err := p.program.Verdict()
	if err == nil && !p.sv.isCurrent(p.program) {
		return install.ErrNotYet
	}
	return err
}

// Alarm passes on a failure at once. The trial could otherwise commit before its next check.
func (p programProbe) Alarm() <-chan struct{} { return p.program.ProbeFailed() }

// Exited reports the exits of the programs that the last switch restarted.
func (d *driver) Exited() <-chan install.Exit { return d.sv.exited }

// Turns reports manual stops and starts of those programs. A trial pauses during a stop.
func (d *driver) Turns() <-chan install.Turn { return d.turns }

func (d *driver) Stopping(context.Context) bool { return d.stopReason() != "" }

func (d *driver) Allow(context.Context) error { return nil }

func (d *driver) stopReason() string {
	for _, r := range d.sv.Programs.Components() {
		if s := r.Status(); s.Program == member.ProgramStopped && d.sv.watched(r) {
			return legacy.ReportText(s.StopCause)
		}
	}
	return ""
}

// progress returns a value that changes with the phase of any update on the robot.
func (d *driver) progress(own *component.Runner) (all string) {
	for _, r := range append(slices.Clip(d.sv.Programs.Components()), own) {
		s := r.Status()
		all += fmt.Sprintln(s.Phase, s.Release.Digest, s.Committed.Digest, s.HasFailed(s.Release.Digest))
	}
	return all
}

// Run passes the changes of the programs to the configuration's component, and the reverse.
func (d *driver) Run(ctx context.Context) error {
	sv := d.sv
	own := sv.Programs.Config.Load()
	for stopped, progress := "", ""; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-sv.changed:
		}
		if now := d.stopReason(); now != stopped {
			select {
			case d.turns <- install.Turn{On: now == "", Slot: sv.activeSlot(), Reason: now}:
			case <-ctx.Done():
			}
			stopped = now
		}
		if now := d.progress(own); now != progress { // the targets of the programs and the settings depend on each other
			for _, r := range sv.Programs.All() {
				r.Reconcile()
			}
			progress = now
		}
		if s := own.Status(); !s.Switching() && lockOf(sv.affected(sv.current())).Open && sv.unmasked.Swap(false) {
			if own.Dispatch(ctx, update.RestartAsked{}) != nil { // Start restarts the programs that lack their values
				return nil // ctx has ended
			}
		}
		if own.Ping(ctx) != nil { // the component reads its update lock again
			return nil // ctx has ended
		}
	}
}
