package shipping

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// JobSchema identifies a JobResult.
const JobSchema = "starling.shipped/v1"

// JobResult is the output of "starling ship" with a credential.
type JobResult struct {
	Schema string `json:"schema"`
	// Safe is true if the swarm needs nothing more from the job.
	Safe bool   `json:"safe_to_leave"`
	Text string `json:"text"`
	// Rollout is absent if the release was already active.
	Rollout *node.RolloutView `json:"rollout,omitempty"`
}

// departureInterval is the minimum time between two checks of whether it is safe to leave. Each
// check queries other members.
const departureInterval = time.Second

// errEnough ends the watch of a rollout that continues.
var errEnough = errors.New("the job has waited long enough")

// A departureWatch follows a job's rollout.
type departureWatch struct {
	cl       *api.Client
	progress *follow.Watcher
	toEnd    bool // --wait

	rollout   *node.RolloutView
	departure *node.Departure
	checked   time.Time
}

// awaitDeparture follows a rollout until it is safe to leave or, if toEnd is set, until the rollout
// has ended or is held. It prints the result, and returns the error that sets the exit code.
func awaitDeparture(ctx context.Context, c *cli.Env, cl *api.Client, r *node.RolloutView, toEnd bool) error {
	w := &departureWatch{cl: cl, progress: follow.NewSideWatcher(c, cl), toEnd: toEnd, rollout: r, departure: &node.Departure{Text: "no other member has reported a complete copy yet"}}
	last, err := operator.Watch(ctx, cl, r.ID, nil, func(s *node.Status, r *node.RolloutView) error { return w.observe(ctx, s, r) })
	if err == nil {
		w.rollout, err = last, w.check(ctx)
	}
	switch {
	case err == nil || errors.Is(err, errEnough):
		return w.report(c)
	case ctx.Err() == nil:
		return err
	case w.departure.Safe:
		return problem.Ended(ctx, "stopped waiting, and rollout %d continues without this job: %s", r.ID, w.rollout.Text)
	}
	return problem.Ended(ctx, "stopped before it was safe to leave, so rollout %d may stall: %s", r.ID, w.departure.Text)
}

// observe shows a change of the rollout, and returns errEnough when the job may end.
func (w *departureWatch) observe(ctx context.Context, s *node.Status, r *node.RolloutView) error {
	w.rollout = r
	if err := w.progress.Show(ctx, s, r); err != nil {
		return err
	}
	if w.abandoned() && !w.toEnd {
		return errEnough
	}
	if time.Since(w.checked) < departureInterval {
		return nil
	}
	if err := w.check(ctx); err != nil {
		return err
	}
	if w.departure.Safe && (!w.toEnd || r.StatusValue() == order.Held) {
		return errEnough
	}
	return nil
}

func (w *departureWatch) check(ctx context.Context) error {
	d, err := w.cl.Departure(ctx)
	if err == nil {
		w.departure, w.checked = d, time.Now()
	}
	return err
}

// abandoned reports whether the rollout will never complete, so that no robot needs its images.
func (w *departureWatch) abandoned() bool {
	r := w.rollout
	return r.StatusValue() == order.RollingOff || r.Final && r.StatusValue() != order.Finished
}

func (w *departureWatch) report(c *cli.Env) error {
	r := w.rollout
	out := &JobResult{Schema: JobSchema, Safe: w.departure.Safe || w.abandoned(), Text: w.departure.Text, Rollout: r}
	if w.abandoned() {
		out.Text = r.Text
	}
	if err := c.Result(out, func() {
		c.Print("%s", r.Text)
		switch {
		case w.abandoned():
			follow.HintNext(c, r)
		case out.Safe:
			c.Print("Safe to leave: %s", out.Text)
		default:
			c.Print("warning: the pending robots may be unable to download the release: %s", out.Text)
		}
	}); err != nil {
		return err
	}
	switch {
	case w.abandoned():
		return problem.Outcome{Code: api.Halted}
	case out.Safe && !w.toEnd && r.StatusValue() != order.Held:
		return nil
	}
	return follow.OutcomeOf(r)
}
