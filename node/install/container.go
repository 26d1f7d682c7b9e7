package install

import (
	"cmp"
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a container, which podman or Docker runs from the image in the slot. The pid
// file then names the container's init process, which is monitored like a program.

// Capabilities returns the capabilities of A/B slots, plus those of the installed container engines.
func (d *DirSlot) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	c.Limits, c.RestoreData, c.NoProgram = d.service.Enabled, true, d.cfg.Contents != ProgramsOnly
	c.Container, c.Compose = d.containers.Available()
	return c
}

// containerSpec converts l to the specification that the container runtime needs.
func (d *DirSlot) containerSpec(l *launch) container.Spec {
	env := d.variables(l)
	if l.image == nil { // the compose tool runs on the host, and the fleet's values must not configure it
		tool := *l
		tool.config.Values = nil
		env = d.environ(&tool)
	}
	return container.Spec{
		Slot: l.Slot, Dir: l.dir, Argv: l.argv, Env: env, Account: l.as, Limits: l.settings.Limits, Devices: devicesOf(l.settings),
		LogBytes: cmp.Or(l.settings.Limits.LogBytes, d.cfg.LogBytes), StopSignal: l.settings.StopSignal, Defaults: unbufferedOutput, Config: l.config,
		SocketDir: d.socketMount(),
	}
}

// slotSpec is like containerSpec, but describes the release in slot s without preparing to start
// it.
func (d *DirSlot) slotSpec(s update.Slot) (container.Spec, error) {
	// The version is not recorded for a slot on trial, but a compose file may require it to be set.
	l, err := d.resolve(Payload{Slot: s, Release: manifest.Ref{Version: "unknown"}})
	if err != nil {
		return container.Spec{}, err
	}
	return d.containerSpec(l), nil
}

func (d *DirSlot) startContainer(ctx context.Context, l *launch) (*process, error) {
	pid, err := d.containers.Start(ctx, l.engine, l.image, d.containerSpec(l))
	if err != nil {
		return nil, err
	}
	p := d.containerProcess(pid, l.Slot)
	d.recordPid(p)
	return p, nil
}

// containerProcess returns the init process of a slot's container. It may have exited already.
func (d *DirSlot) containerProcess(pid int, s update.Slot) *process {
	started, _ := proc.Lookup(pid)
	p := newProcess(pid, started, s, nil)
	p.container = d.containers.ContainerName(s)
	return p
}

// runningContainer returns the init process of a slot's container, or nil if it is not running.
func (d *DirSlot) runningContainer(ctx context.Context, s update.Slot) *process {
	if pid := d.containers.PID(ctx, s); pid > 0 {
		if p := d.containerProcess(pid, s); p.Alive() {
			return p
		}
	}
	return nil
}

// findContainer adopts a running container that the pid file does not name. If both slots have a
// running container, it chooses the container of the current slot.
func (d *DirSlot) findContainer(ctx context.Context, current update.Slot) *process {
	for _, s := range []update.Slot{current, current.Other()} {
		if p := d.runningContainer(ctx, s); p != nil {
			d.recordPid(p)
			return p
		}
	}
	return nil
}

// CheckEngine returns the name of the container engine that the component uses or would use, and an
// error if that engine does not respond. If compose is set, a compose tool must be installed too.
// The name is empty if no engine is installed.
func (d *DirSlot) CheckEngine(ctx context.Context, compose bool) (name string, err error) {
	return d.containers.Check(ctx, compose)
}

// CheckEngine is like DirSlot.CheckEngine for a component whose driver is not open. dir holds the
// component's slots, and engine is DirSlotConfig.Engine.
func CheckEngine(ctx context.Context, dir, engine string) (name string, err error) {
	return (&container.Runtime{Dir: dir, Engine: engine}).Check(ctx, false)
}
