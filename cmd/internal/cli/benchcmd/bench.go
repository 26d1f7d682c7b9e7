package benchcmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/reportcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/rolloutcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A bench run uses only ordinary swarm operations:
//
//   1. A rollout in its bench stage installs the release on the bench robots.
//   2. Rolling it back exercises the same rollback that production robots would use.
//   3. Restarting the same plan reinstalls the release and unblocks it.
//
// The run's progress is recorded in the reasons of these plans and intents (see package bench). It
// therefore needs no local state, and can be resumed from any laptop.

// Schema identifies a Result in JSON.
const Schema = "starling.bench/v1"

// Result is the output of "starling bench run".
type Result struct {
	Schema  string           `json:"schema"`
	Release node.ReleaseName `json:"release"`
	Robots  []string         `json:"robots"`
	Seen    []string         `json:"seen"`
	Passed  bool             `json:"passed"`
	Rollout uint64           `json:"rollout"` // the rollout that received the result
	Held    bool             `json:"held"`    // the rollout waits to be resumed
}

// NewBench returns "starling bench".
func NewBench(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	run := &cobra.Command{
		Use:   "run RELEASE",
		Short: "Install a release on the bench, force the way back, install it again, and sign the result",
		Long: `On the robots with label role=hil: install RELEASE, take it back, see the release before
run again, install it again, and bring the signed result to the swarm. If a step fails, the
result says why, the rollout is held, and the exit code is 1.

A rollout that waits for its bench test (--bench-result) is started again for that, with
the same plan under the next number, and goes on to its canaries if the bench has passed.
Without a rollout one is started, by the flags of a plan here, and held after the bench
until you resume it. Interrupted, it can be typed again.`,
		Example: `  starling bench run 1.5.0
  starling bench run 1.5.0 --plan field.yaml --yes
  starling bench run models/2026-05 --yes --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := c.Connect(cmd.Context())
			if err != nil {
				return err
			}
			defer v.Client.Close()
			b := &benchRun{c: c, v: v, record: drill.Record{Passed: true, Seen: []string{}}, flags: k}
			return b.run(cmd.Context(), args[0])
		},
	}
	k.Define(run)
	run.Flags().StringVar(&k.File, "plan", "", "a `FILE.yaml` with flags of the plan")
	g := cli.Group("bench", "Try a release, and its way back, on the robots of the bench", run)
	g.Example = run.Example
	return g
}

// A benchRun is a bench run in progress. Like a drill, it polls the robots and records its
// observations.
type benchRun struct {
	c         *cli.Env
	v         *operator.Operator
	key       ed25519.PrivateKey // the operator's key
	component string
	record    drill.Record // the observations
	flags     *planflags.Flags
	release   *manifest.Release

	robots  []string          // the bench robots
	watcher *watchcmd.Watcher // prints the robots' progress

	r     *node.RolloutView // the newest rollout of the release; nil before there is one
	plan  *rollout.Plan     // the plan of r
	draft *rolloutcmd.Plan  // the first plan, if this run must start the rollout
	// heldFor is the reason for which an earlier run left the rollout held.
	heldFor string
	// blocking is true from the rollback, which blocks the release, until the rollout is restarted.
	blocking bool
}

func (b *benchRun) run(ctx context.Context, name string) error {
	if err := b.prepare(ctx, name); err != nil {
		return err
	}
	if b.r != nil && b.r.Stage != order.HIL.String() && b.r.Stage != order.Verify.String() && !bench.RolledBack(b.r) {
		return b.c.Result(b.result(), func() { b.c.Print("nothing to do, it has passed its bench test: %s", b.r.Text) })
	}
	if err := b.confirm(); err != nil {
		return err
	}
	err := b.runSteps(ctx)
	if err == nil {
		err = b.submit(ctx)
	}
	if err != nil {
		return b.abort(ctx, err)
	}
	if err := b.c.Result(b.result(), b.printResult); err != nil || b.record.Passed {
		return err
	}
	return problem.Outcome{Code: api.Failed}
}

func (b *benchRun) confirm() error {
	then := "is held until you resume it"
	if b.draft != nil && !b.c.JSON {
		rolloutcmd.PrintPlan(b.c, b.v, b.draft)
	} else if b.draft == nil && !bench.MarkOf(b.plan).Holds {
		then = "goes on to the other robots if they pass"
	}
	return b.c.Confirm(fmt.Sprintf("Is the bench ready (%s)? They switch between %s and %s; the rollout %s.", b.robotList(), b.plan.From.Version, b.release.Version, then))
}

// runSteps runs the remaining steps, according to the swarm's current state. An error means that
// the test is inconclusive, not that the release failed.
func (b *benchRun) runSteps(ctx context.Context) error {
	if err := b.ensureRollout(ctx); err != nil {
		return err
	}
	if bench.MarkOf(b.plan).Second && !bench.RolledBack(b.r) {
		b.observe(true, "a run before has installed %s, and seen the way back to %s", b.release.Version, b.plan.From.Version)
		return b.observeInstall(ctx, " again")
	}
	if bench.RolledBack(b.r) {
		b.observe(true, "a run before has installed %s on %s", b.release.Version, b.robotList())
	} else {
		if err := b.observeInstall(ctx, ""); err != nil || !b.record.Passed {
			return err
		}
		if err := b.rollBack(ctx, bench.ReasonRollback); err != nil {
			return err
		}
	}
	if err := b.observeRollback(ctx); err != nil {
		return err
	}
	// Restart even after a failure. This unblocks the release, and robots return to a release that
	// was healthy.
	if err := b.restart(ctx, b.record.Passed); err != nil {
		return err
	}
	return b.observeInstall(ctx, " again")
}

// ensureRollout starts or restarts the rollout if necessary. Afterwards, either the rollout can
// still update every bench robot, or the bench robots are already rolling back.
func (b *benchRun) ensureRollout(ctx context.Context) (err error) {
	if b.r == nil {
		b.r, err = rolloutcmd.Start(ctx, b.c, b.v, b.draft.Draft, operator.StartOptions{NoPacks: true})
		return err
	}
	if b.blocking = bench.RolledBack(b.r); b.blocking {
		if strings.Contains(b.r.Reason, bench.ReasonRollback) && b.allOpened() {
			return nil
		}
		return b.restart(ctx, false)
	}
	why, err := b.restartReason(ctx)
	if err != nil || why == "" {
		return err
	}
	b.c.Note("rollout %d is started again first: %s", b.r.ID, why)
	if err := b.rollBack(ctx, bench.ReasonRestart); err != nil {
		return err
	}
	return b.restart(ctx, false)
}

// submit signs the observations as a test result and sends it to the swarm.
func (b *benchRun) submit(ctx context.Context) error {
	if b.record.Passed && bench.MarkOf(b.plan).Holds { // pause first, because the result would let the rollout continue
		if err := b.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbPause, Rollout: b.r.ID, Reason: bench.ReasonOver}); err != nil {
			return err
		}
	}
	r := rollout.Report{Stage: order.HIL, Release: b.release.Digest(), Passed: b.record.Passed, By: "starling bench run", Runs: uint32(len(b.record.Seen))}
	var said []string
	for _, line := range b.record.Seen {
		if text, failed := strings.CutPrefix(line, "NO   "); failed {
			said, r.Failed = append(said, text), r.Failed+1
		} else if r.Passed {
			said = append(said, strings.TrimPrefix(line, "yes  "))
		}
	}
	const maxSummary = 900 // the limit is 1,000 bytes, including the timestamp
	// The swarm rejects a duplicate result, so the summary ends with a timestamp. Whole seconds are
	// enough for a failed result, which users read and which cannot recur within ReportLag.
	at := map[bool]string{true: time.RFC3339Nano, false: time.RFC3339}[r.Passed]
	r.Summary = bench.Truncate(strings.Join(said, "; "), maxSummary) + "; " + time.Now().UTC().Format(at)
	if _, err := reportcmd.SignAndSubmit(ctx, b.c, b.v, b.key, r); err != nil || !b.result().Held {
		return err
	}
	_, err := b.v.AwaitIntent(ctx, rollout.Intent{Verb: rollout.VerbPause, Rollout: b.r.ID})
	return err
}

// abort cleans up after a run that failed with the given error. If the run's rollback has left the
// release blocked, abort restarts the rollout to unblock the release. It returns an error that
// describes the failure and the state in which the swarm was left.
func (b *benchRun) abort(ctx context.Context, cause error) error {
	p := problem.Of(cause)
	again := "starling bench run " + b.name()
	if ctx.Err() != nil {
		p = problem.Make(problem.Of(ctx.Err()).Code, "type it again: "+again, "the bench run was given up")
	}
	if !b.blocking {
		return p
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout)
	defer cancel()
	b.c.Note("starting the rollout again, so that %s does not stay blocked; that takes %s at most", b.release.Version, human.FormatDuration(cli.CallTimeout))
	if err := b.unblock(ctx); err != nil {
		return problem.New(p.Code, "type it again, which lifts that: "+again, "%s; %s may be blocked, for its rollout could not be started again: %s", p.Reason, b.release.Version, problem.Of(err).Reason)
	}
	return problem.New(p.Code, p.Next, "%s; %s is not blocked, and rollout %d waits for its bench test", p.Reason, b.release.Version, b.r.ID)
}

func (b *benchRun) result() Result {
	name := node.ReleaseName{Component: b.release.Component, Version: b.release.Version, Counter: b.release.Counter, Digest: b.release.Digest()}
	held := len(b.record.Seen) > 0 && (!b.record.Passed || bench.MarkOf(b.plan).Holds)
	return Result{Schema, name, append([]string{}, b.robots...), b.record.Seen, b.record.Passed, b.r.ID, held}
}

func (b *benchRun) printResult() {
	switch r := b.result(); {
	case !r.Passed:
		b.c.Print("bench run: FAILED; rollout %d has the signed result, and is held", r.Rollout)
		b.c.Hint("if the bench is at fault, mend it and type this again; if the release is: starling rollback %d", r.Rollout)
	case r.Held:
		b.c.Print("bench run: passed; rollout %d has the signed result, and is held before its canaries", r.Rollout)
		b.c.Hint("to let it go on: starling rollout resume %d", r.Rollout)
	default:
		b.c.Print("bench run: passed; rollout %d has the signed result, and goes on", r.Rollout)
		b.c.Hint("starling rollout watch %d", r.Rollout)
	}
}

// name returns the release's name as given on the command line.
func (b *benchRun) name() string {
	return strings.TrimPrefix(b.release.Component+"/"+b.release.Version, manifest.DefaultComponent+"/")
}

func (b *benchRun) robotList() string { return human.JoinFirst(b.robots, 8, " ") }

// allOpened reports whether the rollout has allowed every bench robot to update.
func (b *benchRun) allOpened() bool {
	return !slices.ContainsFunc(b.robots, func(id string) bool { return !slices.Contains(b.r.Opened, id) })
}

// observe records and prints an observation.
func (b *benchRun) observe(good bool, format string, args ...any) {
	if text := b.record.Add(good, format, args...); !b.c.JSON {
		b.c.Print("%s", plain.Lines(text))
	}
}
