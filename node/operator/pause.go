package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Pause holds a rollout, so that no further robot starts to update. An id of 0 selects the only
// open rollout.
func (v *Operator) Pause(ctx context.Context, id uint64, reason string) (*node.RolloutView, error) {
	return v.changeStatus(ctx, rollout.Intent{Verb: rollout.VerbPause, Rollout: id, Reason: legacy.OperatorText(reason)}, false)
}

// ResumeOptions customize [Operator.Resume].
type ResumeOptions struct {
	Reason string
	// WithoutCanary allows the rollout to continue although no canary could switch to the release.
	WithoutCanary bool
}

// Resume continues a held rollout. The robots that caused the hold no longer block it. An id of 0
// selects the only open rollout.
func (v *Operator) Resume(ctx context.Context, id uint64, o ResumeOptions) (*node.RolloutView, error) {
	return v.changeStatus(ctx, rollout.Intent{Verb: rollout.VerbResume, Rollout: id, Reason: o.Reason}, o.WithoutCanary)
}

// changeStatus submits a pause or a resume, and returns the rollout when it has taken effect.
func (v *Operator) changeStatus(ctx context.Context, in rollout.Intent, withoutCanary bool) (*node.RolloutView, error) {
	r, err := v.FindRollout(ctx, in.Rollout)
	if err != nil {
		return nil, err
	}
	if r.Final || r.StatusValue() == order.RollingOff {
		return nil, problem(api.Refused, NextStep(r), "nothing to %s: %s", in.Verb, r.Text)
	}
	if in.Verb == rollout.VerbResume && !withoutCanary && skipsCanary(r) {
		return nil, problem(api.Refused, fmt.Sprintf("find the cause with starling rollout explain, or roll back with starling rollback; to continue anyway, run: starling rollout resume %d --without-canary", r.ID),
			"no canary has installed %s %s yet, so resuming would update the other robots with an untested release", r.Component, &r.Release)
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	in.Rollout = r.ID
	if err := v.Submit(ctx, in); err != nil {
		return nil, err
	}
	return v.AwaitIntent(ctx, in)
}

// skipsCanary reports whether resuming a rollout would end its canary stage without any canary
// having run the release. This happens if all canaries were deferred, because resuming stops
// waiting for them.
func skipsCanary(r *node.RolloutView) bool {
	n := r.Counts
	return r.StageValue() == order.Canary && len(r.Open) == 0 && n != nil && n.Opened > 0 && n.Deferred >= n.Opened
}

// NextStep returns a hint on what a user can do about a rollout that has ended or is rolling back.
func NextStep(r *node.RolloutView) string {
	next := "to ship the next release, run: starling ship PATH --version V"
	if r.Component == fleetconfig.Component {
		next = "to apply further changes, run: starling config apply"
	}
	switch r.StatusValue() {
	case order.RollingOff:
		return "to follow the rollback, run: starling rollout watch"
	case order.Finished:
		return "to roll back, run: starling rollback; " + next
	}
	return next
}

// statusAfter maps each verb to the rollout statuses that show that it has taken effect.
var statusAfter = map[rollout.Verb][]string{rollout.VerbPause: {order.Held.String()}, rollout.VerbResume: {order.Running.String()}, rollout.VerbRollback: {order.RollingOff.String(), order.Reverted.String()}}

// intentVisibleTimeout is how long to wait for a pause or resume to appear in the status while
// another rollout is open. The swarm's orders may keep showing only the other rollout.
const intentVisibleTimeout = 3 * time.Second

// AwaitIntent waits until the node has seen a submitted intent take effect, and returns the
// affected rollout. An intent is a signed operator command, such as a pause; see [Operator.Submit].
func (v *Operator) AwaitIntent(ctx context.Context, in rollout.Intent) (*node.RolloutView, error) {
	look, open := ctx, v.Status.Open()
	mayHide := in.Verb != rollout.VerbRollback && (len(open) != 1 || open[0].ID != in.Rollout)
	if mayHide {
		var cancel context.CancelFunc
		look, cancel = context.WithTimeout(ctx, intentVisibleTimeout)
		defer cancel()
	}
	var last *node.RolloutView
	for s, err := range v.Client.Watch(look) {
		if err != nil {
			return nil, err
		}
		r := LatestRollout(s, in.Rollout)
		if r == nil { // the rollout has ended or is not in the status yet
			d, err := v.Client.Rollout(ctx, in.Rollout)
			if err != nil {
				return nil, err
			}
			if last = &d.RolloutView; d.Final {
				return last, nil
			}
			continue
		}
		last = r
		tookBack := r.Final && !in.To.IsZero() && r.Code().IsManualRollback() // the rollback was of another rollout's release
		if tookBack || (r.Final && in.Verb != rollout.VerbRollback) || slices.Contains(statusAfter[in.Verb], r.Status) {
			return r, nil
		}
	}
	if ctx.Err() != nil || last == nil || !mayHide {
		return nil, ended(ctx, decisionNotReceived)
	}
	last.Status = statusAfter[in.Verb][0]
	result := map[rollout.Verb]string{rollout.VerbPause: "paused", rollout.VerbResume: "resumed"}[in.Verb]
	last.Text = fmt.Sprintf("Rollout %d (%s %s): %s; starling status will show this after the concurrent rollout has ended", last.ID, last.Component, &last.Release, result)
	return last, nil
}

// decisionNotReceived is the error text for a decision that does not reach the agent in time.
const decisionNotReceived = "the voters have accepted the command, but this node has not received the result yet; check with starling status"
