package selfupdate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

const freezeUnit = "starling-freeze.service"

// A FreezeService makes the freeze service run the committed version of starlingd. The installed unit may be
// years older than that version, so the node changes the unit's command with a drop-in. The drop-in is gone
// after a reboot, which leaves a way to a working service even if the node cannot start.
type FreezeService struct {
	Config
	// UnitDir is systemd's directory for units that last until the next boot.
	UnitDir string
	// Systemctl runs systemctl, and returns its output.
	Systemctl func(ctx context.Context, args ...string) ([]byte, error)
}

// Follow restarts the freeze service if it runs another version than it should. If the committed version
// does not start, the service returns to the installed one, and Follow reports that.
func (f *FreezeService) Follow(ctx context.Context) error {
	program := f.Rescue // also if Boot has skipped the committed version
	if committed, ok := f.link("committed"); ok && f.Program != f.Rescue {
		program = f.program(committed)
	}
	if program == f.Rescue && !exists(f.dropIn()) {
		return nil
	}
	pid, ours, err := f.query(ctx)
	switch {
	case err != nil || !ours:
		return err
	case program == f.Rescue:
		return f.useInstalled(ctx)
	case sameFile("/proc/"+pid+"/exe", program):
		return nil
	}
	if err := f.useCommitted(ctx); err != nil && ctx.Err() == nil {
		return errors.Join(fmt.Errorf("start %s: %w", program, err), f.useInstalled(ctx))
	}
	return nil
}

// query returns the service's process ID, and whether the service belongs to this node.
func (f *FreezeService) query(ctx context.Context) (pid string, ours bool, err error) {
	out, err := f.Systemctl(ctx, "show", "--property=MainPID,ExecStart", freezeUnit)
	for line := range strings.Lines(string(out)) {
		if value, ok := strings.CutPrefix(line, "MainPID="); ok {
			pid = strings.TrimSpace(value)
		}
	}
	return pid, strings.Contains(string(out), f.File+" --freeze-service"), err
}

func (f *FreezeService) dropIn() string {
	return filepath.Join(f.UnitDir, freezeUnit+".d", "50-starling-update.conf")
}

// useCommitted starts the service through the link "committed". The command falls back to the installed
// version by itself, because a node that has rolled back may be too old to remove the drop-in.
func (f *FreezeService) useCommitted(ctx context.Context) error {
	const script = `[ -x "$1" ] && program=$1 || program=$2; shift 2; exec "$program" "$@"`
	command := "/bin/sh"
	for _, word := range []string{"-c", script, "starling-freeze", f.path("committed", manifest.AgentProgram), f.Rescue, "--config", f.File, "--freeze-service"} {
		command += ` "` + unitEscaper.Replace(word) + `"`
	}
	text := "# Written by starlingd after an update of Starling.\n[Service]\nExecStart=\nExecStart=" + command + "\n"
	if err := os.MkdirAll(filepath.Dir(f.dropIn()), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(f.dropIn(), []byte(text), 0o644); err != nil { //nolint:gosec // systemd warns about units that only root can read
		return err
	}
	return f.restart(ctx)
}

var unitEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$", "\n", `\n`)

func (f *FreezeService) useInstalled(ctx context.Context) error {
	if err := statedir.Remove(f.dropIn()); err != nil {
		return err
	}
	return f.restart(ctx)
}

func (f *FreezeService) restart(ctx context.Context) error {
	if _, err := f.Systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	_, err := f.Systemctl(ctx, "try-restart", freezeUnit) // a stopped service stays stopped
	return err
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}
