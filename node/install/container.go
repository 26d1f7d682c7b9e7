package install

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a container: then podman or docker runs it, from an image that lies in the slot as
// any other does. Its first process stands in the pid file, and its end is waited for like a program's.

// Capabilities are those of two directories and a link, and containers where an engine is here.
func (d *DirSlot) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	c.Limits = d.cfg.Launcher.services()
	all := d.engineChoice(manifest.ContainerDriver).available()
	c.Container = len(all) > 0
	c.Compose = slices.ContainsFunc(all, func(e *engine) bool {
		return hasComposeTool(context.Background(), e) // bounded by engineTimeout
	})
	return c
}

// contained reports whether either slot holds a container: else no engine is asked anything.
func (d *DirSlot) contained() bool {
	return containerIn(d.SlotDir(update.A)) != nil || containerIn(d.SlotDir(update.B)) != nil
}

// hostedName is how systemd, or the engine, calls the payload: "starling-nav-3fa9c1".
func (d *DirSlot) hostedName() string { return "starling-" + placeName(d.component, d.dir) }

// containerName is that of a slot's container: "starling-nav-3fa9c1-a".
func (d *DirSlot) containerName(s update.Slot) string { return d.hostedName() + "-" + s.String() }

// isEngines reports whether an engine runs the release in a folder.
func isEngines(dir string) bool { return containerIn(dir) != nil || composeIn(dir) != "" }

// containerArgs is the command that starts the payload: as people run containers on robots, with the
// network of the machine, and the folders that every payload has.
// Variables are its input, for anybody may read a command; engines take only those of one line that way.
func (d *DirSlot) containerArgs(l *launch) (args []string, input string) {
	args = []string{"run", "--detach", "--pull=never", "--name", d.containerName(l.Slot), "--label", "starling=" + d.dir,
		"--log-driver", "json-file", "--log-opt", "max-size=" + strconv.FormatInt(d.logBytes(), 10)}
	if !slices.ContainsFunc(d.cfg.ContainerOptions, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return name == "--network" || name == "--net"
	}) {
		args = append(args, "--network", "host")
	}
	for _, folder := range []string{d.cfg.Data, d.cfg.Cache} {
		args = append(args, "--volume", folder+":"+folder)
	}
	for _, kv := range d.variables(l) {
		if strings.ContainsAny(kv, "\r\n") {
			args = append(args, "--env", kv)
		} else {
			input += kv + "\n"
		}
	}
	args = append(args, "--env-file", "/dev/stdin")
	args = append(args, d.cfg.ContainerOptions...)
	return slices.Concat(args, volumeOptions(d.project(), configIn(l.dir).volumes(), args), l.options(), []string{l.image.tag()}, l.argv), input
}

// startContainer starts the payload from the image in its slot.
func (d *DirSlot) startContainer(ctx context.Context, l *launch) (*process, error) {
	e := l.engine
	d.engineChoice(manifest.ContainerDriver).keep(e, d.log)
	if !e.knows(ctx, l.image.tag()) { // Install has given it the image, and it has lost it
		if err := d.load(ctx, *e, l.dir, []containerImage{*l.image}); err != nil {
			return nil, err
		}
	}
	args, input := d.containerArgs(l)
	if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
		// A cut may leave podman a name without a container, which no list shows.
		if _, unknown := e.ask(ctx, "rm", "--force", d.containerName(l.Slot)); unknown != nil {
			return nil, err
		}
		if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
			return nil, err
		}
	}
	p, err := d.containerProcess(ctx, e, l.Slot)
	if err != nil {
		return nil, err
	}
	d.notePid(p)
	return p, nil
}

// containerProcess is the first process of the payload's container, which may have ended.
func (d *DirSlot) containerProcess(ctx context.Context, e *engine, s update.Slot) (*process, error) {
	out, err := e.ask(ctx, "inspect", "--format", "{{.State.Pid}}", d.containerName(s))
	if err != nil {
		return nil, err
	}
	pid, err := strconv.Atoi(out)
	if err != nil {
		return nil, fmt.Errorf("the container's process is %q", out)
	}
	started, _ := lookAt(pid)
	p := newProcess(pid, started, s, nil)
	p.container = d.containerName(s)
	return p, nil
}

// runningContainer is the first process of a slot's container; nil if none is known to run.
func (d *DirSlot) runningContainer(ctx context.Context, s update.Slot) *process {
	e, err := d.engine()
	if err != nil || containerIn(d.SlotDir(s)) == nil {
		return nil
	}
	if p, err := d.containerProcess(ctx, e, s); err == nil && p.alive() {
		return p
	}
	return nil
}

// findContainer adopts a container that no pid file names, rather that of the current slot.
func (d *DirSlot) findContainer(ctx context.Context, current update.Slot) *process {
	for _, s := range []update.Slot{current, current.Other()} {
		if p := d.runningContainer(ctx, s); p != nil {
			d.notePid(p)
			return p
		}
	}
	return nil
}

// stopContainers ends the containers of slots, if there are any, and removes them.
func (d *DirSlot) stopContainers(ctx context.Context, of ...update.Slot) error {
	e, err := d.engine()
	if err != nil {
		return nil // none runs then
	}
	e = d.engineChoice(manifest.ContainerDriver).previous(ctx, e)
	there, err := e.ask(ctx, "ps", "--all", "--format", "{{.Names}}", "--filter", "name="+d.hostedName())
	if err != nil {
		return err
	}
	for _, s := range of {
		name := d.containerName(s)
		if !slices.Contains(strings.Fields(there), name) {
			continue
		}
		e.stop(ctx, d.log, d.cfg.Grace, name)
		if err := d.keepOutput(ctx, e, name); err != nil {
			d.log.Warn("the container's output is lost with it", "err", err)
		}
		if _, err := e.ask(ctx, "rm", "--force", name); err != nil {
			return err
		}
	}
	return nil
}

// stop gives containers their grace. One that a cut has left half made cannot stop, and can be removed.
func (e *engine) stop(ctx context.Context, log *slog.Logger, grace time.Duration, names ...string) {
	seconds := strconv.Itoa(int((grace + time.Second - 1) / time.Second))
	if _, err := e.run(ctx, grace+engineTimeout, nil, append([]string{"stop", "-t", seconds}, names...)...); err != nil {
		log.Warn("containers not stopped in good order; they are removed by force", "err", err)
	}
}

// keepOutput appends what a container wrote last to the payload's log: it goes with the container.
func (d *DirSlot) keepOutput(ctx context.Context, e *engine, name string) error {
	said, err := e.output(ctx, name)
	if err != nil {
		return err
	}
	return d.appendToLog(said)
}

// containerExit says how the payload's container has ended.
func (d *DirSlot) containerExit(ctx context.Context, p *process) Exit {
	exit := Exit{Slot: p.slot, Code: -1, Reason: "gone"}
	e, err := d.engine()
	if err != nil {
		return exit
	}
	exit.Log = d.cfg.Log // where it is kept: see keepOutput
	out, err := e.ended(ctx, p.container)
	if code, oom, ok := strings.Cut(out, " "); err == nil && ok {
		if exit.Code, err = strconv.Atoi(code); err != nil {
			exit.Code = -1
		}
		exit.Reason = "exit status " + code
		if oom == "true" {
			exit.Why = outOfMemory
		} else if exit.Code == 128+int(syscall.SIGKILL) { // podman seldom knows by whom
			exit.Why = "killed, perhaps for too much memory"
		}
	}
	exit.Why = cmp.Or(exit.Why, p.why(exit))
	if said, err := e.output(ctx, p.container); err == nil {
		exit.Said = plain(brief(telling(said)))
	}
	return exit
}

// endLooks is how often an engine is asked until it has heard of a container's end too.
const endLooks = 10

// ended is the exit code of a container whose process has ended, and whether that was for memory: "137 true". It
// is empty if the engine does not know yet. podman's command wait may block though the container has ended.
func (e *engine) ended(ctx context.Context, container string) (string, error) {
	for range endLooks {
		out, err := e.ask(ctx, "inspect", "--format", "{{.State.Running}} {{.State.ExitCode}} {{.State.OOMKilled}}", container)
		if rest, over := strings.CutPrefix(out, "false "); over || err != nil {
			return rest, err
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(serviceEvery):
		}
	}
	return "", nil
}
