package daemon

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// While downloading over a radio, a node is busy for about 0.1 ms several hundred times per second.
// If GOMAXPROCS is above 1, the Go scheduler wakes idle threads each time, which costs more than
// the work itself. The process therefore sets GOMAXPROCS to 1 while one CPU is enough for its load.
const (
	// processorsInterval is how often the load is measured.
	processorsInterval = time.Second
	// idleProcessorsInterval replaces it while the process is nearly idle.
	idleProcessorsInterval = 5 * time.Second
	// leastBusy, enoughForOne and tooMuchForOne are fractions of one processor's time. A nearly
	// idle process keeps all processors, because its next task may be large.
	leastBusy     = 0.02
	enoughForOne  = 0.5
	tooMuchForOne = 0.75
)

// adaptGOMAXPROCS adjusts GOMAXPROCS to the load until ctx is cancelled. It does nothing if the
// user has set GOMAXPROCS.
func adaptGOMAXPROCS(ctx context.Context, env []string) {
	if slices.ContainsFunc(env, func(kv string) bool { return strings.HasPrefix(kv, "GOMAXPROCS=") }) || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	tick := time.NewTicker(processorsInterval)
	defer tick.Stop()
	one, at, used := false, time.Now(), processorTime()
	for {
		select {
		case <-ctx.Done():
			if one {
				runtime.SetDefaultGOMAXPROCS()
			}
			return
		case <-tick.C:
		}
		now, total := time.Now(), processorTime()
		load := float64(total-used) / float64(now.Sub(at))
		if tick.Reset(processorsInterval); load < leastBusy {
			tick.Reset(idleProcessorsInterval)
		}
		want := oneIsEnough(one, load)
		switch at, used = now, total; {
		case want && !one:
			runtime.GOMAXPROCS(1)
		case one && !want:
			runtime.SetDefaultGOMAXPROCS()
		}
		one = want
	}
}

// oneIsEnough reports whether GOMAXPROCS should be 1. The first parameter (one) is the result of
// the previous call. The second parameter (used) is the CPU time that the process consumes per
// second.
func oneIsEnough(one bool, used float64) bool {
	switch {
	case used < leastBusy:
		return false
	case one:
		return used < tooMuchForOne
	}
	return used < enoughForOne
}

// processorTime returns the CPU time of this process, without its children.
func processorTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
