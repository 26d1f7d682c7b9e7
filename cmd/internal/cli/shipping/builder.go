package shipping

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A SettingsFunc is called before the build. It returns the settings that the rollout carries, or nil.
type SettingsFunc func(context.Context, *operator.Operator) (*Shipment, error)

// Options are the choices of Run that concern neither the release nor the plan.
type Options struct {
	Detach   bool         // return when the rollout has started
	Logs     bool         // follow the output of the robots' programs
	NoCache  bool         // read every file, and forget what earlier builds have recorded about them
	Settings SettingsFunc // may be nil
}

// Run builds the release that args and o describe, and ships it through the local agent.
func Run(ctx context.Context, c *cli.Env, args []string, o *releasebuild.Flags, k *planflags.Flags, opts Options) error {
	b := &builder{c: c, args: args, flags: o, plan: k}
	generated := k.Immediate(c) && o.Version == "" && o.Built == nil
	if generated {
		v, err := cli.CatchUp(ctx, c)
		if err != nil {
			return err
		}
		o.Version, o.Counter = ownersign.NextVersion(v.Trust, o.Component, max(o.Counter, v.NextCounter(o.Component)))
	}
	done, err := b.prepare(ctx)
	defer done()
	if err != nil {
		return err
	}
	c.Keys().OpenAhead(b.file.home, trust.RoleOperator)
	if o.Built == nil && c.Keys().Signer == "" {
		c.Keys().OpenAhead(b.file.home, trust.RoleOwner)
	}
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	if err := k.ReplaceImmediate(ctx, c, v); err != nil {
		return err
	}
	var carried *Shipment
	if opts.Settings != nil {
		if carried, err = opts.Settings(ctx, v); err != nil {
			return err
		}
	}
	if opts.NoCache {
		err = os.RemoveAll(b.file.home.Path(indexesDir))
	} else {
		err = b.useCache(ctx, v)
	}
	if err != nil {
		return err
	}
	defer b.pooled.release()
	s, err := b.build(ctx, v)
	if err != nil {
		return err
	}
	if b.pooled != nil {
		b.protectThin(ctx, v, s)
	}
	s.Detach, s.settings = opts.Detach, carried
	defer s.File.removeThin(false)
	ship := func() error {
		defer b.pooled.release() // before the logs are followed
		if generated && carried == nil {
			if same, err := s.reportUnchanged(ctx, c, v); same || err != nil {
				return err
			}
		}
		return s.Send(ctx, c, v)
	}
	if opts.Logs {
		return s.withLogs(ctx, c, v, ship)
	}
	return ship()
}

// A builder turns the command line into a Shipment.
type builder struct {
	c     *cli.Env
	args  []string
	flags *releasebuild.Flags
	plan  *planflags.Flags

	// prepare sets these.
	file      Output
	requested *rollout.Plan

	pooled *pooledChunks // nil unless the build is incremental
}

// prepare stages the input and validates it, without contacting the swarm. The caller must call
// done, even after an error.
func (b *builder) prepare(ctx context.Context) (done func(), err error) {
	c, o, done := b.c, b.flags, func() {}
	h, err := c.Home()
	if err != nil {
		return done, err
	}
	if o.Built == nil {
		if done, err = releasebuild.Stage(ctx, c, b.args, o); err != nil {
			return done, err
		}
		spec, err := o.Spec(b.args)
		if err != nil {
			return done, err
		}
		if err := o.PrepareDirectories(ctx, c, spec); err != nil {
			return done, err
		}
	}
	if b.requested, err = b.plan.Plan(time.Now()); err != nil {
		return done, err
	}
	planflags.NotePreset(c, b.plan)
	b.file = newOutput(c, h, o)
	o.Out = b.file.Path
	return done, nil
}

// useSwarm makes builds cover the robots of a swarm.
func (b *builder) useSwarm(ctx context.Context, v *operator.Operator) error {
	b.flags.Robots = v.Roster.Robots()
	b.flags.Carry = func(s *bundle.Spec) (func(), error) { return releasebuild.CarryOver(ctx, b.c, v, s) }
	return b.flags.InheritAdd(ctx, v)
}

// indexesDir is the directory of bundle.Cache.Indexes in the swarm's directory.
const indexesDir = "indexes"

// useCache makes the build incremental, unless the user or other owners need a whole file.
func (b *builder) useCache(ctx context.Context, v *operator.Operator) error {
	if b.file.record == nil || v.Images == "" || !v.Status.Self.Operator {
		return nil
	}
	if alone, err := cosign.SignsAlone(b.c, b.file.home, v.Trust); err != nil || !alone {
		return nil //nolint:nilerr // signing reports the error
	}
	images, err := filepath.Abs(v.Images)
	if err != nil {
		return err
	}
	indexes := b.file.home.Path(indexesDir)
	if b.pooled, err = reservePool(ctx, v, images, b.flags.Component, filepath.Join(indexes, b.flags.Component+".chunks")); err != nil {
		return err
	}
	b.flags.Cache = &bundle.Cache{Pool: string(b.pooled.pool), Has: b.pooled.has, Indexes: indexes}
	return nil
}

// protectThin keeps the chunks that the shipment's file omits available until the file is imported.
func (b *builder) protectThin(ctx context.Context, v *operator.Operator, s *Shipment) {
	if err := b.pooled.check.Save(); err != nil {
		b.c.Warn("the next build will read the stored data again: %v", err)
	}
	b.pooled.narrow(ctx, v)
	s.pooled = b.pooled
	s.complete = func(ctx context.Context) error {
		if !b.pooled.forgetLost() { // an older agent ignores the reservation, and any agent removes a damaged chunk
			return nil
		}
		b.c.Note("Building %s again, because the store has lost some of its data", s.Release.Describe())
		again := *b.flags
		again.Counter = s.Release.Counter
		rel, _, err := releasebuild.Build(ctx, b.c, b.args, &again)
		if err != nil {
			return err
		}
		if b.file.Written(); rel.Ref() != s.Release.Ref() {
			return problem.New(api.Refused, "run the command again", "%s is not signed, because its files have changed since the first build", s.Release.Describe())
		}
		return nil
	}
}

// build checks that the swarm can roll out the release, and then builds it.
func (b *builder) build(ctx context.Context, v *operator.Operator) (*Shipment, error) {
	c, o, k := b.c, b.flags, b.plan
	if err := cmp.Or(v.CheckLevel(k.Selection, k.Metrics != ""), v.CheckWindow(b.requested)); err != nil {
		return nil, err
	}
	if o.Built != nil && !fleetconfig.IsRelease(o.Built) { // a build makes this check itself
		if err := releasebuild.CheckComponentName(ctx, c, o.Component); err != nil {
			return nil, err
		}
	}
	if err := b.useSwarm(ctx, v); err != nil {
		return nil, err
	}
	before, err := awaitReady(ctx, c, v, o, k.Replace)
	if err != nil {
		return nil, err
	}
	if err := v.CheckNeeds(ctx, len(o.Needs)); err != nil { // check before the build, which may be slow
		return nil, err
	}
	rel := o.Built
	if rel == nil {
		if rel, err = releasebuild.BuildOrResume(ctx, c, b.args, o, before); err != nil {
			return nil, err
		}
		b.file.Written()
		if !ownersign.IsGenerated(rel.Ref()) { // such a release is discarded if nothing has changed
			c.Note("Built %s", rel.Describe())
		}
	}
	if rel.Adds() && !releasebuild.IsRemoval(rel.Ref()) && v.Swarm().Active(rel.Component).IsZero() {
		c.Note("The release adds the component %s to the robots", rel.Component)
	}
	return &Shipment{Release: rel, File: b.file, Plan: k, prebuilt: o.Built != nil}, nil
}

// awaitReady waits until the swarm is ready to roll out the release that o describes. It returns
// the result of checkCanShip.
func awaitReady(ctx context.Context, c *cli.Env, v *operator.Operator, o *releasebuild.Flags, replace bool) (before manifest.Ref, err error) {
	if before, err = checkCanShip(ctx, v, o, replace); err != nil {
		return before, err
	}
	if v.Status.Order == nil {
		if err := awaitBootstrap(ctx, c, v.Status, v.Client.Watch); err != nil {
			return before, err
		}
		if err := v.Refresh(ctx); err != nil {
			return before, err
		}
	}
	if err := v.AwaitQuorum(ctx); err != nil {
		return before, err
	}
	_, err = cli.PlanTime(v, c) // reject a wrong clock before the build
	return before, err
}

// checkCanShip checks for problems that would prevent the rollout, so that they are reported before
// the release is signed. If an earlier ship command signed the release but was interrupted before
// the rollout, checkCanShip returns that release. Otherwise it returns the zero value.
func checkCanShip(ctx context.Context, v *operator.Operator, o *releasebuild.Flags, replace bool) (before manifest.Ref, err error) {
	if err := v.CheckCanStart(o.Component, replace); err != nil {
		return before, err
	}
	l, ok := v.Trust.Release(o.Component, o.Version)
	if !ok {
		return before, nil
	}
	if o.Built != nil && o.Built.Ref() != l.Ref {
		return before, releasebuild.AlreadySigned(o, l.Ref)
	}
	if err := v.Swarm().CheckCanReplace(o.Component, l.Ref.Digest); err != nil {
		return before, err
	}
	active := v.Swarm().Active(o.Component)
	if active == l.Ref {
		return before, problem.New(api.Refused, "use a new --version, which also repairs damaged files; robots that missed this release catch up automatically", "%s %s is already the active release", o.Component, o.Version)
	}
	tried, err := v.IsBlocked(ctx, l.Ref.Digest)
	if err != nil {
		return before, err
	}
	if tried {
		return before, problem.New(api.Refused, "use a new --version; to roll out the blocked release anyway, run: starling rollout start "+o.Version+" --allow-blocked --reason TEXT",
			"%s %s is blocked because it was rolled back earlier", o.Component, o.Version)
	}
	if l.Ref.Counter <= active.Counter || (o.Counter != 0 && o.Counter != l.Ref.Counter) {
		return before, releasebuild.AlreadySigned(o, l.Ref)
	}
	return l.Ref, nil
}

// bootstrapTimeout is how long ship waits for the swarm to bootstrap. The operator's node
// bootstraps it 30 seconds after enough robots have joined.
const bootstrapTimeout = 2 * time.Minute

// awaitBootstrap waits for the swarm to bootstrap, but only if a robot runs an adopted program. An
// adopted program is one that was installed before Starling. A release that replaces such a program
// must go to a canary first, but a release shipped before the bootstrap would be installed by all
// robots at once. s is the current status, and the last argument yields later statuses.
func awaitBootstrap(ctx context.Context, c *cli.Env, s *node.Status, all func(context.Context) iter.Seq2[*node.Status, error]) error {
	if s.Order != nil || s.Adopted == 0 {
		return nil
	}
	c.Note("Waiting for the swarm to bootstrap, so that a canary updates first: %s (timeout in %s)\nhint: if no more robots will join, run: starling bootstrap; if robots are rarely on together, run: starling voters set laptop", s.Quorum.Text, human.FormatDuration(bootstrapTimeout))
	short, cancel := context.WithTimeout(ctx, bootstrapTimeout)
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
		return problem.Ended(ctx, "stopped waiting for the bootstrap; nothing was changed")
	}
	return problem.New(api.NoQuorum, "bring more robots online or invite more, or run starling bootstrap for a smaller swarm, or starling voters set laptop if robots are rarely on together; then run this command again",
		"cannot ship, because the swarm is not bootstrapped yet: %s", s.Quorum.Text)
}
