package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A draftPlan is a plan and what this swarm makes of it.
type draftPlan struct {
	plan     *rollout.Plan
	sealed   *envelope.Envelope // nil until it is signed
	release  *manifest.Release
	doc      []byte // the encoded release
	extract  rollout.Extract
	preview  *rollout.Preview
	wish     selectionFlags // what a person decides of the robots
	away     []string       // robots of it that this machine does not hear now
	loose    member.Set     // pinned robots whose starling may be too old for pins
	lacks    []shortage     // what the release needs and robots lack
	lack     member.Set     // these robots and those without room: they come last
	stuck    member.Set     // those of them that cannot switch while the rollout is open
	room     node.Room      // as robots say; zero before they are asked
	star     string         // the .star file with the images, while the agent does not have them
	cost     cost
	facts    *node.Facts // as robots say; nil before they are asked
	measured *measuredBy // if the plan watches metrics
	built    *buildChange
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
			v, err := c.look(cmd.Context())
			if err != nil {
				return err
			}
			defer v.close()
			p, err := c.draft(cmd.Context(), v, args[0], k)
			if err != nil {
				return err
			}
			if out != "" {
				if err := c.savePlan(p, out); err != nil {
					return err
				}
			}
			return c.answer(p.view(v), func() {
				c.sayPlan(v, p)
				if out != "" {
					c.next("starling rollout start --plan %s", human.ShellQuote(out))
				} else {
					c.next("starling rollout start %s, with the same flags", human.ShellQuote(args[0]))
				}
			})
		},
	}
	k.flags(cmd)
	cmd.Flags().StringVarP(&out, "out", "o", "", "sign the plan and write it to this `file`")
	cmd.Flags().StringVar(&k.file, "plan", "", "a `FILE.yaml` with flags of the plan")
	cmd.Flags().StringVar(&write, "write", "", "write the flags, with what each means, to this `FILE.yaml`, for --plan")
	return cmd
}

// savePlan signs a plan and writes it down.
func (c *cli) savePlan(p *draftPlan, path string) error {
	h, err := c.home()
	if err != nil {
		return err
	}
	key, err := c.openKey(h, "operator")
	if err != nil {
		return err
	}
	p.sealed = p.plan.Seal().Sign(key)
	return writeFile(path, p.sealed.Encode(), 0o644)
}

// draft makes a plan of the flags for a release of this swarm.
func (c *cli) draft(ctx context.Context, v *view, name string, k *planFlags) (*draftPlan, error) {
	now, err := v.today(c)
	if err != nil {
		return nil, err
	}
	plan, err := k.plan(now)
	if err != nil {
		return nil, err
	}
	c.notePreset(k)
	if err := v.started(); err != nil {
		return nil, err
	}
	comp, version := splitRelease(name, plan.Component)
	l, err := v.find(comp, version)
	if err != nil {
		return nil, err
	}
	plan.Swarm, plan.Component, plan.Release, plan.From = v.status.Swarm, comp, l.Ref, v.active(comp)
	if plan.From.Digest == plan.Release.Digest {
		return nil, problem(api.Refused, "starling status", "%s %s is active already", comp, version)
	}
	p, err := completeDraft(ctx, v, &draftPlan{plan: plan, wish: k.selectionFlags})
	if err == nil {
		p.built, err = c.verifyBuild(ctx, v, p.release, "", plan.From, &k.demand)
	}
	return p, err
}

// draftUnsigned makes the plan for a release that is not signed yet, and finds what is
// wrong with it. Its extract must be made again when the release is signed.
// star is the file that it is in.
func draftUnsigned(ctx context.Context, v *view, now time.Time, rel *manifest.Release, star string, k *planFlags) (*draftPlan, error) {
	plan, err := k.plan(now)
	if err != nil {
		return nil, err
	}
	plan.Swarm, plan.Component, plan.Release, plan.From = v.status.Swarm, rel.Component, rel.Ref(), v.active(rel.Component)
	return checkDraft(ctx, v, &draftPlan{plan: plan, release: rel, star: star, wish: k.selectionFlags})
}

// maxSignedBytes bounds a file that holds a signed plan or test result.
const maxSignedBytes = 1 << 20

// readPlan opens a signed plan for this swarm, now.
func readPlan(ctx context.Context, v *view, path string) (*draftPlan, error) {
	data, err := bounded.ReadFile(path, "a signed plan", maxSignedBytes)
	if err != nil {
		return nil, fmt.Errorf("read the plan: %w", err)
	}
	plan, sealed, err := rollout.OpenPlan(data, v.status.Swarm, v.trust.Roles().Plan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := v.started(); err != nil {
		return nil, err
	}
	if left := time.Until(time.Unix(plan.Expires, 0)); left < 0 {
		return nil, fmt.Errorf("%s: %w %s ago", path, rollout.ErrExpired, age(int64(-left.Seconds())))
	}
	if from := v.active(plan.Component); from != plan.From && plan.Choice.Replaces == 0 {
		return nil, problem(api.Refused, "make a new plan: starling rollout plan "+plan.Release.Version,
			"%s was made when %s was active, now it is %s", path, plan.From, from)
	}
	return completeDraft(ctx, v, &draftPlan{plan: plan, sealed: sealed})
}

// completeDraft fills in the signed release, the extract and the preview.
func completeDraft(ctx context.Context, v *view, p *draftPlan) (*draftPlan, error) {
	var err error
	if p.release, p.doc, err = v.document(ctx, p.plan.Release); err != nil {
		return nil, err
	}
	return checkDraft(ctx, v, p)
}

// checkDraft fills in the extract and the preview, and refuses what cannot be.
func checkDraft(ctx context.Context, v *view, p *draftPlan) (*draftPlan, error) {
	all, err := v.client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.askRobots(ctx, v); err != nil {
		return nil, err
	}
	if err := p.mistakenAgent(ctx, v, all); err != nil {
		return nil, err
	}
	if p.plan.Release.Counter > p.plan.From.Counter { // going back waits for nothing
		p.lacks, p.lack, p.stuck = shortages(v, p.release, p.withAgents(all))
	}
	p.fullGoLate(v)
	planner, isNew := p.planner(ctx, v, all), p.preview == nil && p.sealed == nil
	switch {
	case isNew:
		if err = metricsReadBy(len(p.plan.Metrics) > 0, v.status); err == nil {
			err = planner.Choose(p.plan)
		}
	case p.plan.Choice.Replaces != 0 && p.sealed == nil:
		err = planner.Rebase(p.plan)
	}
	if err != nil {
		return nil, err
	}
	if err = p.wish.requires.standIn(p.release); err != nil {
		return nil, err
	}
	if err = mayFollow(ctx, v, p); err != nil {
		return nil, err
	}
	if p.extract, err = rollout.NewExtract(p.plan, p.release, v.roster, v.rosterRef, v.trust.Ref().Digest); err != nil {
		return nil, err
	}
	if err = needsRead(ctx, v.client, v.status, len(p.release.Needs)); err != nil {
		return nil, err
	}
	if isNew {
		p.preview, err = planner.Divide(p.plan, p.extract)
	} else {
		p.preview, err = rollout.NewPreview(p.plan, p.extract, v.swarm().Voters())
	}
	if err != nil {
		return nil, err
	}
	p.lacks = among(p.lacks, v.roster.Names(taking(p.preview)))
	p.askMeasured(ctx, v)
	if err := errors.Join(fits(v, p), needsFit(v, p), needsHere(v, p), transferFits(v, p.plan)); err != nil {
		return nil, err
	}
	p.away = away(all, p.preview)
	p.loose = loose(v.swarm().Pinned(p.plan.Component), all)
	p.cost, err = p.costOf(ctx, v, all)
	return p, err
}

// errPlanArgs is the complaint about a start that names nothing, or two things.
var errPlanArgs = errors.New("want either a RELEASE and flags, or --plan FILE without flags of a plan")
