package component

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// conditionPollInterval is how often download conditions are checked. Polling is needed because
// locks and conditions expire without a notification.
const conditionPollInterval = time.Second

// WaitingPrefix is the prefix of the reported reason while a download waits for a condition.
// Released builds match the text, so rollout.Named rewords it for display.
const WaitingPrefix = "waits with fetching: "

// errConditions cancels a download whose conditions have stopped holding.
var errConditions = errors.New("node: the download conditions are no longer met")

// underConditions calls the function fetch, and lets it run only while the release's download
// conditions are met. If a condition is no longer met, the download is cancelled. When all
// conditions are met again, the download resumes and keeps its data. underConditions returns the
// error of fetch or ctx.
func (r *Runner) underConditions(ctx context.Context, release manifest.Digest, fetch func(context.Context) error) error {
	lacks := func() string { return r.node.UnmetCondition(release) }
	for {
		if err := r.awaitConditions(ctx, lacks); err != nil {
			return err
		}
		during, cancel := context.WithCancelCause(ctx)
		var watch sync.WaitGroup
		watch.Go(func() { watchConditions(during, lacks, cancel) })
		err := fetch(during)
		lost := errors.Is(context.Cause(during), errConditions) && ctx.Err() == nil
		cancel(nil)
		watch.Wait()
		if err == nil || !lost {
			return err
		}
	}
}

// watchConditions cancels a download when one of its conditions stops holding.
func watchConditions(ctx context.Context, lacks func() string, end context.CancelCauseFunc) {
	tick := time.NewTicker(conditionPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if lacks() != "" {
				end(errConditions)
				return
			}
		}
	}
}

// awaitConditions blocks until the download conditions hold. It records events when it starts to
// wait and when it resumes.
func (r *Runner) awaitConditions(ctx context.Context, lacks func() string) error {
	why := lacks()
	if why == "" {
		return nil
	}
	defer r.setWaitReason("")
	tick := time.NewTicker(conditionPollInterval)
	defer tick.Stop()
	for said := ""; ; why = lacks() {
		if why == "" {
			r.node.RecordEvent(r.cfg.Name, "fetch-goes-on", r.cfg.Name+": download resumed: its conditions are met")
			return nil
		}
		if why != said {
			said = why
			r.setWaitReason(why)
			r.node.RecordEvent(r.cfg.Name, "fetch-waits", r.cfg.Name+": download paused: "+why)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// setWaitReason sets the wait reason in the robot's health reports. An empty string clears it.
func (r *Runner) setWaitReason(why string) {
	r.waitReason.Store(&why)
	r.node.SendReport()
}

// WaitReason returns why a download is blocked, or "" if none is.
func (r *Runner) WaitReason() string {
	if w := r.waitReason.Load(); w != nil && *w != "" {
		return WaitingPrefix + *w
	}
	return ""
}
