package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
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
	// safeWatchdog is assumed to work if the driver reports no limit. It is the limit of a Raspberry
	// Pi, and the lowest among common boards.
	safeWatchdog = 15 * time.Second
	// watchdogInfo describes watchdogDevice. The device is never opened, because that arms it.
	watchdogInfo = "/sys/class/watchdog/watchdog0"
)

// CheckWatchdog returns an error if the hardware watchdog cannot be used with the given timeout. A
// timeout of zero means that no watchdog is requested.
func (m Machine) CheckWatchdog(after time.Duration) error {
	switch {
	case after == 0:
		return nil
	case after < minWatchdog:
		return problem.Usage(fmt.Sprintf("invalid --watchdog %s: expected at least %s, because a shorter timeout can reset a busy machine", after, minWatchdog))
	case safefile.Missing(m.Path(watchdogDevice)):
		return problem.New(api.Refused, "load the driver of the board's watchdog, or omit --watchdog", "this machine has no %s; nothing was changed", watchdogDevice)
	}
	// With a timeout that the driver rejects, systemd feeds the watchdog too rarely or not at all.
	// The first case is a reset loop (https://github.com/systemd/systemd/issues/21949).
	least, _ := m.watchdogSeconds("min_timeout")
	switch limit, reported := m.watchdogLimit(); {
	case after < least:
		return problem.New(api.Refused, fmt.Sprintf("use --watchdog %s", least), "--watchdog %s: this machine's watchdog needs at least %s; nothing was changed", after, least)
	case limit == 0 || after <= limit:
		return nil
	case limit < minWatchdog:
		return problem.New(api.Refused, "omit --watchdog", "this machine's watchdog accepts at most %s, which would reset a machine that is only busy; nothing was changed", limit)
	case reported:
		return problem.New(api.Refused, fmt.Sprintf("use --watchdog %s", limit),
			"--watchdog %s: this machine's watchdog accepts at most %s, and a longer timeout can cause a reset loop; nothing was changed", after, limit)
	default:
		return problem.New(api.Refused, fmt.Sprintf("use --watchdog %s; if the board supports more, set RuntimeWatchdogSec in /etc/systemd/system.conf", limit),
			"--watchdog %s: the watchdog's driver does not report its limit, and a timeout above the limit can cause a reset loop; nothing was changed", after)
	}
}

// watchdogLimit returns the longest timeout that is known to work, and whether the driver reports
// it. Zero means that the kernel extends the hardware's timeout to any length.
func (m Machine) watchdogLimit() (limit time.Duration, reported bool) {
	if limit, reported = m.watchdogSeconds("max_timeout"); reported {
		return limit, true
	}
	current, _ := m.watchdogSeconds("timeout")
	return max(current, safeWatchdog), false
}

// watchdogSeconds reads an attribute of the watchdog, and reports whether the kernel provides it.
func (m Machine) watchdogSeconds(name string) (time.Duration, bool) {
	data, err := os.ReadFile(m.Path(filepath.Join(watchdogInfo, name)))
	if err != nil {
		return 0, false
	}
	seconds, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32)
	if err != nil {
		return 0, false
	}
	return time.Duration(seconds) * time.Second, true
}

// SetWatchdog configures systemd to feed the hardware watchdog, with the given timeout. The setting
// takes effect when systemd next reloads. If the timeout is zero, SetWatchdog changes nothing, but
// prints a warning if the machine has an unused watchdog. While a release is on trial, each reboot by
// the watchdog uses up one of the release's boot attempts.
func (m Machine) SetWatchdog(ctx context.Context, after time.Duration, warn func(format string, args ...any)) error {
	if after > 0 {
		text := fmt.Sprintf("# Written by starling join --service --watchdog.\n[Manager]\nRuntimeWatchdogSec=%.0f\n", after.Seconds())
		return errors.Join(durable.MkdirAll(filepath.Dir(m.Path(watchdogFile)), 0o755), safefile.Write(m.Path(watchdogFile), []byte(text), 0o644))
	}
	if safefile.Missing(m.Path(watchdogDevice)) {
		return nil
	}
	now, err := m.Systemctl(ctx, "show", "--property=RuntimeWatchdogUSec")
	if ParseProperties(now)["RuntimeWatchdogUSec"] == "0" {
		limit, _ := m.watchdogLimit()
		warn("systemd does not use the hardware watchdog, so a release that hangs this machine is rolled back only after a manual reset. To enable the watchdog, run the command again with --watchdog %s", human.FormatDuration(min(cmp.Or(limit, time.Minute), time.Minute)))
	}
	return err
}
