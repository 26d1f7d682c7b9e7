package install

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

// oldestSystemd is the first version that supports Type=exec and appending output to a file.
const oldestSystemd = 240

// ErrOldSystemd is wrapped by CheckSystemd if systemd is too old. Use the zero Launcher then.
var ErrOldSystemd = errors.New("this systemd is too old to run programs as services")

// CheckSystemd returns an error if SystemdLauncher cannot use this machine's systemd. The calling
// process must run as root.
func CheckSystemd(ctx context.Context) error {
	v, err := systemd.Version(ctx)
	if err == nil && v < oldestSystemd {
		err = fmt.Errorf("%w: found version %d, need %d or later", ErrOldSystemd, v, oldestSystemd)
	}
	return err
}

// A Launcher starts all processes of a component: its payload, probes, hooks, scripts and container
// engine commands. The zero value starts them as child processes, each in its own process group.
type Launcher = command.Launcher

// SystemdLauncher returns a Launcher that starts each process as a transient systemd service, which
// does not inherit this process's cgroup, limits or sandbox. dir is the component's directory.
func SystemdLauncher(component, dir string) Launcher {
	return command.NewSystemdLauncher(component, dir)
}

// A ScriptError describes a failed script: its Name, the Reason and the end of its Stderr. It may
// wrap ErrLater, ErrUnsafe or the context's error.
type ScriptError = command.ScriptError

const (
	// MaxStderr is how many bytes at the end of a script's standard error are kept.
	MaxStderr = command.MaxStderr
	// MaxStdout is how many bytes of a script's standard output are read.
	MaxStdout = command.MaxStdout
	// DefaultScriptTimeout is how long a script may run unless configured otherwise.
	DefaultScriptTimeout = command.DefaultScriptTimeout
)
