package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A checkedView is what stands between trees and a release that works.
type checkedView struct {
	Schema string `json:"schema"`
	// Good says that a build would succeed, and that robots get all that they need to run it.
	Good     bool          `json:"good"`
	Findings []findingView `json:"findings"`
}

// A findingView is one thing to mend, or to know.
type findingView struct {
	// Weight is "refused" for what a build stops at, "fails" for what works here and not on
	// robots, and "note" for what they can live with.
	Weight string   `json:"weight"`
	Image  string   `json:"image"`
	What   string   `json:"what"`
	Names  []string `json:"names"` // in the image, of those that it is true of
	More   int      `json:"more"`  // names beyond these
	Advice string   `json:"advice"`
	// Need marks a note about something that each robot must provide.
	Need bool `json:"need,omitempty"`
}

// shownNames bounds the names that people read of one finding. Programs get more.
const shownNames = 20

func (c *cli) releaseCheck() *cobra.Command {
	o := buildOptions{}
	cmd := &cobra.Command{
		Use:   "check PATH…",
		Short: "Say everything that keeps a directory or archive from working on robots",
		Long: `Look at what a release would be made of, and say in one list what a build would refuse,
what works on this machine and not on robots, and what is odd, each with what to do about
it. Nothing is written.

It ends with exit code 0 only if a build would succeed, and robots get all that they need.`,
		Example: `  starling release check ./build
  starling release check ./install --follow-links --run bin/nav
  starling release check --variant mk1=./arm,platform=linux/arm64 --variant mk2=app.tar --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args)+len(o.variants) == 0 {
				return problem(api.Usage, "starling release check ./build", "nothing to check: name a directory or archive")
			}
			done, err := o.stageComposed(cmd.Context(), args)
			defer done()
			if err != nil {
				return err
			}
			return c.check(cmd.Context(), args, &o)
		},
	}
	o.imageFlags(cmd)
	return cmd
}

// check says what there is to say of what lies at args.
func (c *cli) check(ctx context.Context, args []string, o *buildOptions) error {
	variants, err := o.variantSpecs(args)
	if err != nil {
		return err
	}
	out := checkedView{Schema: "starling.checked/v1", Good: true, Findings: []findingView{}}
	var names int
	var bytes int64
	trees := &bundle.Examined{}
	defer trees.Close() //nolint:errcheck // open for reading only
	for i, v := range variants {
		e, err := operator.Inspect(ctx, &bundle.Spec{Variants: variants[i : i+1], FollowLinks: o.follow, Examined: trees}, true)
		if err != nil {
			out.add(refusal(v.Path, err))
			continue
		}
		for _, f := range e.Faults {
			out.add(findingView{Weight: "refused", Image: v.Path, What: f.What, Names: f.Names, More: f.More, Advice: f.Advice})
		}
		project := o.staged.in(v.Path)
		for _, w := range slices.Concat(project.Warnings, e.Warnings, project.Notes, e.SystemNeeds) {
			f := findingView{Weight: "note", Image: cmp.Or(project.source, v.Path), What: w.What, Names: []string{w.Name}, Advice: w.Advice}
			if w.Fails {
				f.Weight = "fails"
			}
			out.add(f)
		}
		for _, w := range project.Needs {
			out.add(findingView{Weight: "note", Image: project.source, What: w.What, Names: []string{w.Name}, Advice: w.Advice, Need: true})
		}
		for _, image := range e.NewFormat {
			out.add(findingView{Weight: "note", Image: v.Path, What: "has names with a backslash, and robots whose starling is older put the release off", Names: []string{image}, Advice: "update starling on the robots first"})
		}
		names, bytes = names+e.Files, bytes+e.Bytes
	}
	if !slices.ContainsFunc(out.Findings, func(f findingView) bool { return f.Weight == "refused" }) {
		// Each PATH is a release of its own. All --variant flags form one release.
		for _, release := range append(slices.Collect(slices.Chunk(variants[:len(args)], 1)), variants[len(args):]) {
			if err := o.dryRun(ctx, release, trees); err != nil {
				out.add(refusal(release[0].Path, err))
			}
		}
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if err := c.answer(out, func() {
		c.sayFindings(out.Findings)
		if out.Good {
			c.say("good to build: %d names, %s", names, human.FormatBytes(bytes))
			if len(args) == 1 {
				more := map[bool]string{true: " --follow-links"}[o.follow]
				if o.run != "" {
					more += " --run " + human.ShellQuote(o.run)
				}
				if o.settings != "" {
					more += " --settings " + human.ShellQuote(o.settings)
				}
				if o.driver != bundle.DefaultDriver {
					more += " --driver " + o.driver
				}
				c.next("starling release build %s%s --version V", human.ShellQuote(args[0]), more)
			}
		}
	}); err != nil || out.Good {
		return err
	}
	return outcome{api.Failed}
}

// dryRun returns the error with which a build would refuse a release of these variants, if any.
func (o *buildOptions) dryRun(ctx context.Context, variants []bundle.VariantSpec, trees *bundle.Examined) error {
	if len(variants) == 0 {
		return nil
	}
	spec := bundle.Spec{
		Component: manifest.DefaultComponent, Version: "1", Counter: 1,
		Variants: variants, FollowLinks: o.follow, Examined: trees,
	}
	if _, err := o.gather(ctx, &spec); err != nil { // its warnings concern flags of the build
		return err
	}
	return bundle.Check(ctx, spec)
}

// refusal is an error of the whole image as a finding.
func refusal(path string, err error) findingView {
	p := problemOf(err)
	return findingView{Weight: "refused", Image: path, What: p.Reason, Names: []string{}, Advice: p.Next}
}

func (v *checkedView) add(f findingView) {
	v.Findings = append(v.Findings, f)
	v.Good = v.Good && f.Weight == "note"
}

// sayFindings prints the findings, and then the requirements for robots as a list of their own.
func (c *cli) sayFindings(all []findingView) {
	for _, f := range all {
		if !f.Need {
			c.sayFinding(&f)
		}
	}
	var image string
	for _, f := range all {
		if !f.Need {
			continue
		}
		if f.Image != image {
			image = f.Image
			c.say("To run %s, each robot must provide:", image)
		}
		c.say("  %s: %s", f.Names[0], f.What)
		c.say("    → %s", f.Advice)
	}
}

// sayFinding prints what, which names and what to do.
func (c *cli) sayFinding(f *findingView) {
	colour := map[string]string{"refused": red, "fails": red, "note": yellow}[f.Weight]
	weight := c.paint(colour, f.Weight) + plain.Safe(strings.Repeat(" ", len("refused")-len(f.Weight)))
	switch {
	case f.Weight == "refused" && len(f.Names) > 0:
		c.say("%s  %s: %s", weight, f.Image, f.What)
		n := min(len(f.Names), shownNames)
		for _, name := range f.Names[:n] {
			c.say("           %s", name)
		}
		if more := len(f.Names) - n + f.More; more > 0 {
			c.say("           and %d more", more)
		}
	case len(f.Names) > 0:
		c.say("%s  %s: %s", weight, f.Names[0], f.What)
	default:
		c.say("%s  %s", weight, plain.Message(f.What))
	}
	if f.Advice != "" {
		c.say("         → %s", f.Advice)
	}
}
