package benchcmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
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
		Short: "Test a release and its rollback on the bench robots",
		Long: `Test RELEASE on the bench robots, which are the robots with the label role=hil.
The test installs the release, rolls it back, checks that the previous release
runs, and installs the release again. It then signs and submits the result. If a
step fails, the result states the cause, the rollout is held, and the exit code
is 1.

If a rollout is waiting for a bench test (--bench-result), the test restarts it
with the same plan and a new ID. The rollout continues to its canaries if the
test passes. Otherwise, this command starts a rollout from the plan flags, and
pauses it after the test until you resume it.

If the command is interrupted, run it again to continue the test.`,
		Example: `  starling bench run 1.5.0
  starling bench run 1.5.0 --plan field.yaml --yes
  starling bench run models/2026-05 --yes --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: cli.WithOperator(c, func(ctx context.Context, v *operator.Operator, args []string) error {
			b := &benchRun{c: c, v: v, record: drill.Record{Passed: true, Seen: []string{}}, flags: k}
			return b.run(ctx, args[0])
		}),
	}
	k.Define(run)
	run.Flags().StringVar(&k.File, "plan", "", "read plan flags from `FILE.yaml`")
	g := cli.Group("bench", "Test releases on the bench robots", run)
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

	robots  []string        // the bench robots
	watcher *follow.Watcher // prints the robots' progress

	r     *node.RolloutView // the newest rollout of the release; nil before there is one
	plan  *rollout.Plan     // the plan of r
	draft *planning.Plan    // the first plan, if this run must start the rollout
	// heldFor is the reason for which an earlier run left the rollout held.
	heldFor string
	// blocking is true from the rollback, which blocks the release, until the rollout is restarted.
	blocking bool
}

func (b *benchRun) run(ctx context.Context, name string) error {
	if err := b.prepare(ctx, name); err != nil {
		return err
	}
	if b.r != nil && b.r.StageValue() != order.HIL && b.r.StageValue() != order.Verify && !bench.RolledBack(b.r) {
		return b.c.Result(b.result(), func() { b.c.Print("The release has already passed its bench test. %s", b.r.Text) })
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
	return cli.Verdict(b.c, b.result(), b.record.Passed, api.Failed, b.printResult)
}

func (b *benchRun) confirm() error {
	then := "is paused until you resume it"
	if b.draft != nil && !b.c.JSON {
		planning.Print(b.c, b.v, b.draft)
	} else if b.draft == nil && !bench.MarkOf(b.plan).Holds {
		then = "continues to the other robots if the test passed"
	}
	return b.c.Confirm(fmt.Sprintf("The bench robots (%s) will switch between %s and %s. Afterwards, the rollout %s. Start the bench test?", b.robotList(), b.plan.From.Version, b.release.Version, then))
}

// runSteps runs the remaining steps, according to the swarm's current state. An error means that
// the test is inconclusive, not that the release failed.
func (b *benchRun) runSteps(ctx context.Context) error {
	if err := b.ensureRollout(ctx); err != nil {
		return err
	}
	if bench.MarkOf(b.plan).Second && !bench.RolledBack(b.r) {
		b.observe(true, "an earlier run installed %s and verified the rollback to %s", b.release.Version, b.plan.From.Version)
		return b.observeInstall(ctx, " again")
	}
	if bench.RolledBack(b.r) {
		b.observe(true, "an earlier run installed %s on %s", b.release.Version, b.robotList())
	} else {
		if err := b.observeInstall(ctx, ""); err != nil || !b.record.Passed {
			return err
		}
		if err := b.rollBack(ctx, legacy.BenchRollback); err != nil {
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
		b.r, err = planning.Start(ctx, b.c, b.v, b.draft.Draft, operator.StartOptions{NoPacks: true})
		return err
	}
	if b.blocking = bench.RolledBack(b.r); b.blocking {
		if b.r.Code() == cause.RolloutBenchRollback && b.allOpened() {
			return nil
		}
		return b.restart(ctx, false)
	}
	why, err := b.restartReason(ctx)
	if err != nil || why == "" {
		return err
	}
	b.c.Note("Restarting rollout %d first: %s", b.r.ID, why)
	if err := b.rollBack(ctx, legacy.BenchRestart); err != nil {
		return err
	}
	return b.restart(ctx, false)
}

// submit signs the observations as a test result and sends it to the swarm.
func (b *benchRun) submit(ctx context.Context) error {
	if b.record.Passed && bench.MarkOf(b.plan).Holds { // pause first, because the result would let the rollout continue
		if err := b.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbPause, Rollout: b.r.ID, Reason: legacy.BenchOver}); err != nil {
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
	r.Summary = human.Clip(strings.Join(said, "; "), maxSummary) + "; " + time.Now().UTC().Format(at)
	if _, err := cosign.SignAndSubmitReport(ctx, b.v, b.key, r); err != nil || !b.result().Held {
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
		p = problem.Make(problem.Of(ctx.Err()).Code, "to continue the test, run: "+again, "the bench test was interrupted")
	}
	if !b.blocking {
		return p
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout)
	defer cancel()
	b.c.Note("Restarting the rollout to unblock %s (at most %s)", b.release.Version, human.FormatDuration(cli.CallTimeout))
	if err := b.unblock(ctx); err != nil {
		return problem.New(p.Code, "to unblock the release, run: "+again, "%s; %s may still be blocked, because its rollout could not be restarted: %s", p.Reason, b.release.Version, problem.Of(err).Reason)
	}
	return problem.New(p.Code, p.Next, "%s; %s is not blocked, and rollout %d is waiting for its bench test", p.Reason, b.release.Version, b.r.ID)
}

func (b *benchRun) result() Result {
	name := cli.NameOf(b.release)
	held := len(b.record.Seen) > 0 && (!b.record.Passed || bench.MarkOf(b.plan).Holds)
	return Result{Schema, name, append([]string{}, b.robots...), b.record.Seen, b.record.Passed, b.r.ID, held}
}

func (b *benchRun) printResult() {
	switch r := b.result(); {
	case !r.Passed:
		b.c.Print("Bench test FAILED. The signed result was submitted, and rollout %d is held.", r.Rollout)
		b.c.Hint("if the bench is faulty, repair it and run this command again; if the release is faulty, run: starling rollback %d", r.Rollout)
	case r.Held:
		b.c.Print("Bench test passed. The signed result was submitted, and rollout %d is paused before its canary stage.", r.Rollout)
		b.c.Hint("to continue the rollout, run: starling rollout resume %d", r.Rollout)
	default:
		b.c.Print("Bench test passed. The signed result was submitted, and rollout %d continues.", r.Rollout)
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

// rollBack rolls back the bench robots. The release stays blocked until restart is called.
func (b *benchRun) rollBack(ctx context.Context, why string) error {
	if _, err := b.nextPlan(ctx, false); err != nil {
		return fmt.Errorf("rollout %d was not rolled back, because it could not be restarted afterwards: %w", b.r.ID, err)
	}
	if err := b.checkStillWaiting(b.v.Status); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Ignore cancellation from here on: once the intent is sent, its outcome must be known.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout)
	defer cancel()
	b.blocking = true
	// The reason is stored in the replicated log, so its wording must not change.
	reason := why + "; if it stays so, type again: starling bench run " + b.name()
	if err := b.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbRollback, Rollout: b.r.ID, Reason: human.Clip(reason, bench.MaxReason)}); err != nil {
		return err
	}
	err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final || b.r.StatusValue() == order.RollingOff })
	if err == nil && !bench.RolledBack(b.r) { // a user rolled it back first, so the block is intended
		b.blocking = false
		return b.checkStillWaiting(b.v.Status)
	}
	return err
}

// restart waits for the rollout to end, and then starts its plan again.
func (b *benchRun) restart(ctx context.Context, second bool) error {
	if err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final }); err != nil {
		return err
	}
	p, err := b.nextPlan(ctx, second)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.CallTimeout) // ignore cancellation, as in rollBack
	defer cancel()
	r, err := planning.Start(ctx, b.c, b.v, p, operator.StartOptions{NoPacks: true})
	if err == nil {
		b.r, b.plan, b.blocking = r, p.Plan, false
	}
	return err
}

// unblock restarts the rollout after an aborted run, so that the release is no longer blocked. The
// run may have missed the swarm's latest decision, so unblock first refreshes its view, and skips
// the restart if the rollout has already been restarted.
func (b *benchRun) unblock(ctx context.Context) error {
	if err := b.v.Refresh(ctx); err != nil {
		return err
	}
	if r := b.v.Swarm().OpenRollout(b.component); r != nil && r.ID > b.r.ID && r.Release.Digest == b.release.Digest() {
		b.r = r
		return nil
	}
	return b.restart(ctx, false)
}

// nextPlan returns a draft that repeats the rollout's plan, with the same validity period and, if
// possible, the same canaries.
func (b *benchRun) nextPlan(ctx context.Context, second bool) (*operator.Draft, error) {
	v := b.v
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	if r := operator.LatestRollout(v.Status, b.r.ID); r != nil {
		b.r = r
	}
	now, err := cli.PlanTime(v, b.c)
	if err != nil {
		return nil, err
	}
	plan, mark := *b.plan, bench.MarkOf(b.plan)
	mark.Second = second
	plan.From, plan.Created, plan.Expires = v.Swarm().Active(b.component), now.Unix(), now.Unix()+b.plan.Expires-b.plan.Created
	plan.DespiteQuarantine, plan.Reason, plan.Choice.Replaces = true, bench.PlanReason(mark), 0
	if plan.From != b.plan.From {
		return nil, problem.New(api.Refused, "starling rollout start "+b.name()+" --bench-result --allow-blocked --reason TEXT", "the active release has changed from %s to %s since the plan was created", b.plan.From, plan.From)
	}
	if plan.Sim { // the simulation stage has already passed
		plan.Sim, plan.Waived = false, fmt.Sprintf("the simulation has passed in rollout %d", b.r.ID)
	}
	p, sameCanaries, err := v.Replan(ctx, b.plan, &plan)
	if err == nil && !sameCanaries && second {
		b.c.Warn("new canaries were selected, because keeping them requires feature level %d; %s", feature.RobotSelection, operator.UpgradeHint)
	}

	return p, err
}
