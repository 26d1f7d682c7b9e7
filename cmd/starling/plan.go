package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A shownPlan is a draft with the details that only the command line shows.
type shownPlan struct {
	*operator.Draft
	built     *buildChange
	file      string // the .star file, if the release is not published yet
	emptyOnly bool   // --only was given without a value
}

// allWarnings returns the draft's warnings and those about the flags.
func (p *shownPlan) allWarnings(v *operator.Operator) []string {
	out := []string{}
	if p.emptyOnly {
		out = append(out, "--only is empty, so all robots take part")
	}
	out = append(out, p.Warnings(v)...)
	out = append(out, transferWarning(p.Plan), deadlineWarning(p.Plan), endsBefore(p.Plan, p.Preview))
	return slices.DeleteFunc(out, func(w string) bool { return w == "" })
}

func (c *cli) rolloutPlan() *cobra.Command {
	k := &planFlags{}
	var out, write string
	cmd := &cobra.Command{
		Use:   "plan RELEASE",
		Short: "Show what a rollout would do, in robots and hours, before anything is signed",
		Long: `Show what a rollout of RELEASE would be in this swarm: which robots, in which
order, what the checks can show with so few of them, which robots have no room for it, and
when it could be done at the earliest. A plan that can never be satisfied is refused.

Which robots go first is drawn by lot for each plan, or yours to say (--canary); those that
are off come late. -o signs and keeps this very plan, for rollout start --plan FILE.

--write, which needs no RELEASE, puts the flags into a file with a comment on each. Keep it beside
your code, and ship with it: starling ship PATH --version V --plan FILE.yaml.`,
		Example: `  starling rollout plan 1.5.0 --canary 10% --watch 4h --max-rate 200KiB/s --only-when charging,still
  starling rollout plan --careful --write field.yaml
  starling rollout plan models/2026-05 --batch 2 --floor role=fire:2 -o may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if write != "" {
				if err := c.writePlanFile(k, write); err != nil || len(args) == 0 {
					return err
				}
			} else if len(args) == 0 {
				return usageError("want: starling rollout plan RELEASE; or --write FILE.yaml, for a plan of your own")
			}
			var save func([]byte) error
			next := "starling rollout start " + human.ShellQuote(args[0]) + ", with the same flags"
			if out != "" {
				save = func(signed []byte) error { return writeFile(out, signed, 0o644) }
				next = "starling rollout start --plan " + human.ShellQuote(out)
			}
			if err := c.showPlan(cmd.Context(), args[0], k, save); err != nil {
				return err
			}
			c.next("%s", next)
			return nil
		},
	}
	k.flags(cmd)
	cmd.Flags().StringVarP(&out, "out", "o", "", "sign the plan and write it to this `file`")
	cmd.Flags().StringVar(&k.file, "plan", "", "a `FILE.yaml` with flags of the plan")
	cmd.Flags().StringVar(&write, "write", "", "write the flags, with what each means, to this `FILE.yaml`, for --plan")
	return cmd
}

// showPlan prints the plan for a release. If save is not nil, it signs the plan and passes it to save.
func (c *cli) showPlan(ctx context.Context, release string, k *planFlags, save func(signed []byte) error) error {
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	p, err := c.draft(ctx, v, release, k)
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
	return c.answer(p.view(v), func() { c.sayPlan(v, p) })
}

// draft makes a plan of the flags for a release of this swarm.
func (c *cli) draft(ctx context.Context, v *operator.Operator, name string, k *planFlags) (*shownPlan, error) {
	now, err := today(v, c)
	if err != nil {
		return nil, err
	}
	plan, err := k.plan(now)
	if err != nil {
		return nil, err
	}
	c.notePreset(k)
	q := operator.PlanRequest{Plan: plan}
	plan.Component, q.Version = splitRelease(name, plan.Component)
	p, err := k.draft(ctx, v, q)
	if err == nil {
		p.built, err = c.verifyBuild(ctx, v, p.Release, "", plan.From, &k.demand)
	}
	return p, err
}

// draft plans a rollout with the selection and the requirements of the flags.
func (k *planFlags) draft(ctx context.Context, v *operator.Operator, q operator.PlanRequest) (*shownPlan, error) {
	q.Selection = k.Selection
	p, err := v.Plan(ctx, q)
	if err != nil {
		return nil, err
	}
	return &shownPlan{Draft: p, file: q.File, emptyOnly: k.emptyOnly}, k.requires.standIn(p.Release)
}

// maxSignedBytes bounds a file that holds a signed plan or test result.
const maxSignedBytes = 1 << 20

// openPlan drafts the rollout of a signed plan. path names the plan in errors.
func (c *cli) openPlan(ctx context.Context, v *operator.Operator, path string, data []byte, k *planFlags) (*shownPlan, error) {
	plan, sealed, err := rollout.OpenPlan(data, v.Status.Swarm, v.Trust.Roles().Plan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := v.CheckBootstrapped(); err != nil {
		return nil, err
	}
	if left := time.Until(time.Unix(plan.Expires, 0)); left < 0 {
		return nil, fmt.Errorf("%s: %w %s ago", path, rollout.ErrExpired, age(int64(-left.Seconds())))
	}
	if from := v.Swarm().Active(plan.Component); from != plan.From && plan.Choice.Replaces == 0 {
		return nil, problem(api.Refused, "make a new plan: starling rollout plan "+plan.Release.Version,
			"%s was made when %s was active, now it is %s", path, plan.From, from)
	}
	p, err := v.Plan(ctx, operator.PlanRequest{Plan: plan, Signed: sealed, Selection: operator.Selection{Replace: k.Replace}})
	if err != nil {
		return nil, err
	}
	built, err := c.verifyBuild(ctx, v, p.Release, "", plan.From, &k.demand)
	return &shownPlan{Draft: p, built: built}, err
}

// errPlanArgs is the complaint about a start that names nothing, or two things.
var errPlanArgs = errors.New("want either a RELEASE and flags, or --plan FILE without flags of a plan")
