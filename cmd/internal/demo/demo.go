package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// demoTimeout ends a demo that hangs.
const demoTimeout = 5 * time.Minute

// Options configure Run.
type Options struct {
	Robots int
	Keep   bool   // leave the swarm running
	JSON   bool   // print the summary as JSON
	Stop   string // instead of running the demo, stop the swarm in this directory

	Prometheus bool   // like Keep, and write a configuration for Prometheus
	Rules      string // the alerting rules for that configuration

	Headless bool   // serve no web page
	Record   string // a file to record the page to
}

// Run runs the demo, and cleans up even if it is interrupted.
func Run(ctx context.Context, o Options, out, errOut io.Writer) (err error) {
	if o.Stop != "" {
		return Stop(o.Stop, out)
	}
	if o.Robots < 6 || o.Robots > 40 {
		return problem.Usage(fmt.Sprintf("invalid --robots %d: expected 6 to 40 (the demo needs canaries, two waves and four voters)", o.Robots))
	}
	if o.Keep = o.Keep || o.Prometheus; o.Prometheus {
		if err := enablePrometheus(); err != nil {
			return err
		}
	}
	ctx, cancel, release := untilInterrupted(ctx)
	defer release()
	ctx, stop := context.WithTimeoutCause(ctx, demoTimeout, fmt.Errorf("the demo did not finish within %s", demoTimeout))
	defer stop()
	lines := out
	if o.JSON {
		lines = errOut
	}
	d := &demo{o: o, out: lines, onWriteError: cancel, began: time.Now()}
	if err := d.open("starling-demo-", "the demo"); err != nil {
		return err
	}
	defer func() {
		if o.Keep && err == nil {
			return
		}
		err = errors.Join(err, d.cleanUp())
	}()
	if err := d.runWithPage(ctx, d.play); err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) { // logs are of no use after an interrupt
			d.showLogs(errOut)
		}
		return err
	}
	if o.Prometheus {
		if err := d.writePrometheus(ctx); err != nil {
			return err
		}
	}
	if o.Keep {
		d.printKeepHelp()
	}
	if o.JSON {
		enc := json.NewEncoder(out)
		enc.SetIndent("", "  ")
		if err := enc.Encode(d.summary); err != nil {
			return err
		}
	}
	return d.verdict()
}

// untilInterrupted returns a context that is cancelled by a signal, so that the command can clean
// up before it exits. SIGPIPE does not cancel the context, because it is also raised for the socket
// of a killed node or a closed browser. The caller must therefore call cancel when a write to its
// output fails. After cleaning up, the caller must call release.
func untilInterrupted(ctx context.Context) (_ context.Context, cancel, release func()) {
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	ctx, cancel = context.WithCancel(ctx)
	return ctx, cancel, func() {
		cancel()
		stop()
		signal.Stop(pipes)
	}
}

// printKeepHelp explains how to use and stop the swarm that --keep leaves running.
func (d *demo) printKeepHelp() {
	self := human.ShellQuote(d.self)
	if strings.Contains(self, "go-build") { // "go run" deletes its binary
		self = "go run ./cmd/starling"
	}
	fmt.Fprintf(d.out, `
The swarm is still running in %s.
To ship your own program, put it in a directory with an executable file named
"run" that keeps running. Then run:

  export STARLING_PASSPHRASE=%s STARLING_HOME=%s
  %s ship ./my-robot --version 1.3 --quick --yes
  %s status
  %s ui

To stop the swarm and delete its files, run:

  %s demo --stop %s
`, d.dir, Passphrase, human.ShellQuote(d.home()), self, self, self, self, human.ShellQuote(d.dir))
}
