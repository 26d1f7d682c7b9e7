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

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// A Runtime manages the containers, images and volumes of one component. It keeps its state in
// files in Dir and in the engine.
type Runtime struct {
	Dir      string        // the component's directory, which holds the slots
	Name     string        // prefix of container names, such as "starling-nav-3fa9c1"
	Engine   string        // name or path of the engine; empty selects an installed one
	Options  []string      // extra options for the engine's "run" command
	Mounts   []string      // host directories that a single container sees at the same path
	Grace    time.Duration // from SIGTERM to SIGKILL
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
	Env      []string // of the container, or of the compose tool
	LogBytes int64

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

// containerName is that of a slot's container: "starling-nav-3fa9c1-a".
func (r *Runtime) ContainerName(s update.Slot) string { return r.Name + "-" + s.String() }

// isEngines reports whether an engine runs the release in a folder.
func NeedsEngine(dir string) bool { return ImageIn(dir) != nil || ComposeFile(dir) != "" }

// containerArgs is the command that starts the payload: as people run containers on robots, with the
// network of the machine, and the folders that every payload has.
// Variables are its input, for anybody may read a command; engines take only those of one line that way.
func (r *Runtime) containerArgs(image *Image, spec Spec) (args []string, input string) {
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
	for _, kv := range spec.Env {
		if strings.ContainsAny(kv, "\r\n") {
			args = append(args, "--env", kv)
		} else {
			input += kv + "\n"
		}
	}
	args = append(args, "--env-file", "/dev/stdin")
	args = append(args, r.Options...)
	return slices.Concat(args, volumeOptions(r.Project(), configIn(spec.Dir).volumes(), args), spec.options(), []string{image.Tag()}, spec.Argv), input
}

// startContainer starts the payload from the image in its slot.
func (r *Runtime) Start(ctx context.Context, e *Engine, image *Image, spec Spec) (int, error) {
	r.engineChoice(manifest.ContainerDriver).save(e, r.Log)
	if !e.hasImage(ctx, image.Tag()) { // Install has given it the image, and it has lost it
		if err := r.load(ctx, *e, spec.Dir, []Image{*image}); err != nil {
			return 0, err
		}
	}
	args, input := r.containerArgs(image, spec)
	if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
		// A cut may leave podman a name without a container, which no list shows.
		if _, unknown := e.query(ctx, "rm", "--force", r.ContainerName(spec.Slot)); unknown != nil {
			return 0, err
		}
		if _, err := e.run(ctx, engineTimeout, strings.NewReader(input), args...); err != nil {
			return 0, err
		}
	}
	return e.pid(ctx, r.ContainerName(spec.Slot))
}

// stopContainers ends the containers of slots, if there are any, and removes them.
func (r *Runtime) Stop(ctx context.Context, of ...update.Slot) error {
	e, err := r.engine()
	if err != nil {
		return nil // none runs then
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
		e.stop(ctx, r.Log, r.Grace, name)
		if err := r.saveOutput(ctx, e, name); err != nil {
			r.Log.Warn("the container's output is lost with it", "err", err)
		}
		if _, err := e.query(ctx, "rm", "--force", name); err != nil {
			return err
		}
	}
	return nil
}

// stop gives containers their grace. One that a cut has left half made cannot stop, and can be removed.
func (e *Engine) stop(ctx context.Context, log *slog.Logger, grace time.Duration, names ...string) {
	seconds := strconv.Itoa(int((grace + time.Second - 1) / time.Second))
	if _, err := e.run(ctx, grace+engineTimeout, nil, append([]string{"stop", "-t", seconds}, names...)...); err != nil {
		log.Warn("containers not stopped in good order; they are removed by force", "err", err)
	}
}

// keepOutput appends what a container wrote last to the payload's log: it goes with the container.
func (r *Runtime) saveOutput(ctx context.Context, e *Engine, name string) error {
	output, err := e.output(ctx, name)
	if err != nil {
		return err
	}
	return r.AppendLog(output)
}

// containerExit says how the payload's container has ended.
func (r *Runtime) Exit(ctx context.Context, slot update.Slot, name string) outcome.Exit {
	exit := outcome.Exit{Slot: slot, Code: -1, Reason: "gone"}
	e, err := r.engine()
	if err != nil {
		return exit
	}
	exit.Log = r.LogFile // where it is kept: see keepOutput
	out, err := e.awaitExit(ctx, name)
	if code, oom, ok := strings.Cut(out, " "); err == nil && ok {
		if exit.Code, err = strconv.Atoi(code); err != nil {
			exit.Code = -1
		}
		exit.Reason = "exit status " + code
		if oom == "true" {
			exit.Why = outcome.OutOfMemory
		} else if exit.Code == 128+int(syscall.SIGKILL) { // podman seldom knows by whom
			exit.Why = "killed, perhaps for too much memory"
		}
	}
	exit.Why = cmp.Or(exit.Why, outcome.Diagnose(exit, ""))
	if output, err := e.output(ctx, name); err == nil {
		exit.Said = outcome.Summarize(output)
	}
	return exit
}

// endLooks is how often an engine is asked until it has heard of a container's end too.
const exitPolls, exitPollInterval = 10, 200 * time.Millisecond

// ended is the exit code of a container whose process has ended, and whether that was for memory: "137 true". It
// is empty if the engine does not know yet. podman's command wait may block though the container has ended.
func (e *Engine) awaitExit(ctx context.Context, container string) (string, error) {
	for range exitPolls {
		out, err := e.query(ctx, "inspect", "--format", "{{.State.Running}} {{.State.ExitCode}} {{.State.OOMKilled}}", container)
		if rest, over := strings.CutPrefix(out, "false "); over || err != nil {
			return rest, err
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(exitPollInterval):
		}
	}
	return "", nil
}

// contained reports whether either slot holds a container: else no engine is asked anything.
func (r *Runtime) HasContainer() bool {
	return ImageIn(r.slotDir(update.A)) != nil || ImageIn(r.slotDir(update.B)) != nil
}

// options confine a container likewise.
func (spec Spec) options() (out []string) {
	limits := spec.Limits
	if n := limits.MemoryBytes; n > 0 {
		out = append(out, fmt.Sprintf("--memory=%d", n), fmt.Sprintf("--memory-swap=%d", n))
	}
	if n := min(limits.CPUPercent, 100*int64(runtime.NumCPU())); n > 0 { // docker refuses more than there are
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
		out = append(out, "--device="+device+":"+device) // else podman names it after a link's target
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
		return 0, fmt.Errorf("the container's process is %q", out)
	}
	return pid, nil
}
