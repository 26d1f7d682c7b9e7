// Package container runs a component's releases on podman or Docker, either as a single container or
// as a compose project. The images are stored in the slot like any other release. The package loads
// them into the engine, and removes images and volumes that no slot uses.
package container

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/update"
)

// A Runtime manages the containers, images and volumes of one component. It keeps its state in
// files in Dir and in the engine.
type Runtime struct {
	Dir      string                          // the component's directory, which holds the slots
	Name     string                          // prefix of container names, such as "starling-nav-3fa9c1"
	Engine   string                          // name or path of the engine; empty selects an installed one
	Options  []string                        // extra options for the engine's "run" command
	Mounts   []string                        // host directories that a single container sees at the same path
	Grace    func(update.Slot) time.Duration // from SIGTERM to SIGKILL
	Launcher command.Launcher
	Log      *slog.Logger

	LogFile     string                          // the payload's log
	AppendLog   func(text string) error         // appends to LogFile
	Describe    func(update.Slot) (Spec, error) // describes the release in a slot
	CurrentSlot func() update.Slot
	Stopping    func(context.Context) bool // reports a manual stop of the payload's service
}

// A Spec describes how to run the release in a slot.
type Spec struct {
	Slot     update.Slot
	Dir      string   // the slot's directory, with symlinks resolved
	Env      []string // of the container; or of the compose tool, without Config.Values
	LogBytes int64
	// Defaults are variables for each container that does not set them itself.
	Defaults []string
	// StopSignal overrides the image's STOPSIGNAL. It may be empty.
	StopSignal string
	// Config has the fleet's values, and names the settings file to mount.
	Config robotenv.Config
	// SocketDir holds the socket of the node. Each container mounts it, unless it is empty.
	SocketDir string

	// These fields apply to a single container only.
	Argv    []string // empty runs the image's command
	Account command.Account
	Limits  manifest.Limits
	Devices []string
}

func (r *Runtime) slotDir(s update.Slot) string { return filepath.Join(r.Dir, s.String()) }

// Available reports whether a container engine is installed, and whether it has a compose tool.
func (r *Runtime) Available() (single, compose bool) {
	all := r.engineChoice(manifest.ContainerDriver).available()
	return len(all) > 0, slices.ContainsFunc(all, func(e *Engine) bool {
		return hasComposeTool(context.Background(), e) // bounded by engineTimeout
	})
}

// EnginePath returns the path of the engine that runs single containers.
func (r *Runtime) EnginePath() (string, error) {
	e, err := r.engine()
	if err != nil {
		return "", err
	}
	return e.path, nil
}

// ReadyEngine returns the engine for the release in dir, after checking that it responds.
func (r *Runtime) ReadyEngine(ctx context.Context, dir string) (*Engine, error) {
	e, err := r.engineOf(ctx, dir)
	if err != nil {
		return nil, err
	}
	return e, e.ping(ctx)
}

// ContainerName returns the name of a slot's container, such as "starling-nav-3fa9c1-a".
func (r *Runtime) ContainerName(s update.Slot) string { return r.Name + "-" + s.String() }

// NeedsEngine reports whether the release in dir is a container or a compose project.
func NeedsEngine(dir string) bool { return ImageIn(dir) != nil || ComposeFile(dir) != "" }

// containerArgs returns the engine's "run" arguments and standard input. As is usual on robots, the
// container uses the host network by default.
//
// Variables are passed on standard input, because any user can read a command line. That format
// has no multi-line values, so the engine reads most of those from its own environment, which is env.
func (r *Runtime) containerArgs(image *Image, spec Spec) (args []string, input string, env []string) {
	args = []string{"run", "--detach", "--pull=never", "--name", r.ContainerName(spec.Slot), "--label", "starling=" + r.Dir,
		"--log-driver", "json-file", "--log-opt", "max-size=" + strconv.FormatInt(spec.LogBytes, 10)}
	if !slices.ContainsFunc(r.Options, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return name == "--network" || name == "--net"
	}) {
		args = append(args, "--network", "host")
	}
	for _, folder := range r.Mounts {
		args = append(args, "--volume", folder+":"+folder)
	}
	if file := spec.Config.File; file != "" {
		args = append(args, "--volume", file+":"+file+":ro")
	}
	if dir := spec.SocketDir; dir != "" {
		args = append(args, "--volume", dir+":"+dir+":ro")
	}
	config := configIn(spec.Dir)
	if sig := config.StopSignalFor(spec.StopSignal, nil, spec.Argv); sig != "" {
		args = append(args, "--stop-signal", sig)
	}
	for _, kv := range append(command.Unset(spec.Defaults, slices.Concat(config.Env, spec.Env)), spec.Env...) {
		name, value, _ := strings.Cut(kv, "=")
		switch route := robotenv.RouteOf(name, value); {
		case route == robotenv.InFile:
			input += kv + "\n"
		case route == robotenv.InArguments && spec.Config.Values[name] == value: // robot.yaml may hold passwords
			args = append(args, "--env", kv)
		default:
			args, env = append(args, "--env", name), append(env, kv)
		}
	}
	args = append(args, "--env-file", "/dev/stdin")
	args = append(args, r.Options...)
	return slices.Concat(args, volumeOptions(r.Project(), config.volumes(), args), spec.options(), []string{image.Tag()}, spec.Argv), input, env
}

// Start starts a container from the image in a slot and returns the PID of its init process.
func (r *Runtime) Start(ctx context.Context, e *Engine, image *Image, spec Spec) (int, error) {
	if err := spec.Config.CheckRoutes(); err != nil {
		return 0, err
	}
	r.engineChoice(manifest.ContainerDriver).save(e, r.Log)
	if !e.hasImage(ctx, image.Tag()) { // the engine has lost the image since Install
		if err := r.load(ctx, *e, spec.Dir, []Image{*image}, nil); err != nil {
			return 0, err
		}
	}
	args, input, env := r.containerArgs(image, spec)
	e = &Engine{name: e.name, path: e.path, launcher: e.launcher, env: env}
	if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
		// After a power cut, podman may still reserve the name although it lists no such container.
		if _, unknown := e.query(ctx, "rm", "--force", r.ContainerName(spec.Slot)); unknown != nil {
			return 0, err
		}
		if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
			return 0, err
		}
	}
	return e.pid(ctx, r.ContainerName(spec.Slot))
}

// Stop stops and removes the containers of the given slots, if they exist.
func (r *Runtime) Stop(ctx context.Context, of ...update.Slot) error {
	e, err := r.engine()
	if err != nil {
		return nil // without an engine, no container runs
	}
	e = r.engineChoice(manifest.ContainerDriver).previous(ctx, e)
	existing, err := e.query(ctx, "ps", "--all", "--format", "{{.Names}}", "--filter", "name="+r.Name)
	if err != nil {
		return err
	}
	for _, s := range of {
		name := r.ContainerName(s)
		if !slices.Contains(strings.Fields(existing), name) {
			continue
		}
		e.stop(ctx, r.Log, r.Grace(s), name)
		if err := r.saveOutput(ctx, e, name); err != nil {
			r.Log.Warn("cannot save the container's output before removing it", "err", err)
		}
		if _, err := e.query(ctx, "rm", "--force", name); err != nil {
			return err
		}
	}
	return nil
}

// stop stops containers with a grace period. A failure is only logged, because a power cut can
// leave a container partly created. Such a container cannot be stopped, but can still be removed.
func (e *Engine) stop(ctx context.Context, log *slog.Logger, grace time.Duration, names ...string) {
	seconds := strconv.Itoa(int((grace + time.Second - 1) / time.Second))
	if _, err := e.run(ctx, grace+engineTimeout, nil, append([]string{"stop", "-t", seconds}, names...)...); err != nil {
		log.Warn("containers did not stop cleanly; removing them by force", "err", err)
	}
}

// saveOutput appends a container's last output to the payload's log, because the engine deletes the
// output when the container is removed.
func (r *Runtime) saveOutput(ctx context.Context, e *Engine, name string) error {
	output, err := e.output(ctx, name)
	if err != nil {
		return err
	}
	return r.AppendLog(output)
}

// Exit describes how the named container exited.
func (r *Runtime) Exit(ctx context.Context, slot update.Slot, name string) installtypes.Exit {
	exit := installtypes.Exit{Slot: slot, Code: -1, Reason: outcome.UnknownStatus}
	e, err := r.engine()
	if err != nil {
		return exit
	}
	exit.Log = r.LogFile // saveOutput copies the output there
	out, err := e.awaitExit(ctx, name)
	if code, oom, ok := strings.Cut(out, " "); err == nil && ok {
		if exit.Code, err = strconv.Atoi(code); err != nil {
			exit.Code = -1
		}
		exit.Reason = "exit status " + code
		if oom == "true" {
			exit.Why = outcome.OutOfMemory
		} else if exit.Code == 128+int(syscall.SIGKILL) { // podman rarely reports OOMKilled
			exit.Why = "killed, possibly out of memory"
		}
	}
	exit.Why = cmp.Or(exit.Why, outcome.Diagnose(exit.Code, exit.Left, ""))
	if output, err := e.output(ctx, name); err == nil {
		exit.Said = outcome.Summarize(output)
	}
	return exit
}

// The engine is polled exitPolls times, exitPollInterval apart, until it reports an exit.
const exitPolls, exitPollInterval = 10, 200 * time.Millisecond

// awaitExit returns the exit code and OOM flag of a container whose process has exited, such as
// "137 true". It returns "" if the engine has not noticed the exit in time. It polls, because
// "podman wait" may block although the container has exited.
func (e *Engine) awaitExit(ctx context.Context, container string) (string, error) {
	for range exitPolls {
		out, err := e.query(ctx, "inspect", "--format", "{{.State.Running}} {{.State.ExitCode}} {{.State.OOMKilled}}", container)
		if rest, over := strings.CutPrefix(out, "false "); over || err != nil {
			return rest, err
		}
		if !async.Sleep(ctx, exitPollInterval) {
			return "", ctx.Err()
		}
	}
	return "", nil
}

// HasContainer reports whether either slot holds a single container. It does not call an engine.
func (r *Runtime) HasContainer() bool {
	return ImageIn(r.slotDir(update.A)) != nil || ImageIn(r.slotDir(update.B)) != nil
}

// options returns the "run" options for the container's limits, account and devices.
func (spec Spec) options() (out []string) {
	limits := spec.Limits
	if n := limits.MemoryBytes; n > 0 {
		out = append(out, fmt.Sprintf("--memory=%d", n), fmt.Sprintf("--memory-swap=%d", n))
	}
	if n := min(limits.CPUPercent, 100*int64(runtime.NumCPU())); n > 0 { // Docker rejects more CPUs than the machine has
		out = append(out, fmt.Sprintf("--cpus=%d.%02d", n/100, n%100))
	}
	if limits.Tasks > 0 {
		out = append(out, fmt.Sprintf("--pids-limit=%d", limits.Tasks))
	}
	if spec.Account.User != "" {
		out = append(out, fmt.Sprintf("--user=%d:%d", spec.Account.UID, spec.Account.GID))
	}
	for _, g := range spec.Account.GroupIDs() {
		out = append(out, "--group-add="+g)
	}
	for _, device := range spec.Devices {
		out = append(out, "--device="+device+":"+device) // otherwise podman names the device after the symlink's target
	}
	return out
}

// PID returns the PID of the init process of a slot's container, or 0 if there is none.
func (r *Runtime) PID(ctx context.Context, s update.Slot) int {
	e, err := r.engine()
	if err != nil || ImageIn(r.slotDir(s)) == nil {
		return 0
	}
	pid, _ := e.pid(ctx, r.ContainerName(s)) // fails if the container does not exist
	return pid
}

func (e *Engine) pid(ctx context.Context, name string) (int, error) {
	out, err := e.query(ctx, "inspect", "--format", "{{.State.Pid}}", name)
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(out)
	if err != nil {
		return 0, fmt.Errorf("invalid container PID %q", out)
	}
	return pid, nil
}

// Check returns the name of the engine that would run a single container or a compose project, and
// an error if it could not. The name is empty if no such engine is installed.
func (r *Runtime) Check(ctx context.Context, compose bool) (name string, err error) {
	e, err := r.engine()
	if compose {
		e, err = r.composeEngine(ctx)
	}
	if err != nil {
		return "", err
	}
	if err = e.ping(ctx); err == nil && compose {
		_, err = selectTool(ctx, e, nil)
	}
	return filepath.Base(e.path), err
}
