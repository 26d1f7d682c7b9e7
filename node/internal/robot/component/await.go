package component

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
)

// startSettles is how long a program must run before AwaitRunning reports success. It catches a
// program without probes that exits at once.
const startSettles = 2 * time.Second

// AwaitRunning waits until a program that was just started runs and passes its probes. If the program
// fails, is stopped, or misses the deadline of a trial, the error names the cause.
func (r *Runner) AwaitRunning(ctx context.Context) error {
	_, limit := r.TrialTimes()
	began := time.Now()
	var failure error
	err := poll(ctx, func() bool {
		switch s := r.Status(); {
		case s.Program == member.ProgramStopped:
			failure = fmt.Errorf("%s was %s", r.cfg.Name, s.ProgramCause)
		case s.Program.Failing() && !s.busy:
			failure = fmt.Errorf("%s is %s: %s", r.cfg.Name, s.Program, s.ProgramCause)
		case s.Program == member.ProgramRunning:
			return time.Since(began) >= startSettles
		case time.Since(began) > limit:
			failure = fmt.Errorf("%s has not passed its probes within %s", r.cfg.Name, limit)
		}
		return failure != nil
	})
	if err != nil {
		return fmt.Errorf("%s is still starting: %w", r.cfg.Name, err)
	}
	return failure
}

// poll checks a condition until it holds or ctx ends.
func poll(ctx context.Context, done func() bool) error {
	tick := time.NewTicker(stopPollInterval)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
