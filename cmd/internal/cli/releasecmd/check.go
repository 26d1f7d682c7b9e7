package releasecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
)

// shownNames limits the paths that are printed for one finding. JSON output has more.
const shownNames = 20

func releaseCheck(c *cli.Env) *cobra.Command {
	o := releasebuild.Flags{}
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
			return runCheck(cmd.Context(), c, args, &o)
		},
	}
	o.DefineImageFlags(cmd)
	return cmd
}

// runCheck checks the paths in args and the --variant flags, and prints the findings.
func runCheck(ctx context.Context, c *cli.Env, args []string, o *releasebuild.Flags) error {
	out, err := releasebuild.Check(ctx, c, args, o)
	if err != nil {
		return err
	}
	return cli.Verdict(c, out, out.Good, api.Failed, func() {
		printOmitted(c, out.Omitted)
		printFindings(c, out.Findings)
		if out.Good {
			c.Print("ready to build: %s, %s", human.Count(out.Paths, "path"), human.FormatBytes(out.Bytes))
			if len(args) == 1 {
				c.Hint("starling release build %s%s --version V", human.ShellQuote(args[0]), o.ImageArguments())
			}
		}
	})
}

// shownOmitted is the number of omitted paths that the check prints without --verbose.
const shownOmitted = 20

// printOmitted prints the paths that the release does not contain, by image and reason.
func printOmitted(c *cli.Env, all []releasebuild.Omission) {
	reasons := map[string]string{
		releasebuild.Ignored:       "because of " + bundle.IgnoreFile,
		releasebuild.StaleBytecode: "because the source of this bytecode has changed",
	}
	for len(all) > 0 {
		first := all[0]
		n := slices.IndexFunc(all, func(o releasebuild.Omission) bool { return o.Image != first.Image || o.Reason != first.Reason })
		if n < 0 {
			n = len(all)
		}
		c.Print("Left out of %s, %s:", first.Image, reasons[first.Reason])
		for i, o := range all[:n] {
			if i == shownOmitted && !c.Verbose {
				c.Print("  and %d more (to list them, add --verbose)", n-i)
				break
			}
			c.Print("  %s", o.Path)
		}
		all = all[n:]
	}
}

// printFindings prints the findings, followed by a separate list of requirements for robots.
func printFindings(c *cli.Env, all []releasebuild.Finding) {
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
func printFinding(c *cli.Env, f *releasebuild.Finding) {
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
