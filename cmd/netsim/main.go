// Command netsim simulates swarms in virtual time. It runs the real node code on an in-memory
// network with injected faults. Runs can be replayed exactly from a seed.
package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// Exit codes.
const (
	exitError       = 1   // the simulation itself failed
	exitUsage       = 2   // invalid command, flag or scenario
	exitBroken      = 10  // an invariant was violated or an expectation was not met
	exitInterrupted = 130 // Ctrl-C
)

//go:embed scenario.txt
var scenarioHelp string

// errRunsFailed indicates that at least one run failed. The details have already been printed.
var errRunsFailed = errors.New("at least one run failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// Help lists the commands in the order in which they are added, which is the order of use.
func init() { cobra.EnableCommandSorting = false }

// rootCommand returns the command tree.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "netsim",
		Short: "Simulate swarms in virtual time, with faults and exact replay",
		Long: `netsim runs complete Starling nodes on an in-memory network, in virtual time.

A scenario is a YAML file that describes robots, radios, releases, operator
actions, faults and the expected result. The same scenario and random seed
give the same run. For the file format, see "netsim help scenario".

Exit codes:
  0    all runs passed
  1    the simulation could not be run
  2    invalid command line or scenario
  10   an invariant was violated, or an expectation was not met
  130  interrupted with Ctrl-C`,
		SilenceErrors: true, SilenceUsage: true,
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.AddCommand(&cobra.Command{Use: "scenario", Short: "Reference of the scenario file format", Long: scenarioHelp})
	root.AddCommand(&cobra.Command{Use: "invariants", Aliases: []string{"promises"}, Short: "The invariants that every run checks", Long: invariantsHelp()})
	root.AddCommand(lsCommand(), initCommand(), runCommand(), rehearseCommand(), sweepCommand(), shrinkCommand(), replayCommand(), calibrateCommand(), childCommand())
	// Aliases are former names, which keep working but are not shown.
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), "{{if gt (len .Aliases) 0}}", "{{if false}}", 1))
	for _, cmd := range root.Commands() {
		flagrules.Apply(cmd.Flags(), nil, func(warning string) { root.PrintErrln("netsim: warning:", warning) })
	}
	root.Args, root.RunE = noArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	root.CompletionOptions.DisableDefaultCmd = true
	return root
}

// invariantsHelp returns the help text that lists every invariant.
func invariantsHelp() string {
	text := map[bool]string{}
	for _, i := range scenario.Invariants() {
		text[i.Live] += fmt.Sprintf("  %-28s %s\n", i.Name, i.Means)
	}
	return "Every run checks these invariants against the real state of the simulated swarm,\nnot against the status that the nodes report. A violation causes exit code 10.\n" +
		"To skip an invariant, add expect: {except: NAME} to the scenario.\n\nSafety (must always hold):\n" + text[false] +
		"\nLiveness (must eventually hold among connected robots, after the faults have ended):\n" + text[true]
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := rootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	switch {
	case err == nil:
		return 0
	case ctx.Err() != nil:
		fmt.Fprintln(stderr, "netsim: interrupted")
		return exitInterrupted
	case errors.Is(err, errRunsFailed):
		return exitBroken
	}
	fmt.Fprintf(stderr, "netsim: %s\n", plain.Lines(legacy.WithoutPackages(err.Error())))
	if errors.As(err, &usageError{}) || errors.Is(err, scenario.ErrScenario) {
		return exitUsage
	}
	return exitError
}

// usageError is an error in the command line.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// exactArgs is like cobra.ExactArgs, but returns a usageError.
func exactArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usagef("usage: netsim %s; for details, run: netsim %s --help", cmd.Use, cmd.Name())
		}
		return nil
	}
}

// noArgs rejects any argument as an unknown command.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("unknown command %q; to list the commands, run: netsim --help", args[0])
	}
	return nil
}

// scenarioInfo is one element of the output of "netsim ls --json".
type scenarioInfo struct {
	Name     string  `json:"name"`
	About    string  `json:"about"`
	Machines int     `json:"machines"`
	Faults   int     `json:"faults"`
	Seconds  float64 `json:"duration_seconds"`
}

func lsCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "ls", Short: "List the built-in scenarios", Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list := []scenarioInfo{}
			for _, e := range scenario.Library() {
				m := e.Scenario.Measure()
				list = append(list, scenarioInfo{e.Name, e.About, m.Machines, m.Faults, m.Duration.Seconds()})
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(list)
			}
			for _, l := range list {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%-20s %s\n", l.Name, l.About); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the list as JSON")
	return cmd
}
