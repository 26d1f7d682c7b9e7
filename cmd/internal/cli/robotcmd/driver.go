package robotcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/drivercheck"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

// DriverResult is the output of "starling driver check".
type DriverResult struct {
	Schema string `json:"schema"`
	Script string `json:"script"`
	// Good is true if no clause failed.
	Good    bool         `json:"good"`
	Clauses []clauseView `json:"clauses"`
}

// A clauseView is the result for one clause of the driver contract.
type clauseView struct {
	Clause string `json:"clause"`
	Result string `json:"result"` // "holds", "fails", or "skipped" if it could not be tested
	What   string `json:"what"`   // the observed behaviour, if the clause failed
	Advice string `json:"advice"`
}

// NewDriver returns "starling driver".
func NewDriver(c *cli.Env) *cobra.Command {
	return cli.Group("driver", "Test a custom install script (driver: exec)", driverCheck(c))
}

func driverCheck(c *cli.Env) *cobra.Command {
	var release string
	cmd := &cobra.Command{
		Use:   "check SCRIPT",
		Short: "Check that a driver script follows the driver protocol",
		Long: `Check that a driver script (driver: exec in robot.yaml) meets each requirement
of the driver protocol, and print how to fix each failure. The check installs,
commits and rolls back releases. It repeats each verb, kills it halfway, and
passes empty and damaged slots. The exit code is 0 only if no check fails.

The script runs on this machine as your user, with slots in a temporary
directory. It is not sandboxed: a script that reboots will reboot this machine.
Run the check where the script can do no harm.

By default, each test release contains a small program named "run". If your
script needs another kind of image, such as a system image, pass that image with
--release.`,
		Example: `  starling driver check ./drive
  starling driver check ./rauc --release ./bundle --timeout 20m
  starling driver check ./drive --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return checkDriver(cmd.Context(), c, args[0], release) },
	}
	cmd.Flags().StringVar(&release, "release", "", "use the directory or archive at this `path` as the image of all test releases")
	return cmd
}

func checkDriver(ctx context.Context, c *cli.Env, script, release string) (err error) {
	if script, err = filepath.Abs(script); err != nil {
		return err
	}
	if info, err := os.Stat(script); err != nil {
		return err
	} else if info.Mode().IsRegular() && info.Mode()&0o111 == 0 {
		return problem.New(api.Usage, "chmod +x "+human.ShellQuote(script), "%s is not executable", script)
	}
	dir, err := safefile.TempDir("starling-driver-")
	if err != nil {
		return fmt.Errorf("create a directory for the slots: %w", err)
	}
	defer func() { err = errors.Join(err, store.Remove(dir)) }()
	out := DriverResult{Schema: "starling.driver/v1", Script: script, Good: true, Clauses: []clauseView{}}
	untried := 0
	_, err = drivercheck.Run(ctx, drivercheck.Config{Script: script, Dir: dir, Release: release, OnFinding: func(f drivercheck.Finding) {
		out.Clauses = append(out.Clauses, clauseView{f.Clause, string(f.Result), f.Problem, f.Advice})
		out.Good = out.Good && f.Result != drivercheck.Failed
		if f.Result == drivercheck.Skipped && f.Advice == "" {
			untried++
		}
		if !c.JSON {
			printClause(c, &f)
		}
	}})
	if c.Signal.Err() != nil {
		return problem.Ended(c.Signal, "the check was interrupted")
	}
	if err != nil {
		return err
	}
	return cli.Verdict(c, out, out.Good, api.Failed, func() {
		if out.Good {
			c.Print("The script passed. To use it, set \"driver: exec\" and \"script: %s\" in robot.yaml", script)
		} else if untried > 0 {
			c.Print("skipped %s after an earlier failure", human.Count(untried, "check"))
		}
	})
}

// printClause prints the test result for one requirement of the driver protocol.
func printClause(c *cli.Env, f *drivercheck.Finding) {
	switch f.Result {
	case drivercheck.Passed:
		c.Print("%s  %s", c.Color(cli.Green, "PASS"), f.Clause)
	case drivercheck.Failed:
		c.Print("%s  %s: %s", c.Color(cli.Red, "FAIL"), f.Clause, f.Problem)
		c.Print("      hint: %s", f.Advice)
	case drivercheck.Skipped:
		if f.Advice != "" {
			c.Print("%s  %s: %s", c.Color(cli.Yellow, "SKIP"), f.Clause, f.Advice)
		}
	}
}
