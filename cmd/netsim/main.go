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
var errRunsFailed = errors.New("not everything went as it should")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// rootCommand returns the command tree.
func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "netsim",
		Short: "Run swarms in virtual time, under faults, replayed exactly from a seed",
		Long: `netsim runs whole Starling nodes on a network in memory, in virtual time. A scenario
is a YAML file: robots, radios, releases, what operators do, what goes wrong, and what
is expected: see netsim help scenario. The same scenario and seed give the same run.

Exit codes: 0 all went as it should; 10 a promise was broken or something expected did
not come; 2 a bad command line or scenario; 1 the simulation did not work; 130 Ctrl-C.`,
		SilenceErrors: true, SilenceUsage: true,
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.AddCommand(&cobra.Command{Use: "scenario", Short: "How to write a scenario: every key", Long: scenarioHelp})
	root.AddCommand(&cobra.Command{Use: "promises", Short: "What every run is held against", Long: promisesHelp()})
	root.AddCommand(initCommand(), runCommand(), sweepCommand(), shrinkCommand(), replayCommand(), rehearseCommand(), besideCommand(), lsCommand(), childCommand())
	for _, cmd := range root.Commands() {
		flagrules.Apply(cmd.Flags(), nil, func(warning string) { root.PrintErrln("netsim: warning:", warning) })
	}
	root.Args, root.RunE = noArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	root.CompletionOptions.DisableDefaultCmd = true
	return root
}

// promisesHelp returns the help text that lists every invariant.
func promisesHelp() string {
	text := map[bool]string{}
	for _, i := range scenario.Invariants() {
		text[i.Live] += fmt.Sprintf("  %-28s %s\n", i.Name, i.Means)
	}
	return "Every run is held against these promises, from what really happened and not from what nodes say.\n" +
		"A broken one makes the exit code 10; expect: {except: NAME} in a scenario leaves one out.\n\nAt every step:\n" + text[false] +
		"\nAt last, among robots that reach each other, after the faults:\n" + text[true]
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
		fmt.Fprintln(stderr, "netsim: stopped")
		return exitInterrupted
	case errors.Is(err, errRunsFailed):
		return exitBroken
	}
	fmt.Fprintf(stderr, "netsim: %s\n", plain.Lines(strings.TrimPrefix(err.Error(), "netsim: "))) // errors from package netsim already have the prefix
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
			return usagef("want netsim %s; netsim %s --help says more", cmd.Use, cmd.Name())
		}
		return nil
	}
}

// noArgs rejects any argument as an unknown command.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("no command %q; netsim --help lists them", args[0])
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
		Use: "ls", Short: "List the scenarios that come with netsim", Args: exactArgs(0),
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
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	return cmd
}
