package shipping

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/logtail"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A Shipment is a release that has been built, and is ready to be signed and rolled out.
type Shipment struct {
	Release *manifest.Release
	File    Output
	Plan    *planflags.Flags
	Detach  bool
	// Started is called when the rollout has started. It may be nil.
	Started func(*node.RolloutView)
	// Verify is called before the release is signed, and again before it is imported. An error means that
	// the release is out of date. It may be nil.
	Verify func(context.Context) error

	settings *Shipment     // the settings that the rollout carries, or nil
	prebuilt bool          // the user has supplied the file, which may be signed already
	noPacks  bool          // the node lacks the active release
	pooled   *pooledChunks // the chunks that the file omits, or nil
	// complete is called before signing, and adds the chunks to a thin file that the store has lost. It may be nil.
	complete func(context.Context) error
	// starting is called after the last prompt, before the rollout starts. It may be nil.
	starting func()
	// follow replaces everything after the start of the rollout. It may be nil.
	follow func(*node.RolloutView) error
}

// Send shows the plan and asks for confirmation. It then signs the release, rolls it out, and
// follows the rollout unless Detach is set.
func (s *Shipment) Send(ctx context.Context, c *cli.Env, v *operator.Operator) error {
	rel, file, k := s.Release, s.File, s.Plan
	built, err := buildverify.Verify(ctx, v, rel, file.Path, v.Swarm().Active(rel.Component), &k.Demand)
	if err != nil {
		return err
	}
	subject := rel.Component + " " + rel.Version
	if settings := s.settings; settings != nil {
		demand := k.Demand
		demand.SkipLockfiles() // settings have none
		if _, err := buildverify.Verify(ctx, v, settings.Release, settings.File.Path, v.Swarm().Active(fleetconfig.Component), &demand); err != nil {
			return err
		}
		k.Selection.Settings = settings.Release.Ref()
		subject += " with " + fleetconfig.DescribeVersion(settings.Release.Version)
	}
	planning.NoteFrozen(c, v)
	if v.Status.Order == nil {
		if w, err := v.DeliveryWarning(ctx); err != nil {
			return err
		} else if w != "" {
			c.Warn("%s", w)
		}
		return s.shipFirst(ctx, c)
	}
	plan, err := k.PlanFor(c, v)
	if err != nil {
		return err
	}
	p, err := planning.Draft(ctx, k, v, operator.PlanRequest{Plan: plan, File: file.Path})
	if err != nil {
		return err
	}
	if p.Release.Ref() != rel.Ref() { // the checks above were of rel
		return problem.New(api.Refused, "run the command again with a different --out file", "%s was overwritten while it was being shipped", file.Path)
	}
	p.Built = built
	p.Present(c, v, !k.Unattended(c))
	r, err := planning.Start(ctx, c, v, p.Draft, operator.StartOptions{
		Confirm: func() error {
			if k.Unattended(c) {
				return nil
			}
			action := fmt.Sprintf("Sign %s and roll it out to %s", subject, human.Count(p.Preview.Robots, "robot"))
			if c.Show != nil && fleetconfig.IsRelease(rel) { // most of the robots do not notice it
				action = "Apply this change as " + fleetconfig.DescribeVersion(rel.Version)
			}
			if old := v.Swarm().OpenRollout(rel.Component); old != nil {
				action += fmt.Sprintf(" in place of rollout %d (%s)", old.ID, old.Subject())
			}
			return p.Confirm(c, action)
		},
		Publish: func(ctx context.Context) error {
			err := s.signAndImport(ctx, c, v, time.Unix(plan.Created, 0))
			if err == nil && s.starting != nil {
				s.starting()
			}
			return err
		},
		NoPacks: s.noPacks,
	})
	if err != nil {
		r, err = planning.RetryImmediate(ctx, c, v, k, p, err)
	}
	if err != nil {
		return err
	}
	file.removeThin(true)
	for _, x := range []*Shipment{s, s.settings} {
		if x != nil && x.Started != nil {
			x.Started(r)
		}
	}
	if s.follow != nil {
		return s.follow(r)
	}
	file.removeObsolete(ctx, v.Client)
	return s.await(ctx, c, v, r)
}

// await follows the shipment's rollout unless Detach is set, and prints the command's result.
func (s *Shipment) await(ctx context.Context, c *cli.Env, v *operator.Operator, r *node.RolloutView) (err error) {
	file, k := s.File, s.Plan
	s.pooled.release()
	if s.Detach {
		follow.NoteIfNeeded(ctx, c, v.Client)
		return c.Result(follow.NewRolloutResult(r), func() {
			if c.Hint("starling rollout watch %d", r.ID); c.Show != nil {
				c.Print("Rollout %d has started.", r.ID)
			}
		})
	}
	r, err = follow.Rollout(ctx, c, v.Client, r.ID, []string{order.Held.String()})
	if err != nil {
		return err
	}
	file.quiet = !c.Verbose            // the rollout's result stays the last line
	file.removeObsolete(ctx, v.Client) // the rollback target has changed
	if k.Immediate(c) && !c.JSON && r.StatusValue() != order.Finished {
		if err := logtail.ShowFailure(ctx, c, v.Client, r); err != nil {
			c.Warn("cannot read the program's output: %s", problem.Of(err).Reason)
		}
	}
	follow.HintNext(c, r)
	return follow.OutcomeOf(r)
}

// shipFirst signs and imports the initial release of a swarm that has not been bootstrapped.
func (s *Shipment) shipFirst(ctx context.Context, c *cli.Env) error {
	rel, file := s.Release, s.File
	if err := c.Confirm(fmt.Sprintf("Sign %s %s as the swarm's initial release?", rel.Component, rel.Version)); err != nil {
		return err
	}
	out, err := s.sign(ctx)
	if err != nil {
		return err
	}
	if err := importFile(ctx, c, file.Path); err != nil {
		return err
	}
	if file.removeThin(true) {
		out.File = ""
	}
	return c.Result(out, func() {
		c.Print("%s %s is signed and ready. When the swarm is bootstrapped, all robots install it at once, without canaries.", rel.Component, rel.Version)
		c.Hint("the swarm bootstraps by itself once four robots have joined (starling invite); with fewer, run: starling bootstrap")
	})
}

func (s *Shipment) signAndImport(ctx context.Context, c *cli.Env, v *operator.Operator, now time.Time) error {
	if s.settings != nil {
		if err := s.settings.signAndImport(ctx, c, v, now); err != nil {
			return err
		}
	}
	rel, file := s.Release, s.File
	if s.prebuilt {
		if published, err := isPublished(ctx, v, rel, now); err != nil {
			return err
		} else if published {
			return importFile(ctx, c, file.Path)
		}
	}
	if err := s.verify(ctx); err != nil {
		return err
	}
	out, err := s.sign(ctx)
	if err != nil {
		return err
	}
	if !out.Published {
		return problem.Because(cause.ShipNeedsQuorum, api.NoQuorum, "when the swarm has quorum (to get one now: starling voters set laptop), run: starling release import "+human.ShellQuote(file.Path)+", then starling rollout start "+out.Release.Version,
			"the release is signed, but the voters have not accepted it yet: %s", out.Text)
	}
	if err := s.verify(ctx); err != nil {
		return err
	}
	if c.Show == nil {
		c.Note("Signed and published %s %s", rel.Component, rel.Version)
	}
	return importFile(ctx, c, file.Path)
}

func (s *Shipment) sign(ctx context.Context) (*SignResult, error) {
	if s.complete != nil {
		if err := s.complete(ctx); err != nil {
			return nil, err
		}
	}
	return s.File.sign(ctx, s.Release)
}

func (s *Shipment) verify(ctx context.Context) error {
	if s.Verify == nil {
		return nil
	}
	return s.Verify(ctx)
}

func importFile(ctx context.Context, c *cli.Env, file string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	out, err := c.Import(ctx, cl, file)
	if err != nil {
		return err
	}
	if c.Show == nil {
		c.Note("%s", out.Text)
	}
	return nil
}

// An Output is the .star file that ship works on.
type Output struct {
	c      *cli.Env
	home   swarmdir.Dir
	Path   string
	record func() error // nil if the user has named the file
	quiet  bool         // removed files are not listed
}

// newOutput returns the file that the flags name, or the default file.
func newOutput(c *cli.Env, h swarmdir.Dir, o *releasebuild.Flags) Output {
	if o.Out == "" {
		return DefaultOutput(c, h, o.Component, o.Version)
	}
	return Output{c: c, home: h, Path: o.Out}
}

// DefaultOutput returns the file of a release in the swarm's directory. It is removed when it is obsolete.
func DefaultOutput(c *cli.Env, h swarmdir.Dir, component, version string) Output {
	out := Output{c: c, home: h}
	out.Path, out.record = h.DefaultReleaseFile(component, version)
	return out
}

// Written records that ship has written the file.
func (f Output) Written() {
	if f.record == nil {
		return
	}
	if err := f.record(); err != nil {
		f.c.Warn("%s will not be removed automatically when it is obsolete: %v", f.Path, err)
	}
}

// sign signs the release, which rewrites the file.
func (f Output) sign(ctx context.Context, rel *manifest.Release) (*SignResult, error) {
	out, err := signExpected(ctx, f.c, f.Path, rel)
	if err == nil {
		f.Written()
	}
	return out, err
}

// removeThin removes a default file that would not work on another machine, and reports whether it did. It
// keeps a signed file that is not imported yet.
func (f Output) removeThin(imported bool) bool {
	if f.record == nil || safefile.Missing(f.Path) {
		return false
	}
	b, err := bundle.Open(f.Path)
	if err == nil {
		if err = b.Close(); !b.Thin() || !imported && b.Metadata() != nil {
			return false
		}
		err = errors.Join(err, os.Remove(f.Path))
	}
	if err != nil {
		f.c.Warn("cannot remove a temporary file: %v", err)
	}
	return err == nil
}

// removeObsolete removes the default files of earlier releases that are not needed any more. A
// failure is only a warning, because the rollout has started.
func (f Output) removeObsolete(ctx context.Context, cl *api.Client) {
	var files []swarmdir.ReleaseFile
	signed, err := cl.Releases(ctx)
	if err == nil {
		files, err = f.home.ReleaseFiles(signed.Releases)
	}
	if err == nil {
		files, err = f.home.RemoveReleaseFiles(files, false)
		for _, r := range files {
			if !f.quiet && f.c.Show == nil {
				f.c.Note("Removed obsolete release file %s (%s)", filepath.Base(r.Path), human.FormatBytes(r.Bytes))
			}
		}
	}
	if err != nil {
		f.c.Warn("cannot remove obsolete release files: %v; try again with starling store gc", err)
	}
}
