package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Activate stops the payload, flips the link and starts what it points to.
func (d *DirSlot) Activate(ctx context.Context, p Payload, back bool) error {
	if d.Stopping(ctx) {
		return refuse(d.byHand(), ErrStopped)
	}
	p = d.known(p)
	if _, _, err := d.command(p); err != nil {
		return err // before anything is stopped
	}
	if err := d.mayKeepData(ctx, p, back); err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.keepData(ctx, p, back); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	return d.Start(ctx, p)
}

// Start stops what still runs and starts the payload from the slot's own path, so
// that a later flip of the link does not pull it from under the process.
func (d *DirSlot) Start(ctx context.Context, p Payload) error {
	if d.Stopping(ctx) {
		return refuse(d.byHand(), ErrStopped)
	}
	p = d.known(p)
	dir, argv, err := d.command(p)
	if err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.takeData(p.Slot); err != nil {
		return fmt.Errorf("give %s its data: %w", nameOf(argv), err)
	}
	if composeIn(dir) != "" {
		if err := d.nameImages(ctx, dir); err != nil {
			return fmt.Errorf("start the compose file from slot %s: %w", p.Slot, err)
		}
	}
	var proc *process
	switch i := containerIn(dir); {
	case i != nil:
		proc, err = d.startContainer(ctx, dir, i, argv, p)
	case d.cfg.Launcher.services():
		proc, err = d.startService(ctx, dir, argv, p)
	default:
		proc, err = d.spawn(dir, argv, p)
	}
	if err != nil && (containerIn(dir) != nil || errors.Is(err, ErrUnable)) {
		return err
	}
	if err != nil {
		return fmt.Errorf("start %s from slot %s: %w", nameOf(argv), p.Slot, err)
	}
	d.took(proc)
	d.log.Info("payload started", "pid", proc.pid, "slot", p.Slot, "release", p.Release.Version)
	return nil
}

// nameOf is what people call a command: a container need not have one.
func nameOf(argv []string) string {
	if len(argv) == 0 {
		return "the container"
	}
	return argv[0]
}

// command resolves the slot and the command in it. For a container it is what that is given to run, if
// anything.
func (d *DirSlot) command(p Payload) (dir string, argv []string, err error) {
	argv = slices.Clone(p.Run)
	if len(d.cfg.Run) > 0 {
		argv = slices.Clone(d.cfg.Run)
	}
	if dir, err = filepath.EvalSymlinks(d.SlotDir(p.Slot)); err != nil {
		return "", nil, fmt.Errorf("slot %s: %w", p.Slot, err)
	}
	if containerIn(dir) != nil {
		_, err := d.engine()
		return dir, argv, err
	}
	if composeIn(dir) != "" {
		argv, err = d.composeCommand(dir)
		return dir, argv, err
	}
	if len(argv) == 0 || argv[0] == "" {
		return "", nil, fmt.Errorf("%w: give the release's variant a run, or the component in the configuration", ErrNoCommand)
	}
	if !filepath.IsAbs(argv[0]) {
		if !filepath.IsLocal(argv[0]) {
			return "", nil, fmt.Errorf("command %q leads out of its slot", argv[0])
		}
		inSlot := filepath.Join(dir, argv[0])
		if _, err := os.Stat(inSlot); err == nil || strings.Contains(argv[0], "/") {
			argv[0] = inSlot
		}
	}
	if argv[0], err = exec.LookPath(argv[0]); err != nil {
		return "", nil, fmt.Errorf("slot %s: %w", p.Slot, err)
	}
	return dir, argv, nil
}

// Stop ends the payload and everything that it has started: SIGTERM, then SIGKILL after
// the grace. It ends payloads of this component that were not adopted, too.
func (d *DirSlot) Stop(ctx context.Context) error {
	d.mu.Lock()
	p := d.proc
	d.proc = nil
	d.mu.Unlock()
	if p == nil {
		p, _ = d.readPid() // unreadable names nobody; Find has said so
	}
	if p != nil {
		p.drop()
	}
	if err := d.endAll(ctx, p); err != nil {
		d.mu.Lock()
		d.proc = p
		d.mu.Unlock()
		return fmt.Errorf("stop the payload: %w", err)
	}
	if err := d.removePid(); err != nil { // it names a process that has ended, and so nobody
		d.log.Debug("pid file not removed", "err", err)
	}
	return nil
}

// endAll ends what an engine or systemd runs for this component, and then all processes that are left.
func (d *DirSlot) endAll(ctx context.Context, p *process) error {
	if p != nil && p.container != "" || d.contained() {
		if err := d.stopContainer(ctx); err != nil {
			return err
		}
	}
	if err := d.stopComposed(ctx); err != nil {
		return err
	}
	if d.cfg.Launcher.services() {
		if err := d.stopService(ctx); err != nil {
			return err
		}
	}
	if err := d.end(ctx, p, d.cfg.Grace, d.all); err != nil {
		return err
	}
	return d.stopComposed(ctx) // what compose was still starting
}
