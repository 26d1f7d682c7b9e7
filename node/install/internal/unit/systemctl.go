package unit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// systemdTool returns a command that runs one of systemd's programs, such as systemctl. It removes
// NOTIFY_SOCKET from the environment. Otherwise the program would send its exit status to that
// socket, and systemd would log a warning.
func systemdTool(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = command.Environ("NOTIFY_SOCKET")
	return cmd
}

func Systemctl(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := systemdTool(ctx, "systemctl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, systemctlError(args[0], err, stderr.String())
	}
	return out, nil
}

// systemctlError returns systemctl's message without the prefix that repeats the request. A health
// report has space for little more than "Unit nav.service is masked."
func systemctlError(verb string, err error, stderr string) error {
	for line := range strings.Lines(stderr) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "Warning: ") {
			continue
		}
		if rest, ok := strings.CutPrefix(line, "Failed to "+verb+" "); ok {
			_, line, _ = strings.Cut(rest, ": ")
		}
		return errors.New(line)
	}
	return fmt.Errorf("systemctl %s: %w", verb, err)
}
