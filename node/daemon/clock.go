package daemon

import (
	"context"
	"log/slog"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"
)

// synchronizedFor is how long a clock counts as synchronized without another query. The kernel itself
// keeps that state for almost nine hours after the last contact with a time source.
const synchronizedFor = time.Hour

// clockSynchronized returns the function for node.Config.ClockSynchronized. A clock whose state
// cannot be determined is not synchronized.
func clockSynchronized(query func() (bool, error), log *slog.Logger) func() bool {
	var confirmed atomic.Pointer[time.Time]
	return func() bool {
		if at := confirmed.Load(); at != nil && time.Since(*at) < synchronizedFor {
			return true
		}
		ok, err := query()
		if err != nil {
			log.Warn("cannot determine whether the clock is synchronized", "err", err)
			return false
		}
		if ok {
			confirmed.Store(new(time.Now()))
		}
		return ok
	}
}

// queryTimedated requests the kernel's state of the clock from systemd.
func queryTimedated() (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), systemdTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "timedatectl", "show", "--property=NTPSynchronized", "--value").Output()
	return strings.TrimSpace(string(out)) == "yes", err
}
