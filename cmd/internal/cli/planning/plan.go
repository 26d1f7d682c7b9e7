package planning

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A Plan is a draft with the details that only the command line shows.
type Plan struct {
	*operator.Draft
	Built    *buildverify.Change
	signedBy envelope.Key // zero unless the plan was read from a signed file
}

// allWarnings returns the warnings about the drafted plan and the warnings about the flags.
func (p *Plan) allWarnings(v *operator.Operator) []string {
	out := append(p.Warnings(v), planflags.TransferWarning(p.Plan), p.Plan.Window.Warning(), deadlineWarning(p.Plan, v.Status.Order), expiryWarning(p.Plan, p.Preview))
	return slices.DeleteFunc(out, func(w string) bool { return w == "" })
}

// risks returns the warnings that indicate a risk of this particular plan.
func (p *Plan) risks(v *operator.Operator) []string {
	return slices.DeleteFunc(p.allWarnings(v), func(w string) bool { return slices.Contains(p.Preview.Coverage, w) })
}

// Present prints the whole plan if that is wanted and the output is text. Otherwise it prints the warnings.
func (p *Plan) Present(c *cli.Env, v *operator.Operator, whole bool) {
	if whole && !c.JSON {
		Print(c, v, p)
		return
	}
	for _, w := range p.risks(v) {
		c.Warn("%s", w)
	}
}

// Show prints the plan for a release. If the function save is not nil, Show also signs the
// plan and calls that function with the result.
func Show(ctx context.Context, c *cli.Env, release string, k *planflags.Flags, save func(signed []byte) error) error {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	p, err := DraftVersion(ctx, c, v, release, k)
	if err != nil {
		return err
	}
	if save != nil {
		signed, err := v.SignPlan(p.Draft)
		if err != nil {
			return err
		}
		if err := save(signed); err != nil {
			return err
		}
	}
	return c.Result(p.view(v), func() { Print(c, v, p) })
}

// DraftVersion plans the rollout of a published release, and verifies its build.
func DraftVersion(ctx context.Context, c *cli.Env, v *operator.Operator, name string, k *planflags.Flags) (*Plan, error) {
	var q operator.PlanRequest
	k.Component, q.Version = cli.SplitRelease(name, k.Component) // the defaults depend on the component
	if err := k.ReplaceImmediate(ctx, c, v); err != nil {
		return nil, err
	}
	plan, err := k.PlanFor(c, v)
	if err != nil {
		return nil, err
	}
	planflags.NotePreset(c, k)
	q.Plan = plan
	p, err := Draft(ctx, k, v, q)
	if err == nil {
		p.Built, err = buildverify.Verify(ctx, v, p.Release, "", plan.From, &k.Demand)
	}
	return p, err
}

// Draft plans a rollout to the robots that the flags in k select. It returns an error if the
// release does not state the requirements given with --requires.
func Draft(ctx context.Context, k *planflags.Flags, v *operator.Operator, q operator.PlanRequest) (*Plan, error) {
	q.Selection = k.Selection
	p, err := v.Plan(ctx, q)
	if err != nil {
		return nil, err
	}
	return &Plan{Draft: p}, k.Requires.Check(p.Release)
}

// Open verifies the signed plan in data, and prepares its rollout without starting it. path
// names the plan in errors.
func Open(ctx context.Context, v *operator.Operator, path string, data []byte, k *planflags.Flags) (*Plan, error) {
	if err := k.CheckSigned(); err != nil {
		return nil, err
	}
	plan, sealed, err := rollout.OpenPlan(data, v.Status.Swarm, v.Trust.Roles().Plan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := v.CheckBootstrapped(); err != nil {
		return nil, err
	}
	if left := time.Until(time.Unix(plan.Expires, 0)); left < 0 {
		return nil, fmt.Errorf("%s: %w %s ago", path, rollout.ErrExpired, human.FormatAge(int64(-left.Seconds())))
	}
	if from := v.Swarm().Active(plan.Component); from != plan.From && plan.Choice.Replaces == 0 {
		return nil, problem.New(api.Refused, "create a new plan: starling rollout plan "+plan.Release.Version,
			"%s is outdated: the active release has changed from %s to %s", path, plan.From, from)
	}
	p, err := v.Plan(ctx, operator.PlanRequest{Plan: plan, Signed: sealed, Selection: operator.Selection{Replace: k.Replace}})
	if err != nil {
		return nil, err
	}
	built, err := buildverify.Verify(ctx, v, p.Release, "", plan.From, &k.Demand)
	return &Plan{Draft: p, Built: built, signedBy: sealed.Signatures[0].Key}, err
}

// NoteFrozen warns, if updates are frozen, that no robot will install the release yet.
func NoteFrozen(c *cli.Env, v *operator.Operator) {
	if v.Status.Halted && c.Show != nil {
		c.Warn("updates are frozen (%s), so no robot will update until the freeze is cleared", v.Status.Halt)
	} else if v.Status.Halted {
		c.Warn("updates are frozen (%s), so no robot will install the release until you run: starling freeze --clear", v.Status.Halt)
	}
	for _, w := range v.Status.Warnings {
		if w.Code == "robot_frozen" {
			c.Warn("%s; %s", w.Text, w.Next)
		}
	}
}

// ConfirmAndStart calls the function draft to get a plan. It shows the plan, asks for confirmation,
// and starts the rollout.
func ConfirmAndStart(ctx context.Context, c *cli.Env, draft func(context.Context, *operator.Operator) (*Plan, error)) error {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	if err := v.TakeTurn(ctx); err != nil {
		return err
	}
	p, err := draft(ctx, v)
	if err != nil {
		return err
	}
	NoteFrozen(c, v)
	r, err := Start(ctx, c, v, p.Draft, operator.StartOptions{Confirm: func() error {
		p.Present(c, v, !c.Yes)
		return p.Confirm(c, fmt.Sprintf("Start the rollout of %s %s", p.Plan.Component, p.Plan.Release.Version))
	}})
	if err != nil {
		return err
	}
	return c.Result(follow.NewRolloutResult(r), func() {
		c.Print("Rollout %d (%s): started", r.ID, r.Subject())
		c.Hint("starling rollout watch %d", r.ID)
	})
}

// Start starts a drafted rollout. If another release must be rolled back first, it shows the
// progress of that rollback.
func Start(ctx context.Context, c *cli.Env, v *operator.Operator, p *operator.Draft, o operator.StartOptions) (*node.RolloutView, error) {
	o.AwaitRollback = func(ctx context.Context, id uint64) error {
		r, err := follow.Rollout(ctx, c, v.Client, id, nil)
		if err == nil {
			follow.HintMissing(c, r) // these robots get the new release when they can
		}
		return err
	}
	r, err := v.Start(ctx, p, o)
	if err == nil && v.Status.Rollout == nil && v.Status.Order.Generation > 1 && r.ID > 1 && !c.JSON {
		c.Note("The swarm was re-bootstrapped after the last rollout: that skips one rollout ID, which invalidates commands that were signed before it")
	}
	return r, err
}

// Confirm asks whether to carry out the action that starts the plan's rollout.
func (p *Plan) Confirm(c *cli.Env, action string) error {
	if planflags.IsImmediate(p.Plan) {
		action += " NOW, without canaries or soak times"
	}
	return c.Confirm(action + "?")
}

// endNoticeTimeout is how long the local node may take to learn that a rollout has ended.
const endNoticeTimeout = 3 * time.Second

// RetryImmediate handles the failure of Start for a published release. A rollout with --now lasts
// seconds, so it often ends just before the next one replaces it. RetryImmediate then plans and starts
// the new rollout again. Otherwise it returns the failure.
func RetryImmediate(ctx context.Context, c *cli.Env, v *operator.Operator, k *planflags.Flags, p *Plan, failure error) (*node.RolloutView, error) {
	replaced := p.Plan.Choice.Replaces
	_, published := v.Trust.ReleaseByDigest(p.Release.Digest())
	if replaced == 0 || !k.Immediate(c) || !problem.HasCode(failure, api.Refused) || !published {
		return nil, failure
	}
	limited, cancel := context.WithTimeout(ctx, endNoticeTimeout)
	defer cancel()
	if _, err := operator.Watch(limited, v.Client, replaced, []string{order.RollingOff.String()}, nil); err != nil {
		return nil, failure
	}
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	k.Replace = false
	again, err := DraftVersion(ctx, c, v, p.Release.Target(), k)
	if err != nil {
		return nil, err
	}
	return Start(ctx, c, v, again.Draft, operator.StartOptions{})
}
