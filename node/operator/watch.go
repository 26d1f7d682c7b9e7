package operator

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/wording"
)

// Watch follows a rollout until the rollout ends or reaches one of the given stop statuses. It then
// waits until the result has reached all robots that can act on the result, and returns the
// rollout. An id of 0 selects the most recent rollout. If the callback show is not nil, Watch calls
// it at each change and at least once a second. An error from the callback ends the watch.
func Watch(ctx context.Context, cl *api.Client, id uint64, stop []string, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
	var live *node.RolloutView // the rollout as the status has last shown it
	for s, err := range repeatStatus(ctx, cl.Watch) {
		if err != nil {
			return nil, err
		}
		r := LatestRollout(s, id)
		if r == nil && id == 0 {
			_, err := (&Operator{Status: s}).currentRollout(0)
			return nil, err
		}
		shown := r != nil
		if !shown { // the rollout has ended, and is only in the history
			d, err := cl.Rollout(ctx, id)
			if err != nil {
				return nil, err
			}
			if s.Rollout == nil && !d.Final { // the status is older: the agent was still starting
				continue
			}
			r = &d.RolloutView
			r.Final = true
		}
		if live != nil && r.Plan != "" && r.Plan != live.Plan { // split histories repeat rollout IDs
			return nil, problem(api.Halted, "starling status", "rollout %d (%s) was discarded, because the swarm follows another operator's history", id, live.Subject())
		}
		if shown {
			id, live = r.ID, r
		}
		if show != nil {
			if err := show(s, r); err != nil && ctx.Err() != nil {
				break
			} else if err != nil {
				return nil, err
			}
		}
		if r.Final || slices.Contains(stop, r.Status) {
			if r, err = pollFirstReports(ctx, cl, s, r); err != nil {
				return nil, err
			}
			if live != nil && r.Missing == nil && r.StatusValue() == order.Finished && getsAllReports(s) {
				if r.Missing, err = missingByReports(ctx, cl, r); err != nil {
					return nil, err
				}
			}
			return settle(ctx, cl, r, show)
		}
	}
	return nil, ended(ctx, "stopped watching; rollout %d continues", id)
}

// statusRepeatInterval is the longest time between two updates of a watch. The status contains only
// counts of robots, so it does not change when a robot moves from one step to the next.
const statusRepeatInterval = time.Second

// repeatStatus yields the statuses that the given watch function produces. Whenever no status
// arrives for statusRepeatInterval, it yields the last status again with an updated time.
func repeatStatus(ctx context.Context, watch func(context.Context) iter.Seq2[*node.Status, error]) iter.Seq2[*node.Status, error] {
	type news struct {
		status *node.Status
		err    error
	}
	return func(yield func(*node.Status, error) bool) {
		ctx, stop := context.WithCancel(ctx)
		came := make(chan news)
		defer func() {
			stop()
			for range came { // drain the channel until the watch ends
			}
		}()
		go func() {
			defer close(came)
			for s, err := range watch(ctx) {
				came <- news{s, err}
			}
		}()
		var last news
		var at time.Time
		var again <-chan time.Time
		for {
			select {
			case n, more := <-came:
				if !more || !yield(n.status, n.err) || n.err != nil {
					return
				}
				last, at = n, time.Now()
			case <-again:
				later := *last.status
				later.Time = later.Time.Add(time.Since(at))
				if ctx.Err() != nil || !yield(&later, nil) {
					return
				}
			}
			again = time.After(statusRepeatInterval)
		}
	}
}

const (
	// settleTimeout is how long to wait for pending robots while none of them makes progress. It is
	// longer than a voter's turn to update.
	settleTimeout = 20 * time.Minute
	// settlePollInterval is the interval at which pending robots are polled.
	settlePollInterval = time.Second
	// firstReportsTimeout is longer than a node waits for the first report of a robot on a metered link.
	firstReportsTimeout = 3 * time.Minute
)

// AwaitsFirstReports reports whether the rollout r has completed or was rolled back, but the node cannot
// list its pending robots yet: it has just started, and a robot's first report may still arrive. [Watch] waits
// for that list.
func AwaitsFirstReports(s *node.Status, r *node.RolloutView) bool {
	return getsAllReports(s) && s.Rollout != nil && s.Rollout.ID == r.ID &&
		(r.StatusValue() == order.Finished || r.StatusValue() == order.Reverted) && r.Missing == nil && r.Counts != nil && r.Counts.Heard < r.Counts.Robots
}

func getsAllReports(s *node.Status) bool {
	return s.Self.Operator || s.Self.Voter || s.Self.RoleValue() == member.Base
}

// pollFirstReports returns the state of the rollout r once AwaitsFirstReports is false.
func pollFirstReports(ctx context.Context, cl *api.Client, s *node.Status, r *node.RolloutView) (*node.RolloutView, error) {
	poll := time.NewTicker(settlePollInterval)
	defer poll.Stop()
	for began := time.Now(); AwaitsFirstReports(s, r) && time.Since(began) < firstReportsTimeout; {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return nil, ended(ctx, "stopped waiting for the robots' reports; rollout %d has ended, but robots may be pending", r.ID)
		}
		var err error
		if s, err = cl.Status(ctx); err != nil {
			return nil, err
		}
		if s.Rollout != nil && s.Rollout.ID == r.ID {
			r = s.Rollout
		}
	}
	return r, nil
}

// settle waits until all robots that can act on a rollout's result have done so. It skips a robot
// that is offline, has failed with the release, is waiting for another component, or is held by a
// user or by the robot's application. If the callback show is not nil, settle calls it with each
// update.
func settle(ctx context.Context, cl *api.Client, r *node.RolloutView, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
	if len(r.Missing) == 0 && (r.Missing == nil || r.StatusValue() == order.Finished) {
		return r, nil
	}
	arrived := map[string]bool{}
	shown, followed := true, false // the latest status shows r; a later rollout gives the robots another target
	hasReports := false
	err := awaitRobots(ctx, cl, func(n *node.NodeView) bool {
		id := string(n.ID)
		if r.StatusValue() == order.Finished {
			arrived[id] = hasCommitted(n, r)
		} else {
			arrived[id] = !n.Runs(r.Component, r.Release.Digest)
		}
		if !followed && r.StatusValue() != order.Finished && inRollbackTrial(n, r.Component, r.Release.Digest) {
			return true
		}
		return slices.Contains(r.Missing, id) && !arrived[id] && !(r.StatusValue() == order.Finished && (followed || staysBehind(n, r))) && !cannotLeave(n, r.Component, r.Release.Digest)
	}, func(s *node.Status) error {
		shown, followed = s.Rollout != nil && s.Rollout.ID == r.ID, hasSuccessor(s, r)
		hasReports = getsAllReports(s)
		if !shown {
			return nil
		}
		// While a robot that has just joined has not reported, the status has no list. That is not an empty list.
		now, err := pollFirstReports(ctx, cl, s, s.Rollout)
		if err != nil {
			return err
		}
		if now.Missing == nil {
			now.Missing = slices.DeleteFunc(r.Missing, func(id string) bool { return arrived[id] })
		}
		if r = now; show == nil {
			return nil
		}
		return show(s, r)
	})
	if !shown { // r is out of date
		r.Missing = slices.DeleteFunc(r.Missing, func(id string) bool { return arrived[id] })
		if len(r.Missing) == 0 && r.StatusValue() == order.Finished {
			if hasReports && err == nil { // a robot may have joined since the status last listed the pending ones
				r.Missing, err = missingByReports(ctx, cl, r)
			}
			r.Text = describeCompleted(r)
		}
	}
	return r, err
}

func describeCompleted(r *node.RolloutView) string {
	text := fmt.Sprintf("Rollout %d (%s): completed", r.ID, r.Subject())
	if len(r.Missing) == 0 {
		return text
	}
	return fmt.Sprintf("%s with %s pending (%s)", text, human.Count(len(r.Missing), "robot"), human.JoinFirst(r.Missing, wording.MaxNamed, ", "))
}

// hasCommitted reports whether a robot runs the release of r, and has passed its trial.
func hasCommitted(n *node.NodeView, r *node.RolloutView) bool {
	if !n.Runs(r.Component, r.Release.Digest) {
		return false
	}
	rep := n.ReportOf(r.Component)
	undecided := rep.PhaseValue() == member.Trial || rep.PhaseValue() == member.Reverting
	return !undecided || rep.Release != nil && rep.Release.Digest != r.Release.Digest
}

// hasSuccessor reports whether a later rollout of the same component has started.
func hasSuccessor(s *node.Status, r *node.RolloutView) bool {
	later := func(o *node.RolloutView) bool { return o.Component == r.Component && o.ID > r.ID }
	return s.Rollout == nil || later(s.Rollout) || slices.ContainsFunc(s.Open(), later)
}

// awaitRobots polls until no robot is pending, or until there has been no progress for
// settleTimeout. A robot is pending if it can act on the swarm's decisions (see followsSwarm) and
// the predicate given as coming returns true for it. At each poll, awaitRobots passes the status to
// the callback given as seen.
func awaitRobots(ctx context.Context, cl *api.Client, coming func(*node.NodeView) bool, seen func(*node.Status) error) error {
	look := time.NewTicker(settlePollInterval)
	defer look.Stop()
	last := 0
	for moved := time.Now(); time.Since(moved) < settleTimeout; {
		s, err := cl.Status(ctx)
		if err == nil {
			err = seen(s)
		}
		if err != nil {
			return err
		}
		all, err := cl.Nodes(ctx)
		if err != nil {
			return err
		}
		var names []string
		for i := range all.Nodes {
			if n := &all.Nodes[i]; followsSwarm(n) && coming(n) {
				names = append(names, string(n.ID))
			}
		}
		if len(names) == 0 {
			if s, err = cl.Status(ctx); err != nil { // the last robot may have reported after s was read
				return err
			}
			return seen(s)
		}
		if len(names) != last {
			last, moved = len(names), time.Now()
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return ended(ctx, "stopped watching; these robots continue automatically: %s", strings.Join(names, ", "))
		}
	}
	return nil
}

// followsSwarm reports whether a robot can be expected to act on the swarm's decisions soon and
// without intervention.
func followsSwarm(n *node.NodeView) bool {
	return n.Online() && !n.Held && !n.Leaving && !n.Halted && !n.TooOld && !n.Revoked
}

// staysBehind reports whether a robot will not catch up after a rollout has ended. This is the case
// if the robot failed with the release, cannot run its trial, lacks a dependency, lacks the component or waits
// for an update window. It is also the case after a partial rollout, which does not change the active release.
func staysBehind(n *node.NodeView, r *node.RolloutView) bool {
	i := slices.IndexFunc(n.Reports, func(rep node.ReportView) bool { return rep.Component == r.Component })
	if i < 0 {
		return !n.AwaitsReport(r.Component)
	}
	rep := &n.Reports[i]
	stopped := func(rep node.ReportView) bool { return rep.Program == member.ProgramStopped }
	if r.Component == fleetconfig.Component && rep.Held && slices.ContainsFunc(n.Reports, stopped) {
		return true // new settings wait until the program is started
	}
	if rep.Release != nil && rep.Release.Digest == r.Release.Digest && (rep.ResultValue() == member.Failed || rep.TrialWaits() || rep.LacksNeed() || rep.Cause().Code == cause.MissingPackages || rep.Cause().Code.BlockedByWindow()) {
		return true
	}
	return r.Counts != nil && r.Counts.Apart > 0 && rep.PhaseValue() != member.Armed && rep.PhaseValue() != member.Trial
}

// inRollbackTrial reports whether a robot is rolling back from release d, and has neither committed
// the earlier release nor returned to d after a failed trial.
func inRollbackTrial(n *node.NodeView, component string, d manifest.Digest) bool {
	return slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
		undecided := rep.PhaseValue() == member.Trial || rep.PhaseValue() == member.Reverting && !n.Runs(component, d)
		return rep.Component == component && undecided && rep.Release != nil && rep.Release.Digest != d
	})
}

// cannotLeave reports whether a robot is stuck on release d, because the release that should
// replace d has failed on that robot, or because its program was stopped manually.
func cannotLeave(n *node.NodeView, component string, d manifest.Digest) bool {
	return slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
		failed := rep.ResultValue() == member.Failed && rep.Release != nil && rep.Release.Digest != d
		stopped := rep.Program == member.ProgramStopped && rep.PhaseValue() != member.Reverting
		return rep.Component == component && rep.Running != nil && rep.Running.Digest == d && (failed || stopped)
	})
}
