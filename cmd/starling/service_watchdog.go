package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/node/api"
)

const (
	watchdogDevice = "/dev/watchdog"
	watchdogFile   = "/etc/systemd/system.conf.d/50-starling-watchdog.conf"
	// minWatchdog leaves a busy systemd time to answer: a reset stops the robot wherever it is.
	minWatchdog = 10 * time.Second
)

// mayWatch says why this machine cannot be reset after it has hung for so long; 0 asks for nothing.
func (m machine) mayWatch(after time.Duration) error {
	switch {
	case after == 0:
		return nil
	case after < minWatchdog:
		return usageError(fmt.Sprintf("--watchdog %s: want %s or more, or a machine that is only busy is reset", after, minWatchdog))
	case missing(m.path(watchdogDevice)):
		return problem(api.Refused, "load the driver of the board's watchdog, or leave --watchdog out", "this machine has no %s; nothing was changed", watchdogDevice)
	}
	return nil
}

// setWatchdog has systemd feed the machine's watchdog, from its next reload on. The boot after a reset costs a
// release on trial one of its attempts, and after the last the one before it runs.
func (c *cli) setWatchdog(ctx context.Context, after time.Duration) error {
	m := c.machine
	if after > 0 {
		text := fmt.Sprintf("# Written by starling join --service --watchdog.\n[Manager]\nRuntimeWatchdogSec=%.0f\n", after.Seconds())
		return errors.Join(os.MkdirAll(filepath.Dir(m.path(watchdogFile)), 0o755), writeFile(m.path(watchdogFile), []byte(text), 0o644))
	}
	if missing(m.path(watchdogDevice)) {
		return nil
	}
	now, err := m.systemctl(ctx, "show", "--property=RuntimeWatchdogUSec")
	if parseProperties(now)["RuntimeWatchdogUSec"] == "0" {
		c.note("systemd does not use this machine's watchdog: a release that hangs it is not taken back before somebody resets it. To use it, type this again with --watchdog 1m")
	}
	return err
}
