package benchcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// rollBack rolls back the bench robots. The release stays blocked until restart is called.
func (b *benchRun) rollBack(ctx context.Context, why string) error {
	if _, err := b.nextPlan(ctx, false); err != nil {
		return fmt.Errorf("rollout %d was not rolled back, because it could not be restarted afterwards: %w", b.r.ID, err)
	}
	if err := b.checkStillWaiting(b.v.Status); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Ignore cancellation from here on: once the intent is sent, its outcome must be known.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout)
	defer cancel()
	b.blocking = true
	// The reason is stored in the replicated log, so its wording must not change.
	reason := why + "; if it stays so, type again: starling bench run " + b.name()
	if err := b.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbRollback, Rollout: b.r.ID, Reason: human.Clip(reason, bench.MaxReason)}); err != nil {
		return err
	}
	_, err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final || b.r.StatusValue() == order.RollingOff })
	if err == nil && !bench.RolledBack(b.r) { // a user rolled it back first, so the block is intended
		b.blocking = false
		return b.checkStillWaiting(b.v.Status)
	}
	return err
}

// restart waits for the rollout to end, and then starts its plan again.
func (b *benchRun) restart(ctx context.Context, second bool) error {
	if _, err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final }); err != nil {
		return err
	}
	p, err := b.nextPlan(ctx, second)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout) // ignore cancellation, as in rollBack
	defer cancel()
	r, err := planning.Start(ctx, b.c, b.v, p, operator.StartOptions{NoPacks: true})
	if err == nil {
		b.r, b.plan, b.blocking = r, p.Plan, false
	}
	return err
}

// unblock restarts the rollout after an aborted run, so that the release is no longer blocked. The
// run may have missed the swarm's latest decision, so unblock first refreshes its view, and skips
// the restart if the rollout has already been restarted.
func (b *benchRun) unblock(ctx context.Context) error {
	if err := b.v.Refresh(ctx); err != nil {
		return err
	}
	if r := b.v.Swarm().OpenRollout(b.component); r != nil && r.ID > b.r.ID && r.Release.Digest == b.release.Digest() {
		b.r = r
		return nil
	}
	return b.restart(ctx, false)
}

// nextPlan returns a draft that repeats the rollout's plan, with the same validity period and, if
// possible, the same canaries.
func (b *benchRun) nextPlan(ctx context.Context, second bool) (*operator.Draft, error) {
	v := b.v
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	if r := operator.LatestRollout(v.Status, b.r.ID); r != nil {
		b.r = r
	}
	now, err := cli.PlanTime(v, b.c)
	if err != nil {
		return nil, err
	}
	plan, mark := *b.plan, bench.MarkOf(b.plan)
	mark.Second = second
	plan.From, plan.Created, plan.Expires = v.Swarm().Active(b.component), now.Unix(), now.Unix()+b.plan.Expires-b.plan.Created
	plan.DespiteQuarantine, plan.Reason, plan.Choice.Replaces = true, bench.PlanReason(mark), 0
	if plan.From != b.plan.From {
		return nil, problem.New(api.Refused, "starling rollout start "+b.name()+" --bench-result --allow-blocked --reason TEXT", "the active release has changed from %s to %s since the plan was created", b.plan.From, plan.From)
	}
	if plan.Sim { // the simulation stage has already passed
		plan.Sim, plan.Waived = false, fmt.Sprintf("the simulation has passed in rollout %d", b.r.ID)
	}
	p, sameCanaries, err := v.Replan(ctx, b.plan, &plan)
	if err == nil && !sameCanaries && second {
		b.c.Note("warning: new canaries were selected, because keeping them requires feature level %d; %s", rollout.ChoiceLevel, operator.UpgradeHint)
	}

	return p, err
}
