package uicmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/operator"
)

// act performs an action requested from the web page or from the tree view in the terminal; see
// action.Func. A wrong passphrase yields ui.ErrPassphrase, and any other error is an *api.Problem.
func act(ctx context.Context, c *cli.Env, passphrase []byte, q action.Request) (action.Result, error) {
	var out bytes.Buffer
	sub := &cli.Env{
		In: strings.NewReader(""), Out: &out, Err: &out, Signal: ctx, Machine: c.Machine, CommandLine: q.String(),
		Dir: c.Dir, Swarm: c.Swarm, Addr: c.Addr, Yes: true, NoColor: true,
	}
	defer cli.Disconnect(sub)
	if len(passphrase) > 0 {
		sub.Keys().Passphrase = passphrase
		h, err := sub.Home()
		if err == nil { // it must be correct even while the key is cached
			_, err = sub.Keys().Unseal(h, trust.RoleOperator)
		}
		if errors.Is(err, trust.ErrPassphrase) {
			return action.Result{}, ui.ErrPassphrase
		} else if err != nil {
			return action.Result{}, problem.Of(err)
		}
	} else {
		sub.PassphraseFile = c.PassphraseFile
	}
	plan, err := perform(ctx, sub, q)
	result := action.Result{Text: strings.TrimSpace(out.String()), Plan: plan}
	if err != nil {
		return result, sub.ExplainUnreachable(problem.Of(sub.ExplainRevoked(ctx, err)))
	}
	return result, nil
}

// Actions returns the function that performs actions requested from the web page or from the tree
// view in the terminal.
func Actions(c *cli.Env) action.Func {
	return func(ctx context.Context, passphrase []byte, q action.Request) (action.Result, error) {
		return act(ctx, c, passphrase, q)
	}
}

// perform runs the operation that q requests. For action.Plan, it returns the signed plan.
func perform(ctx context.Context, c *cli.Env, q action.Request) (plan []byte, err error) {
	if q.Rollout == 0 && (q.Kind == action.Pause || q.Kind == action.Resume || q.Kind == action.Rollback) {
		return nil, problem.Usage(`invalid rollout 0: expected an ID from "starling rollout ls"`)
	}
	if q.Kind != action.Rollback && q.Kind != action.Restart { // these wait for robots, so only the caller limits them
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cli.CallTimeout)
		defer cancel()
	}
	c.Quiet = q.Kind == action.Plan || q.Kind == action.Start
	switch q.Kind {
	case action.Freeze:
		return nil, intervene.Freeze(ctx, c, q.Reason)
	case action.Unfreeze:
		return nil, intervene.Unfreeze(ctx, c, "")
	case action.Pause:
		return nil, intervene.Pause(ctx, c, q.Rollout, q.Reason)
	case action.Resume:
		return nil, intervene.Resume(ctx, c, q.Rollout, operator.ResumeOptions{Reason: q.Reason})
	case action.Rollback:
		return nil, intervene.Rollback(ctx, c, operator.RollbackRequest{ID: q.Rollout, Reason: q.Reason}, true)
	case action.Restart:
		return nil, intervene.ControlProgram(ctx, c, operator.ProgramRequest{Robot: member.ID(q.Robot), Component: q.Component, Action: control.Restart})
	case action.Retry:
		return nil, intervene.StartRetry(ctx, c, q.Robot, q.Component)
	case action.Pin, action.Unpin:
		return nil, intervene.Pin(ctx, c, member.ID(q.Robot), q.Component, member.Pin{Reason: q.Reason}, q.Kind == action.Unpin)
	case action.Plan:
		err := planning.Show(ctx, c, q.Release, planflags.Preset(q.Preset), func(signed []byte) error {
			plan = signed
			return nil
		})
		return plan, err
	case action.Start:
		return nil, planning.ConfirmAndStart(ctx, c, func(ctx context.Context, v *operator.Operator) (*planning.Plan, error) {
			return planning.Open(ctx, c, v, "the plan", q.Plan, planflags.Preset(""))
		})
	}
	return nil, problem.Usage(fmt.Sprintf("unknown action %q", q.Kind))
}
