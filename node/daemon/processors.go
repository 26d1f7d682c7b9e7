package daemon

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A node that fetches over a radio is busy for a tenth of a millisecond, several hundred times a
// second. With several processors Go wakes others to look for work each time, and that costs more
// than the work. So a process that is busy, and no busier than one processor can bear, uses one.
const (
	// processorsEvery is how often it is looked at.
	processorsInterval = time.Second
	// leastBusy, enoughForOne and tooMuchForOne are shares of one processor's time. A process that
	// does next to nothing has all of them: what comes next may be large.
	leastBusy     = 0.02
	enoughForOne  = 0.5
	tooMuchForOne = 0.75
)

// spareProcessors adapts how many processors this process uses, until ctx ends. A person who has
// set GOMAXPROCS knows better.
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
		want := oneIsEnough(one, float64(total-used)/float64(now.Sub(at)))
		switch at, used = now, total; {
		case want && !one:
			runtime.GOMAXPROCS(1)
		case one && !want:
			runtime.SetDefaultGOMAXPROCS()
		}
		one = want
	}
}

// oneIsEnough decides by the processor time that was used each second, and by whether there was one.
func oneIsEnough(one bool, used float64) bool {
	switch {
	case used < leastBusy:
		return false
	case one:
		return used < tooMuchForOne
	}
	return used < enoughForOne
}

// processorTime is what this process has used, without its children.
func processorTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
