package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/node/operator"
)

// act performs an action for the web page or the terminal tree; see action.Func. A wrong passphrase
// yields ui.ErrPassphrase, and any other error is an *api.Problem.
func (c *cli) act(ctx context.Context, passphrase []byte, q action.Request) (action.Result, error) {
	var out bytes.Buffer
	sub := &cli{
		in: strings.NewReader(""), out: &out, err: &out, signal: ctx, machine: c.machine, typed: q.String(),
		dir: c.dir, addr: c.addr, yes: true, noColor: true,
	}
	if len(passphrase) > 0 {
		sub.secret = passphrase
		h, err := sub.home()
		if err == nil { // it must be correct even while the key is unlocked
			_, err = sub.openFile(h, trust.RoleOperator)
		}
		if errors.Is(err, trust.ErrPassphrase) {
			return action.Result{}, ui.ErrPassphrase
		} else if err != nil {
			return action.Result{}, problemOf(err)
		}
	} else {
		sub.passphrase = c.passphrase
	}
	plan, err := sub.perform(ctx, q)
	result := action.Result{Text: strings.TrimSpace(out.String()), Plan: plan}
	if err != nil {
		return result, sub.explainUnreachable(problemOf(sub.explainOutsider(ctx, err)))
	}
	return result, nil
}

// perform runs the operation that q requests. For action.Plan, it returns the signed plan.
func (c *cli) perform(ctx context.Context, q action.Request) (plan []byte, err error) {
	if q.Rollout == 0 && (q.Kind == action.Pause || q.Kind == action.Resume || q.Kind == action.Rollback) {
		return nil, usageError(`rollout "0": want its number, as in starling rollout ls`)
	}
	if q.Kind != action.Rollback { // like the command, a rollback has no time limit
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTime)
		defer cancel()
	}
	c.quiet = q.Kind == action.Plan || q.Kind == action.Start
	switch q.Kind {
	case action.Freeze:
		return nil, c.freeze(ctx, q.Reason)
	case action.Unfreeze:
		return nil, c.unfreeze(ctx, "")
	case action.Pause:
		return nil, c.pause(ctx, q.Rollout, q.Reason)
	case action.Resume:
		return nil, c.resume(ctx, q.Rollout, operator.ResumeOptions{Reason: q.Reason})
	case action.Rollback:
		return nil, c.rollback(ctx, operator.RollbackRequest{ID: q.Rollout, Reason: q.Reason}, true)
	case action.Plan:
		err := c.showPlan(ctx, q.Release, presetFlags(q.Preset), func(signed []byte) error {
			plan = signed
			return nil
		})
		return plan, err
	case action.Start:
		return nil, c.startRollout(ctx, func(ctx context.Context, v *operator.Operator) (*shownPlan, error) {
			return c.openPlan(ctx, v, "the plan", q.Plan, presetFlags(""))
		})
	}
	return nil, usageError(fmt.Sprintf("no action %q", q.Kind))
}
