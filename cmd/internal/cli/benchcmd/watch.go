package benchcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// await polls the swarm until the given condition function returns true or the given deadline
// passes. Meanwhile it updates b.r and prints the robots' progress. If the parameter open is true,
// await returns an error when another user ends, pauses or advances the rollout.
func (b *benchRun) await(ctx context.Context, late time.Time, open bool, so func([]node.NodeView) bool) error {
	if b.watcher == nil {
		b.watcher = follow.NewSideWatcher(b.c, b.v.Client)
	}
	var stop error
	_, err := drill.Poll(ctx, b.v.Client, late, func(s *node.Status, all []node.NodeView) bool {
		if b.v.Status = s; operator.LatestRollout(s, b.r.ID) != nil {
			b.r = operator.LatestRollout(s, b.r.ID)
		} else if d, err := b.v.Client.Rollout(ctx, b.r.ID); err != nil {
			stop = err
		} else { // the rollout has ended, and the status shows another component's
			b.r.Status, b.r.Reason, b.r.Cause, b.r.Text, b.r.Final = d.Status, d.Reason, d.Cause, d.Text, true
		}
		if stop == nil {
			stop = b.watcher.Show(ctx, s, b.r)
		}
		if stop == nil && open {
			stop = b.checkStillWaiting(s)
		}
		return stop != nil || so(all)
	})
	return cmp.Or(err, stop)
}

func (b *benchRun) checkStillWaiting(s *node.Status) error {
	r := b.r
	switch {
	case s.Halted:
		return problem.New(api.Refused, "clear the freeze with starling freeze --clear, then run this command again", "the bench test was aborted because updates are frozen: %s", s.Halt)
	case r.Final || r.StatusValue() == order.RollingOff || r.StatusValue() == order.Held && r.Reason != b.heldFor || r.StageValue() != order.HIL && r.StageValue() != order.Verify:
		return problem.New(api.Refused, "starling rollout explain", "the bench test was aborted because the rollout is no longer waiting for it: %s", r.Text)
	}
	return nil
}

// installDeadline returns the latest time by which all bench robots must have updated. It assumes
// that they update one after another, and that each uses the full deadlines of the plan.
func (b *benchRun) installDeadline() time.Time {
	one := time.Duration(b.plan.InstallDeadlineSeconds)*time.Second + time.Duration(b.plan.SilenceDeadlineSeconds)*time.Second
	return time.Now().Add(time.Duration(len(b.robots)) * one)
}

// observeInstall waits for every bench robot to commit the release, and records the robots that do
// not.
func (b *benchRun) observeInstall(ctx context.Context, again string) error {
	// Without an open batch, the bench stage still waits for its result, so it cannot advance
	// unnoticed. The swarm's orders do not show that state while another component's rollout is
	// shown, so the robots' reports are used then.
	over := func(all []node.NodeView) bool {
		shown := b.v.Status.Rollout != nil && b.v.Status.Rollout.ID == b.r.ID
		return b.allOpened() && (len(b.r.Open) == 0 || !shown && b.allRun(all, b.release.Ref()))
	}
	return b.observeSwitch(ctx, b.release.Ref(), "installed "+b.release.Version+again, b.installDeadline(), bench.ReportGrace, true, over)
}

// observeRollback waits for every bench robot to commit the previous release. It must wait beyond
// the end of the rollout, because the rollout ends as soon as the robots start their trial of that
// release. The plan's deadlines do not apply to this trial.
func (b *benchRun) observeRollback(ctx context.Context) error {
	b.c.Note("Waiting for the bench robots to stay healthy on %s for the time in \"min_healthy\" (robot.yaml, default 1m)", b.plan.From.Version)
	over := func([]node.NodeView) bool { return b.r.Final }
	return b.observeSwitch(ctx, b.plan.From, "rolled back to "+b.plan.From.Version, time.Time{}, bench.RollbackTime, false, over)
}

// observeSwitch records whether all bench robots have switched to the given release. It first waits
// until the callback returns true. It then waits for the robots to report that they run the
// release, for at most the grace period. The parameters late (a deadline) and open are passed to
// await.
func (b *benchRun) observeSwitch(ctx context.Context, to manifest.Ref, what string, late time.Time, grace time.Duration, open bool, over func([]node.NodeView) bool) error {
	overAt, last, failures := time.Time{}, []node.NodeView(nil), lateFailures{}
	err := b.await(ctx, late, open, func(all []node.NodeView) bool {
		for _, id := range b.robots {
			failures.record(id, drill.ReportOf(all, id, b.component), to)
		}
		if last = all; !over(all) {
			return false
		}
		if overAt.IsZero() {
			overAt = time.Now()
		}
		decided := !slices.ContainsFunc(b.robots, func(id string) bool {
			rep := drill.ReportOf(all, id, b.component)
			return !hasCommitted(rep, to) && !failedWith(rep, to)
		})
		return b.allRun(all, to) || decided && time.Since(overAt) > bench.ReportLag || time.Since(overAt) > grace
	})
	if err != nil {
		return err
	}
	healthy := b.allRun(last, to) && len(failures) == 0
	if healthy && !overAt.IsZero() {
		b.observe(true, "the bench robots (%s) have %s and are healthy", b.robotList(), what)
		return nil
	}
	if healthy {
		return problem.New(api.TimedOut, "find the cause with starling rollout explain, then run this command again", "the bench robots have %s, but the rollout is not advancing: %s", what, b.r.Text)
	}
	for _, id := range b.robots {
		if rep := drill.ReportOf(last, id, b.component); !hasCommitted(rep, to) {
			b.observe(false, "%s has not %s: %s", id, what, formatReport(rep))
		} else if failure, failed := failures[id]; failed {
			b.observe(false, "%s has %s, but after the trial the program was %s", id, what, failure)
		}
	}
	return nil
}

// lateFailures describes, for each robot, how its program failed after it had passed its trial. The
// latest report is not enough, because a program that keeps crashing is running after each restart.
type lateFailures map[string]string

func (f lateFailures) record(robot string, rep node.ReportView, release manifest.Ref) {
	if rep.PhaseValue() != member.Committed || rep.Running.Ref().Digest != release.Digest || !rep.Program.Failing() {
		return
	}
	f[robot] = string(rep.Program)
	if rep.ProgramCause != "" {
		f[robot] += ": " + rep.ProgramCause
	}
}

func (b *benchRun) allRun(all []node.NodeView, release manifest.Ref) bool {
	return !slices.ContainsFunc(b.robots, func(id string) bool { return !hasCommitted(drill.ReportOf(all, id, b.component), release) })
}

// hasCommitted reports whether a robot runs the release, has passed the release's trial and is
// healthy. A robot that has rolled back to this release from another release also counts.
func hasCommitted(rep node.ReportView, release manifest.Ref) bool {
	if rep.Running.Ref().Digest != release.Digest {
		return false
	}
	if rep.Release.Ref().Digest != release.Digest {
		return rep.PhaseValue() == member.Reverted
	}
	return rep.PhaseValue() == member.Committed && rep.ResultValue() != member.Failed && rep.ResultValue() != member.Deferred
}

// failedWith reports whether a robot has abandoned a release or is unhealthy with it.
func failedWith(rep node.ReportView, release manifest.Ref) bool {
	return rep.Release.Ref().Digest == release.Digest && rep.ResultValue() == member.Failed && rep.PhaseValue() != member.Reverting
}

func formatReport(rep node.ReportView) string {
	switch {
	case rep.Phase == "":
		return "the robot is offline or has not reported"
	case rep.Reason == "":
		return fmt.Sprintf("the robot is in phase %s and runs %s", rep.Phase, rep.Running)
	}
	return fmt.Sprintf("%s; the robot runs %s", rep.Why(), rep.Running)
}
