package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

const (
	watchdogDevice = "/dev/watchdog"
	watchdogFile   = "/etc/systemd/system.conf.d/50-starling-watchdog.conf"
	// minWatchdog gives a busy systemd enough time to feed the watchdog. A reset stops the robot
	// wherever it is.
	minWatchdog = 10 * time.Second
)

// CheckWatchdog returns an error if the hardware watchdog cannot be used with the given timeout. A
// timeout of zero means that no watchdog is requested.
func (m Machine) CheckWatchdog(after time.Duration) error {
	switch {
	case after == 0:
		return nil
	case after < minWatchdog:
		return problem.Usage(fmt.Sprintf("--watchdog %s: want %s or more, or a machine that is only busy is reset", after, minWatchdog))
	case safefile.Missing(m.Path(watchdogDevice)):
		return problem.New(api.Refused, "load the driver of the board's watchdog, or leave --watchdog out", "this machine has no %s; nothing was changed", watchdogDevice)
	}
	return nil
}

// SetWatchdog configures systemd to feed the hardware watchdog, with the given timeout. The setting
// takes effect when systemd next reloads. If the timeout is zero, SetWatchdog changes nothing, but
// prints a note if the machine has an unused watchdog. While a release is on trial, each reboot by
// the watchdog uses up one of the release's boot attempts.
func (m Machine) SetWatchdog(ctx context.Context, after time.Duration, note func(format string, args ...any)) error {
	if after > 0 {
		text := fmt.Sprintf("# Written by starling join --service --watchdog.\n[Manager]\nRuntimeWatchdogSec=%.0f\n", after.Seconds())
		return errors.Join(os.MkdirAll(filepath.Dir(m.Path(watchdogFile)), 0o755), safefile.Write(m.Path(watchdogFile), []byte(text), 0o644))
	}
	if safefile.Missing(m.Path(watchdogDevice)) {
		return nil
	}
	now, err := m.Systemctl(ctx, "show", "--property=RuntimeWatchdogUSec")
	if ParseProperties(now)["RuntimeWatchdogUSec"] == "0" {
		note("systemd does not use this machine's watchdog: a release that hangs it is not taken back before somebody resets it. To use it, type this again with --watchdog 1m")
	}
	return err
}
