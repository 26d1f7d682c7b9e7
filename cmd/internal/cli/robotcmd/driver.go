package robotcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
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
	return cli.Group("driver", "Try a script that installs releases, for the driver exec", driverCheck(c))
}

func driverCheck(c *cli.Env) *cobra.Command {
	var release string
	cmd := &cobra.Command{
		Use:   "check SCRIPT",
		Short: "Say what robots rely on and a driver script does not keep",
		Long: `Call a driver script (driver: exec in robot.yaml) as a robot would over months, and say in one
list what holds and what does not, each with what to do about it: releases come, stay and
go back, each verb is called again, and killed halfway, and slots are empty or damaged.

The script is called on this machine, as you, with slots in a folder that is removed
afterwards. What it does is its own affair: one that reboots does so here. Run it where it can
do no harm.

The releases are a small program, the file run in slot_dir. For a script that installs something
else, --release names an image that it can install.

It ends with exit code 0 only if all holds.`,
		Example: `  starling driver check ./drive
  starling driver check ./rauc --release ./bundle --timeout 20m
  starling driver check ./drive --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return checkDriver(cmd.Context(), c, args[0], release) },
	}
	cmd.Flags().StringVar(&release, "release", "", "the directory or archive at this `path` is the image of all releases")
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
		return fmt.Errorf("make a directory for the slots: %w", err)
	}
	defer func() { err = errors.Join(err, drivercheck.Remove(dir)) }()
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
	if err := c.Result(out, func() {
		if out.Good {
			c.Print("good: robots can use it with driver: exec and script: %s", script)
		} else if untried > 0 {
			c.Print("%d more could not be tried", untried)
		}
	}); err != nil || out.Good {
		return err
	}
	return problem.Outcome{Code: api.Failed}
}

// printClause prints the test result for one requirement of the driver protocol.
func printClause(c *cli.Env, f *drivercheck.Finding) {
	switch f.Result {
	case drivercheck.Passed:
		c.Print("%s  %s", c.Color(cli.Green, "holds"), f.Clause)
	case drivercheck.Failed:
		c.Print("%s  %s: %s", c.Color(cli.Red, "fails"), f.Clause, f.Problem)
		c.Print("       hint: %s", f.Advice)
	case drivercheck.Skipped:
		if f.Advice != "" {
			c.Print("%s  %s: %s", c.Color(cli.Yellow, "skipped"), f.Clause, f.Advice)
		}
	}
}
