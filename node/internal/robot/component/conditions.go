package component

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// conditionPollInterval is how often download conditions are checked. Polling is needed because
// locks and conditions expire without a notification.
const conditionPollInterval = time.Second

// errConditions cancels a download whose conditions have stopped holding.
var errConditions = errors.New("node: the download conditions are no longer met")

// underConditions calls the function fetch, and lets it run only while the release's download
// conditions are met. If a condition is no longer met, the download is cancelled. When all
// conditions are met again, the download resumes and keeps its data. underConditions returns the
// error of fetch or ctx.
func (r *Runner) underConditions(ctx context.Context, release manifest.Digest, fetch func(context.Context) error) error {
	lacks := func() string { return r.node.Downloads.UnmetCondition(release) }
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
	defer r.setWaitCause(cause.Cause{})
	tick := time.NewTicker(conditionPollInterval)
	defer tick.Stop()
	for said := ""; ; why = lacks() {
		if why == "" {
			r.node.History.RecordEvent(r.cfg.Name, "fetch-goes-on", r.cfg.Name+": download resumed: its conditions are met")
			return nil
		}
		if why != said {
			said = why
			r.setWaitCause(cause.Cause{Code: cause.DownloadPaused, Detail: why})
			r.node.History.RecordEvent(r.cfg.Name, "fetch-waits", r.cfg.Name+": download paused: "+why)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// setWaitCause sets why the download is blocked. The zero Cause clears it.
func (r *Runner) setWaitCause(c cause.Cause) {
	r.waitCause.Store(&c)
	r.node.Reporter.SendReport()
}
