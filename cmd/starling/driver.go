package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/contract"
	"github.com/starling-swarm/starling/node/api"
)

// A driverView says whether robots can use a driver script.
type driverView struct {
	Schema string `json:"schema"`
	Script string `json:"script"`
	// Good says that nothing fails.
	Good    bool         `json:"good"`
	Clauses []clauseView `json:"clauses"`
}

// A clauseView is one thing that robots rely on.
type clauseView struct {
	Clause string `json:"clause"`
	Result string `json:"result"` // "holds", "fails", or "skipped" for what could not be tried
	What   string `json:"what"`   // happened instead
	Advice string `json:"advice"`
}

func (c *cli) driverCommand() *cobra.Command {
	return group("driver", "Try a script that installs releases, for the driver exec", c.driverCheck())
}

func (c *cli) driverCheck() *cobra.Command {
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
		Annotations: endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return c.checkDriver(cmd.Context(), args[0], release) },
	}
	cmd.Flags().StringVar(&release, "release", "", "the directory or archive at this `path` is the image of all releases")
	return cmd
}

func (c *cli) checkDriver(ctx context.Context, script, release string) (err error) {
	if script, err = filepath.Abs(script); err != nil {
		return err
	}
	if info, err := os.Stat(script); err != nil {
		return err
	} else if info.Mode().IsRegular() && info.Mode()&0o111 == 0 {
		return problem(api.Usage, "chmod +x "+human.ShellQuote(script), "%s is not executable", script)
	}
	dir, err := scratch("starling-driver-")
	if err != nil {
		return fmt.Errorf("make a directory for the slots: %w", err)
	}
	defer func() { err = errors.Join(err, contract.Remove(dir)) }()
	out := driverView{Schema: "starling.driver/v1", Script: script, Good: true, Clauses: []clauseView{}}
	untried := 0
	_, err = contract.Play(ctx, contract.Config{Script: script, Dir: dir, Release: release, Told: func(f contract.Finding) {
		out.Clauses = append(out.Clauses, clauseView{f.Clause, string(f.Result), f.What, f.Advice})
		out.Good = out.Good && f.Result != contract.Fails
		if f.Result == contract.Skipped && f.Advice == "" {
			untried++
		}
		if !c.json {
			c.sayClause(&f)
		}
	}})
	if c.signal.Err() != nil {
		return ended(c.signal, "the check was interrupted")
	}
	if err != nil {
		return err
	}
	if err := c.answer(out, func() {
		if out.Good {
			c.say("good: robots can use it with driver: exec and script: %s", script)
		} else if untried > 0 {
			c.say("%d more could not be tried", untried)
		}
	}); err != nil || out.Good {
		return err
	}
	return outcome{api.Failed}
}

// sayClause prints a clause once it has been played.
func (c *cli) sayClause(f *contract.Finding) {
	switch f.Result {
	case contract.Holds:
		c.say("%s  %s", c.paint(green, "holds"), f.Clause)
	case contract.Fails:
		c.say("%s  %s: %s", c.paint(red, "fails"), f.Clause, f.What)
		c.say("       → %s", f.Advice)
	case contract.Skipped:
		if f.Advice != "" {
			c.say("%s  %s: %s", c.paint(yellow, "skipped"), f.Clause, f.Advice)
		}
	}
}
