package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func (c *cli) shipCommand() *cobra.Command {
	o, k := &buildOptions{}, &planFlags{}
	var detach bool
	cmd := &cobra.Command{
		Use:   "ship [PATH] --version V",
		Short: "Build, sign, seed and roll out a directory, and watch it; asks once",
		Long: `Do in one go what release build, release sign, release import, rollout start and
rollout watch do. The plan is shown, and you are asked once. It ends when the
rollout is over or held; Ctrl-C leaves the watch, and the rollout goes on.

If PATH is a .star file, that release is signed if necessary, imported and rolled out.
It needs no --version, and flags that would change it are refused.

In a swarm that has not started yet the release becomes what robots run first; where
robots run programs that were adopted, it waits for the start instead.

With --component agent it updates Starling itself: name its package, or a starlingd,
for each kind of processor. Programs go on meanwhile.`,
		Example: `  starling ship ./build --version 1.5.0 --run "bin/nav --safe" --bench
  starling ship --variant mk1=./arm,model=mk1 --variant mk2=./x86,model=mk2 --version 1.5.0
  starling ship --component agent starling_1.1.0_arm64.deb starling_1.1.0_amd64.deb --version 1.1.0`,
		Args:        cobra.ArbitraryArgs,
		Annotations: endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.useBuilt(cmd, args); err != nil {
				return err
			}
			k.component = o.component
			return c.ship(cmd.Context(), args, o, k, detach)
		},
	}
	o.flags(cmd)
	k.flags(cmd)
	cmd.Flags().StringVar(&k.file, "plan", "", "a `FILE.yaml` with flags of the plan, kept beside the code; rollout plan --write makes one")
	cmd.Flags().StringVarP(&o.out, "out", "o", "", "keep the .star `file` (default COMPONENT-VERSION.star in the swarm's directory)")
	cmd.Flags().BoolVar(&detach, "detach", false, "end when the rollout has started")
	return cmd
}

func (c *cli) ship(ctx context.Context, args []string, o *buildOptions, k *planFlags, detach bool) error {
	h, err := c.home()
	if err != nil {
		return err
	}
	spec := &bundle.Spec{}
	if o.built == nil {
		done, err := c.stage(ctx, args, o)
		defer done()
		if err != nil {
			return err
		}
		// What would stop it later is found before anything is signed.
		if spec, err = o.form(args); err != nil {
			return err
		}
		if err := shippable(ctx, spec); err != nil {
			return err
		}
	}
	if _, err := k.plan(time.Now()); err != nil {
		return err
	}
	c.notePreset(k)
	if o.out == "" {
		o.out = h.path(o.component + "-" + o.version + ".star")
	}
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	if err := v.CheckLevel(k.Selection, k.metrics != ""); err != nil {
		return err
	}
	o.robots = v.Roster.Robots()
	before, now, err := c.awaitTurn(ctx, v, o, k.Replace)
	if err != nil {
		return err
	}
	if err := v.CheckNeeds(ctx, len(o.needs)); err != nil { // a build may take long
		return err
	}
	o.carry = func(s *bundle.Spec) (func(), error) { return c.carry(ctx, h, v, s) }
	rel := o.built
	if rel == nil {
		if rel, err = c.buildAgain(ctx, args, o, before); err != nil {
			return err
		}
		c.note("built %s", rel.Describe())
	}
	built, err := c.verifyBuild(ctx, v, rel, o.out, v.Swarm().Active(rel.Component), &k.demand)
	if err != nil {
		return err
	}
	c.noteFrozen(v)
	if v.Status.Order == nil {
		return c.shipFirst(ctx, o)
	}
	plan, err := k.plan(now)
	if err != nil {
		return err
	}
	p, err := k.draft(ctx, v, operator.PlanRequest{Plan: plan, File: o.out})
	if err != nil {
		return err
	}
	if p.built = built; !c.json {
		c.sayPlan(v, p)
	}
	r, err := c.start(ctx, v, p.Draft, operator.StartOptions{
		Confirm: func() error {
			return c.confirm(fmt.Sprintf("Sign %s %s and roll it out to %d robots?", rel.Component, rel.Version, p.Preview.Robots))
		},
		Publish: func(ctx context.Context) error { return c.signAndImport(ctx, v, o, now) },
	})
	if err != nil {
		return err
	}
	if detach {
		return c.answer(schemaed(r), func() { c.next("starling rollout watch %d", r.ID) })
	}
	r, err = c.follow(ctx, v.Client, r.ID, []string{"held"})
	if err != nil {
		return err
	}
	c.sayNext(r)
	return outcomeOf(r)
}

// awaitTurn returns when a rollout of what o names could begin, with the date to sign it with
// and what mayShip returns.
func (c *cli) awaitTurn(ctx context.Context, v *operator.Operator, o *buildOptions, replace bool) (before manifest.Ref, now time.Time, err error) {
	if before, err = mayShip(ctx, v, o, replace); err != nil {
		return before, now, err
	}
	if v.Status.Order == nil {
		if err := c.awaitStart(ctx, v.Status, v.Client.Watch); err != nil {
			return before, now, err
		}
		if err := v.Refresh(ctx); err != nil {
			return before, now, err
		}
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return before, now, err
	}
	now, err = today(v, c)
	return before, now, err
}

// mayShip finds what would refuse the rollout after everything was signed. It returns the
// release if an earlier ship has signed it and was ended before its rollout; else zero.
func mayShip(ctx context.Context, v *operator.Operator, o *buildOptions, replace bool) (before manifest.Ref, err error) {
	if err := v.CheckCanStart(o.component, replace); err != nil {
		return before, err
	}
	l, ok := v.Trust.Release(o.component, o.version)
	if !ok {
		return before, nil
	}
	if o.built != nil && o.built.Ref() != l.Ref {
		return before, signedAlready(o, l.Ref)
	}
	if err := v.Swarm().CheckNotRollingOut(o.component, l.Ref.Digest); err != nil {
		return before, err
	}
	active := v.Swarm().Active(o.component)
	if active == l.Ref {
		return before, problem(api.Refused, "ship the next one under a new --version", "%s %s is what the swarm runs already; robots that missed it catch up", o.component, o.version)
	}
	tried, err := v.IsBlocked(ctx, l.Ref.Digest)
	if err != nil {
		return before, err
	}
	if tried {
		return before, problem(api.Refused, "build it with a new --version; to let this very one out again: starling rollout start "+o.version+" --allow-blocked --reason TEXT",
			"%s %s was taken back before, and is blocked", o.component, o.version)
	}
	if l.Ref.Counter <= active.Counter || (o.counter != 0 && o.counter != l.Ref.Counter) {
		return before, signedAlready(o, l.Ref)
	}
	return l.Ref, nil
}

func signedAlready(o *buildOptions, r manifest.Ref) error {
	return problem(api.Refused, "build it with a new --version, or roll out that one: starling rollout start "+o.version,
		"%s %s is signed already (%s)", o.component, o.version, r.Digest.Short())
}

// buildAgain builds the release. If it was signed before, ship goes on from there, provided
// that the bytes are still the same: those that are signed stay where they are otherwise.
func (c *cli) buildAgain(ctx context.Context, args []string, o *buildOptions, before manifest.Ref) (*manifest.Release, error) {
	if before == (manifest.Ref{}) {
		rel, _, err := c.build(ctx, args, o)
		return rel, err
	}
	again := *o
	again.counter, again.out = before.Counter, o.out+".again"
	if o.source == "" { // the repository may have moved on, and the bytes not
		again.saidBefore = sourceIn(o.out, before)
	}
	defer os.Remove(again.out)
	rel, _, err := c.build(ctx, args, &again)
	if err != nil {
		return nil, err
	}
	if rel.Ref() != before {
		return nil, signedAlready(o, before)
	}
	c.note("%s %s was signed before, and not rolled out: going on from there", o.component, o.version)
	return rel, os.Rename(again.out, o.out)
}

// shipFirst makes the release what robots run first.
func (c *cli) shipFirst(ctx context.Context, o *buildOptions) error {
	if err := c.confirm(fmt.Sprintf("Sign %s %s as what this swarm starts with?", o.component, o.version)); err != nil {
		return err
	}
	out, err := c.sign(ctx, o.out)
	if err != nil {
		return err
	}
	if err := c.importFile(ctx, o.out); err != nil {
		return err
	}
	return c.answer(out, func() {
		c.say("%s %s is signed and served here: robots install it when they join, and when the swarm has started", o.component, o.version)
		c.next("starling invite; for a swarm of fewer than four robots, when they have joined: starling begin")
	})
}

func (c *cli) signAndImport(ctx context.Context, v *operator.Operator, o *buildOptions, now time.Time) error {
	file := o.out
	if o.built != nil {
		if published, err := isPublished(ctx, v, o.built, now); err != nil {
			return err
		} else if published {
			return c.importFile(ctx, file)
		}
	}
	out, err := c.sign(ctx, file)
	if err != nil {
		return err
	}
	c.note("signed; %s", out.Text)
	if !out.Published {
		return problem(api.NoQuorum, "when enough deciding robots are on: starling release import "+human.ShellQuote(file)+", then starling rollout start "+out.Release.Version,
			"the release is signed, but the swarm does not have it yet: %s", out.Text)
	}
	return c.importFile(ctx, file)
}

func (c *cli) importFile(ctx context.Context, file string) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	out, err := c.importBy(ctx, cl, file)
	if err != nil {
		return err
	}
	c.note("%s", out.Text)
	return nil
}

// startTime is how long ship waits for the first generation: the operator's node starts it
// half a minute after enough robots are there.
const startTime = 2 * time.Minute

// awaitStart returns when the swarm has started, if robots run the programs that they had
// before Starling. What a swarm starts with all robots install at once; there a release must
// come to a canary first. s is the status now, all are those from here on.
func (c *cli) awaitStart(ctx context.Context, s *node.Status, all func(context.Context) iter.Seq2[*node.Status, error]) error {
	if s.Order != nil || s.Adopted == 0 {
		return nil
	}
	c.note("waiting for the swarm to start, so that a canary goes first: %s; if there are no more robots: starling begin", s.Quorum.Text)
	short, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for now, err := range all(short) {
		if err != nil {
			return err
		}
		if s = now; s.Order != nil {
			return nil
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ended(ctx, "nothing was done")
	}
	return problem(api.NoQuorum, "switch on robots that are off, or let more in; for a smaller swarm: starling begin; then run it again",
		"nothing was done, for the swarm has not started: %s", s.Quorum.Text)
}
