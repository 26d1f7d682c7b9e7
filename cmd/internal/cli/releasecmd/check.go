package releasecmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// CheckResult is the output of "starling release check".
type CheckResult struct {
	Schema string `json:"schema"`
	// Good reports that a build would succeed, and that robots would get everything needed to run
	// it.
	Good     bool          `json:"good"`
	Findings []findingView `json:"findings"`
}

// A findingView is one problem or note that the check has found.
type findingView struct {
	// Weight is the severity: "refused" if a build would fail, "fails" if the program works here
	// but not on robots, and "note" otherwise.
	Weight string   `json:"weight"`
	Image  string   `json:"image"`
	What   string   `json:"what"`
	Names  []string `json:"names"` // the affected paths in the image
	More   int      `json:"more"`  // the number of affected paths that Names omits
	Advice string   `json:"advice"`
	// Need marks a note about something that each robot must provide.
	Need bool `json:"need,omitempty"`
}

// shownNames limits the paths that are printed for one finding. JSON output has more.
const shownNames = 20

func releaseCheck(c *cli.Env) *cobra.Command {
	o := BuildFlags{}
	cmd := &cobra.Command{
		Use:   "check PATH…",
		Short: "Check a directory or archive for problems before building",
		Long: `Check the input of a release and list every problem, with a hint for each.
Nothing is written. There are three severities:

  refused  the build would fail
  fails    the program works on this machine but would fail on robots
  note     something is unusual and may be a mistake

The exit code is 0 only if there is no "refused" or "fails" finding.`,
		Example: `  starling release check ./build
  starling release check ./install --follow-links --run bin/nav
  starling release check --variant mk1=./arm,platform=linux/arm64 --variant mk2=app.tar --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args)+len(o.variants) == 0 {
				return problem.New(api.Usage, "starling release check ./build", "nothing to check: specify a directory or archive")
			}
			done, err := o.stageComposed(cmd.Context(), args)
			defer done()
			if err != nil {
				return err
			}
			return runCheck(cmd.Context(), c, args, &o)
		},
	}
	o.imageFlags(cmd)
	return cmd
}

// runCheck checks the paths in args and the --variant flags, and prints the findings.
func runCheck(ctx context.Context, c *cli.Env, args []string, o *BuildFlags) error {
	variants, err := o.variantSpecs(args)
	if err != nil {
		return err
	}
	out := CheckResult{Schema: "starling.checked/v1", Good: true, Findings: []findingView{}}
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
			out.add(findingView{Weight: "note", Image: v.Path, What: "has file names with a backslash, so robots with an older Starling version defer the release", Names: []string{image}, Advice: "update Starling on the robots first"})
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
	if err := c.Result(out, func() {
		printFindings(c, out.Findings)
		if out.Good {
			c.Print("ready to build: %s, %s", cli.Plural(names, "path"), human.FormatBytes(bytes))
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
				c.Hint("starling release build %s%s --version V", human.ShellQuote(args[0]), more)
			}
		}
	}); err != nil || out.Good {
		return err
	}
	return problem.Outcome{Code: api.Failed}
}

// dryRun checks whether a build would accept these variants. It returns the error that the build
// would return, or nil.
func (o *BuildFlags) dryRun(ctx context.Context, variants []bundle.VariantSpec, trees *bundle.Examined) error {
	if len(variants) == 0 {
		return nil
	}
	spec := bundle.Spec{
		Component: manifest.DefaultComponent, Version: "1", Counter: 1,
		Variants: variants, FollowLinks: o.follow, Examined: trees,
	}
	if _, err := o.addBuildInfo(ctx, &spec); err != nil { // its warnings concern flags of the build
		return err
	}
	return bundle.Check(ctx, spec)
}

// refusal converts an error about a whole image into a finding.
func refusal(path string, err error) findingView {
	p := problem.Of(err)
	return findingView{Weight: "refused", Image: path, What: p.Reason, Names: []string{}, Advice: p.Next}
}

func (v *CheckResult) add(f findingView) {
	v.Findings = append(v.Findings, f)
	v.Good = v.Good && f.Weight == "note"
}

// printFindings prints the findings, followed by a separate list of requirements for robots.
func printFindings(c *cli.Env, all []findingView) {
	for _, f := range all {
		if !f.Need {
			printFinding(c, &f)
		}
	}
	var image string
	for _, f := range all {
		if !f.Need {
			continue
		}
		if f.Image != image {
			image = f.Image
			c.Print("To run %s, each robot must provide:", image)
		}
		c.Print("  %s: %s", f.Names[0], f.What)
		c.Print("    hint: %s", f.Advice)
	}
}

// printFinding prints a finding with its paths and its advice.
func printFinding(c *cli.Env, f *findingView) {
	colour := map[string]string{"refused": cli.Red, "fails": cli.Red, "note": cli.Yellow}[f.Weight]
	weight := c.Color(colour, f.Weight) + plain.Safe(strings.Repeat(" ", len("refused")-len(f.Weight)))
	switch {
	case f.Weight == "refused" && len(f.Names) > 0:
		c.Print("%s  %s: %s", weight, f.Image, f.What)
		n := min(len(f.Names), shownNames)
		for _, name := range f.Names[:n] {
			c.Print("           %s", name)
		}
		if more := len(f.Names) - n + f.More; more > 0 {
			c.Print("           and %d more", more)
		}
	case len(f.Names) > 0:
		c.Print("%s  %s: %s", weight, f.Names[0], f.What)
	default:
		c.Print("%s  %s", weight, plain.Message(f.What))
	}
	if f.Advice != "" {
		c.Print("         hint: %s", f.Advice)
	}
}

// CheckDirectories returns an error if robots could not start a release built from the directories
// in s. To stay fast, it skips archives.
func CheckDirectories(ctx context.Context, s *bundle.Spec) error {
	dirs := *s
	dirs.Variants = nil
	for _, v := range s.Variants {
		if err := checkExecutable(v); err != nil {
			return err
		}
		if !bundle.IsArchive(v.Path) {
			dirs.Variants = append(dirs.Variants, v)
		}
	}
	found, err := operator.Inspect(ctx, &dirs, false)
	if err == nil && len(found.Faults) > 0 {
		err = &bundle.FaultsError{Faults: found.Faults}
	}
	return err
}

// checkExecutable rejects a directory whose program exists but is not executable.
func checkExecutable(v bundle.VariantSpec) error {
	run := "run"
	if len(v.Run) > 0 {
		run = v.Run[0]
	}
	if v.Driver != bundle.DefaultDriver || filepath.IsAbs(run) {
		return nil
	}
	path := filepath.Join(v.Path, run)
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0 {
		return problem.New(api.Usage, "chmod +x "+human.ShellQuote(path), "the program %s is not executable", path)
	}
	return nil
}

// refuseRelease returns an error if the program of v is itself a .star release file. It checks only
// variants with the default driver, because other drivers may ship such a file as data.
func refuseRelease(v bundle.VariantSpec) error {
	info, err := os.Stat(v.Path)
	if err != nil || !info.Mode().IsRegular() || v.Driver != bundle.DefaultDriver {
		return nil
	}
	if _, err := releaseIn(v.Path); err != nil {
		return nil // an ordinary file
	}
	path := human.ShellQuote(v.Path)
	return problem.New(api.Usage, "to roll out the release, run: starling ship "+path+"; to verify it, run: starling release verify "+path,
		"%s is already a built release", v.Path)
}
