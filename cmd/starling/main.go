// Command starling is the operator's command-line tool. It creates a swarm, invites robots, builds,
// signs and ships releases, and shows the progress of rollouts.
//
// It connects to the agent on the same machine over a Unix socket. The agent is "starling agent" on
// the operator's laptop and starlingd on a robot. Every change to the swarm is signed here with the
// operator's key; the agent only forwards it.
//
// The commands are implemented in the packages below cmd/internal/cli.
package main

import (
	"context"
	_ "embed"
	"io"
	"os"
	"os/signal"
	"syscall"

	_ "github.com/starling-swarm/starling/cmd/internal/archives" // registers the archive formats with package bundle
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/rootcmd"
	"github.com/starling-swarm/starling/cmd/internal/setup"
)

func main() { os.Exit(mainExit()) }

// mainExit runs the command line and returns its exit code.
func mainExit() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
}

// run runs one command line and returns its exit code.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	c := &cli.Env{In: in, Out: out, Err: errOut, Signal: ctx, Machine: thisMachine, Args: args, Version: packageVersion, PrometheusRules: prometheusRules}
	return c.Execute(ctx, rootcmd.New(c))
}

// thisMachine is the system that the program runs on. Tests replace it.
var thisMachine = setup.Machine{UID: os.Getuid()}

// packageVersion is set at link time when a package is built.
var packageVersion string

// prometheusRules are rules for a Prometheus that scrapes nodes; testdata has their tests.
//
//go:embed prometheus-rules.yml
var prometheusRules string
