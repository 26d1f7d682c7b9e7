package benchcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// await looks until it is so, keeps r up to date, and shows who moves. While the rollout is to be open, it
// is an error that somebody else has ended or paused it, or let it go on: then it is not this run's any more.
func (b *benchRun) await(ctx context.Context, late time.Time, open bool, so func([]node.NodeView) bool) (bool, error) {
	if b.watcher == nil {
		b.watcher = watchcmd.NewSideWatcher(b.c, b.v.Client)
	}
	var stop error
	done, err := drill.Poll(ctx, b.v.Client, late, func(s *node.Status, all []node.NodeView) bool {
		if b.v.Status = s; operator.LatestRollout(s, b.r.ID) != nil {
			b.r = operator.LatestRollout(s, b.r.ID)
		} else if d, err := b.v.Client.Rollout(ctx, b.r.ID); err != nil {
			stop = err
		} else { // it is over, and another component's is shown
			b.r.Status, b.r.Reason, b.r.Text, b.r.Final = d.Status, d.Reason, d.Text, true
		}
		if stop == nil {
			stop = b.watcher.Show(ctx, s, b.r)
		}
		if stop == nil && open {
			stop = b.stillOurs(s)
		}
		return stop != nil || so(all)
	})
	if err == nil {
		err = stop
	}
	return done, err
}

func (b *benchRun) stillOurs(s *node.Status) error {
	r := b.r
	switch {
	case s.Halted:
		return problem.New(api.Refused, "when that is over: starling freeze --clear, and type this again", "the bench run is given up, for updates are frozen: %s", s.Halt)
	case r.Final || r.Status == order.RollingOff.String() || r.Status == order.Held.String() && r.Reason != b.heldFor || r.Stage != order.HIL.String() && r.Stage != order.Verify.String():
		return problem.New(api.Refused, "starling rollout explain", "the bench run is given up, for its rollout does not wait for it any more: %s", r.Text)
	}
	return nil
}

// turnsEnd is when the plan's deadlines have ended the turn of each robot, one after the other.
func (b *benchRun) turnsEnd() time.Time {
	one := time.Duration(b.plan.InstallDeadlineSeconds)*time.Second + time.Duration(b.plan.SilenceDeadlineSeconds)*time.Second
	return time.Now().Add(time.Duration(len(b.robots)) * one)
}

// installs sees every robot of the bench keep the release after its trial, or says who does not.
func (b *benchRun) installs(ctx context.Context, again string) error {
	// A stage without a batch that still waits has no result yet: it does not go on behind this run's back.
	// Orders do not show that of a rollout beside another component's.
	over := func(all []node.NodeView) bool {
		shown := b.v.Status.Rollout != nil && b.v.Status.Rollout.ID == b.r.ID
		return b.allOpened() && (len(b.r.Open) == 0 || !shown && b.allRun(all, b.release.Ref()))
	}
	return b.arrive(ctx, b.release.Ref(), "installed "+b.release.Version+again, b.turnsEnd(), bench.ReportGrace, true, over)
}

// goesBack sees every robot of the bench keep the release before. The rollout is over as soon as they
// try that; their trial, which no plan rules, takes longer.
func (b *benchRun) goesBack(ctx context.Context) error {
	b.c.Note("waiting until the bench has been well on %s for its own min_healthy, a minute unless robot.yaml says otherwise", b.plan.From.Version)
	over := func([]node.NodeView) bool { return b.r.Final }
	return b.arrive(ctx, b.plan.From, "gone back to "+b.plan.From.Version, time.Time{}, bench.RollbackTime, false, over)
}

// arrive waits until the swarm's part is over, then for the robots' word for as long as grace, and notes it.
func (b *benchRun) arrive(ctx context.Context, to manifest.Ref, what string, late time.Time, grace time.Duration, open bool, over func([]node.NodeView) bool) error {
	overAt, last := time.Time{}, []node.NodeView(nil)
	_, err := b.await(ctx, late, open, func(all []node.NodeView) bool {
		if last = all; !over(all) {
			return false
		}
		if overAt.IsZero() {
			overAt = time.Now()
		}
		decided := !slices.ContainsFunc(b.robots, func(id string) bool {
			rep := drill.ReportOf(all, id, b.component)
			return !keeps(rep, to) && !failedWith(rep, to)
		})
		return b.allRun(all, to) || decided && time.Since(overAt) > bench.ReportLag || time.Since(overAt) > grace
	})
	if err != nil {
		return err
	}
	if b.allRun(last, to) && !overAt.IsZero() {
		b.saw(true, "the bench (%s) has %s, and is well", b.who(), what)
		return nil
	}
	if b.allRun(last, to) {
		return problem.New(api.TimedOut, "starling rollout explain; then type this again", "the bench has %s, and the swarm does not go on: %s", what, b.r.Text)
	}
	for _, id := range b.robots {
		if rep := drill.ReportOf(last, id, b.component); !keeps(rep, to) {
			b.saw(false, "%s has not %s: %s", id, what, reportWords(rep))
		}
	}
	return nil
}

func (b *benchRun) allRun(all []node.NodeView, release manifest.Ref) bool {
	return !slices.ContainsFunc(b.robots, func(id string) bool { return !keeps(drill.ReportOf(all, id, b.component), release) })
}

// keeps reports whether a robot runs a release after its trial, and is well. It may have come back to it from another.
func keeps(rep node.ReportView, release manifest.Ref) bool {
	if rep.Running.Ref().Digest != release.Digest {
		return false
	}
	if rep.Release.Ref().Digest != release.Digest {
		return rep.Phase == member.Reverted.String()
	}
	return rep.Phase == member.Committed.String() && rep.Result != member.Failed.String() && rep.Result != member.Deferred.String()
}

// failedWith reports whether a robot has given a release up, or is not well with it.
func failedWith(rep node.ReportView, release manifest.Ref) bool {
	return rep.Release.Ref().Digest == release.Digest && rep.Result == member.Failed.String() && rep.Phase != member.Reverting.String()
}

func reportWords(rep node.ReportView) string {
	switch {
	case rep.Phase == "":
		return "it is off, or not heard"
	case rep.Reason == "":
		return fmt.Sprintf("it is at phase %s, and runs %s", rep.Phase, rep.Running)
	}
	return fmt.Sprintf("%s; it runs %s", rep.Reason, rep.Running)
}
