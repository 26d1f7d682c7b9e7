package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func (c *cli) rolloutStart() *cobra.Command {
	k := &planFlags{}
	var file string
	cmd := &cobra.Command{
		Use:   "start [RELEASE | --plan FILE]",
		Short: "Start a rollout, after showing its plan and asking",
		Long: `Sign a plan for RELEASE, or take the one that rollout plan -o wrote, and start it.
Without --yes the plan is shown first, and you are asked. From then on the swarm
carries it through by itself, also when this laptop is gone.`,
		Example: `  starling rollout start 1.5.0
  starling rollout start 1.5.0 --canary 10% --watch 30m --yes
  starling rollout start --plan may.plan`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isPlanFile(file) {
				k.file, file = file, ""
			}
			if (len(args) == 1) == (file != "") {
				return usageError(errPlanArgs.Error())
			}
			c.openAhead(trust.RoleOperator)
			v, err := c.look(cmd.Context())
			if err != nil {
				return err
			}
			defer v.close()
			var p *draftPlan
			if file != "" {
				if p, err = readPlan(cmd.Context(), v, file); err == nil {
					p.built, err = c.verifyBuild(cmd.Context(), v, p.release, "", p.plan.From, &k.demand)
				}
			} else {
				p, err = c.draft(cmd.Context(), v, args[0], k)
			}
			if err != nil {
				return err
			}
			c.noteFrozen(v)
			p.wish.Replace = k.Replace
			r, err := c.startAsked(cmd.Context(), v, p)
			if err != nil {
				return err
			}
			return c.answer(schemaed(r), func() {
				c.say("rollout %d of %s %s has started", r.ID, r.Component, &r.Release)
				c.next("starling rollout watch %d", r.ID)
			})
		},
	}
	k.flags(cmd)
	cmd.Flags().StringVar(&file, "plan", "", "a signed plan, from rollout plan -o `FILE`; or with a RELEASE a FILE.yaml with flags of the plan")
	return cmd
}

// noteFrozen says, before a person signs for a release, that no robot takes it while updates are frozen.
func (c *cli) noteFrozen(v *view) {
	if v.status.Halted {
		c.note("updates are frozen: %s; robots switch to it when starling freeze --clear has ended that", v.status.Halt)
	}
}

// A rolloutDoc is one rollout as a document.
type rolloutDoc struct {
	Schema string `json:"schema"`
	*node.RolloutView
}

func schemaed(r *node.RolloutView) rolloutDoc { return rolloutDoc{"starling.rollout/v1", r} }

// startAsked shows a plan, asks, and starts it.
func (c *cli) startAsked(ctx context.Context, v *view, p *draftPlan) (*node.RolloutView, error) {
	if err := v.mayStart(p.plan.Component, p.plan.Choice.Replaces != 0 || p.takesBack(v) != nil); err != nil {
		return nil, err
	}
	if err := c.awaitQuorum(ctx, v); err != nil {
		return nil, err
	}
	if !c.yes {
		if !c.json {
			c.sayPlan(v, p)
		}
		if err := c.confirm(fmt.Sprintf("Start the rollout of %s %s?", p.plan.Component, p.plan.Release.Version)); err != nil {
			return nil, err
		}
	} else {
		for _, w := range p.warnings(v) {
			c.note("warning: %s", w)
		}
	}
	if err := c.endOpen(ctx, v, p); err != nil {
		return nil, err
	}
	c.warnUnserved(ctx, v, p)
	h, err := c.home()
	if err != nil {
		return nil, err
	}
	sayPacks := c.makePacks(ctx, v, p)
	r, err := c.start(ctx, v, p, h)
	if err == nil {
		sayPacks()
	}
	return r, err
}

// warnUnserved says that nobody here serves what is to be rolled out.
func (c *cli) warnUnserved(ctx context.Context, v *view, p *draftPlan) {
	all, err := v.client.Releases(ctx)
	if err != nil {
		return // the start itself will say what is wrong with the agent
	}
	for _, r := range all.Releases {
		if r.Digest == p.plan.Release.Digest && len(r.Held) < len(p.release.Variants) {
			c.note("warning: this node serves %d of %d images of it; starling release import FILE.star", len(r.Held), len(p.release.Variants))
		}
	}
}

// start signs the plan and the word for it, and returns when the swarm has begun.
func (c *cli) start(ctx context.Context, v *view, p *draftPlan, h home) (*node.RolloutView, error) {
	key, err := c.openKey(h, "operator")
	if err != nil {
		return nil, err
	}
	if p.sealed == nil {
		p.sealed = p.plan.Seal().Sign(key)
	}
	in := rollout.Intent{
		Format: rollout.IntentFormat, Swarm: v.status.Swarm, Verb: rollout.VerbStart, Plan: p.sealed.Digest(), Extract: p.extract.Digest(),
	}
	s := &rollout.Start{Plan: p.sealed.Encode(), Release: p.doc, Extract: p.extract}
	if p.plan.From.Counter > p.plan.Release.Counter {
		if _, s.From, err = v.document(ctx, p.plan.From); err != nil {
			return nil, err
		}
	}
	err = c.signWithCounter(h, "intent", func(n uint64) error {
		in.Counter = n
		s.Intent = in.Seal().Sign(key).Encode()
		_, err := c.propose(ctx, v, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: s})
		return err
	})
	if err != nil {
		return nil, c.secondStart(ctx, v, p, err)
	}
	if o := v.status.Order; v.status.Rollout == nil && o.Generation > 1 && !c.json {
		c.note("the swarm has started anew since the last rollout: %s", skipsNumbers)
	}
	digest := p.sealed.Digest().String()
	return c.until(ctx, v.client, func(r *node.RolloutView) bool { return r.Plan == digest })
}

// skipsNumbers explains the gaps between the numbers of rollouts.
const skipsNumbers = "each new start skips a number, so that no command from before it counts after it"

// secondStart says who was first, if the swarm has refused a start for that of a colleague.
func (c *cli) secondStart(ctx context.Context, v *view, p *draftPlan, refusal error) error {
	if len(v.trust.Operator().Keys) == 1 || problemOf(refusal).Code != api.Refused {
		return refusal
	}
	short, cancel := context.WithTimeout(ctx, 3*time.Second) // voters know it before the agent does
	defer cancel()
	theirs := func(r *node.RolloutView) bool { return !r.Final && latest(v.status, r.ID) == nil }
	if _, err := c.until(short, v.client, theirs); err != nil || v.load(ctx) != nil {
		return refusal
	}
	return cmp.Or(v.mayStart(p.plan.Component, false), refusal)
}

// until waits for the agent to see a rollout that is as it should be.
func (c *cli) until(ctx context.Context, cl *api.Client, is func(*node.RolloutView) bool) (*node.RolloutView, error) {
	for s, err := range cl.Watch(ctx) {
		if err != nil {
			return nil, err
		}
		if s.Rollout != nil && is(s.Rollout) {
			return s.Rollout, nil
		}
		for i := range s.Beside {
			if is(&s.Beside[i]) {
				return &s.Beside[i], nil
			}
		}
	}
	return nil, ended(ctx, unheard)
}

// sendCommand signs an operator's word on the rollout that the swarm knows last, and
// brings it there.
func (c *cli) sendCommand(ctx context.Context, v *view, in rollout.Intent) error {
	h, err := c.home()
	if err != nil {
		return err
	}
	key, err := c.openKey(h, "operator")
	if err != nil {
		return err
	}
	if in.Swarm = v.status.Swarm; in.Format == 0 {
		in.Format = rollout.IntentFormat
	}
	return c.signWithCounter(h, "intent", func(n uint64) error {
		in.Counter = n
		_, err := c.propose(ctx, v, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(key).Encode()})
		return err
	})
}
