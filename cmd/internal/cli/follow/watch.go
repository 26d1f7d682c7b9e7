package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// OutcomeOf returns nil if a rollout has completed on all robots. Otherwise it returns a
// problem.Outcome, which sets the command's exit code.
func OutcomeOf(r *node.RolloutView) error {
	if code := operator.Outcome(r); code != api.Done {
		return problem.Outcome{Code: code}
	}
	return nil
}

// Rollout prints the progress of a rollout until the rollout has ended or has one of the statuses
// listed in stop. It returns the rollout's last state. An id of 0 selects the most recent rollout.
func Rollout(ctx context.Context, c *cli.Env, cl *api.Client, id uint64, stop []string) (*node.RolloutView, error) {
	var w *Watcher
	departure := WatchDeparture(ctx, cl)
	defer NoteIfNeeded(ctx, c, cl)
	defer departure.Stop()
	bar := &progressBar{out: c.Out}
	defer bar.erase()
	r, err := With(ctx, cl, id, stop, func(s *node.Status, r *node.RolloutView) error {
		if w == nil || r.ID != id {
			w, id = &Watcher{c: c, cl: cl, bar: bar, departure: departure}, r.ID
		}
		return w.Show(ctx, s, r)
	})
	if err == nil && w != nil {
		w.showResult(r)
	}
	return r, err
}

// errRestarted ends the watch of a rollout that a bench run has started again.
var errRestarted = errors.New("the rollout was restarted")

// With is like operator.Watch, but also follows restarts. A test bench run may roll the
// rollout back in order to start it again. With then continues with the new rollout.
func With(ctx context.Context, cl *api.Client, id uint64, stop []string, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
	var next uint64
	wasOpen := false
	r, err := operator.Watch(ctx, cl, id, stop, func(s *node.Status, r *node.RolloutView) error {
		if err := show(s, r); err != nil {
			return err
		}
		if !r.Final {
			wasOpen = wasOpen || !bench.RolledBack(r)
		} else if wasOpen {
			if wasOpen, next = false, bench.AwaitRestart(ctx, cl, r); next != 0 {
				return errRestarted
			}
		}
		return nil
	})
	if next != 0 {
		return With(ctx, cl, next, stop, show)
	}
	return r, err
}

// Watcher prints the changes of a rollout and its robots.
type Watcher struct {
	c        *cli.Env
	cl       *api.Client
	line     string            // the last state of the rollout that was printed
	lineLast bool              // nothing has been printed after line
	robots   map[string]string // the last text printed for each robot

	wait      string // the current wait
	waitSince time.Time
	waitShown bool
	permits   map[string]bool // the warnings about missing permits that were printed

	departure *DepartureWatch // nil once its line has been printed, or if it is not shown
	bar       *progressBar
	downloads *downloads   // nil until a robot downloads
	course    *node.Course // nil until a bar is drawn; has no stages if the node does not provide them
}

// Show prints what has changed since the last call.
func (w *Watcher) Show(ctx context.Context, s *node.Status, r *node.RolloutView) error {
	at := s.Time.Local().Format("15:04:05")
	all, err := w.cl.Nodes(ctx)
	if err != nil {
		return err
	}
	if w.line == "" && !r.Final && !w.c.JSON { // start with the line that names the rollout
		w.showRollout(at, s, r)
	}
	w.showRobots(at, all, r)
	w.showRollout(at, s, r)
	if !w.c.JSON && !w.c.Quiet && operator.AwaitsFirstReports(s, r) {
		w.printf("%s    waiting for a report from %s, because this node has just started (about a minute)", at, human.Count(r.Counts.Robots-r.Counts.Heard, "robot"))
	}
	if w.c.JSON || w.c.Quiet || r.Final && len(r.Missing) == 0 {
		return nil
	}
	w.showDeparture(at)
	w.showWait(at, s, r)
	w.showPermits(at, s, r)
	download := w.downloadProgress(ctx, all, r)
	if terminalWidth(w.bar.out) > 0 {
		w.bar.draw(formatProgress(r, w.timeLeft(ctx, s, r), download))
	} else if line := w.bar.due(all.Time, download); line != "" {
		w.printf("%s    %s", at, line)
	}
	return nil
}

// printf prints a line above the progress bar.
func (w *Watcher) printf(format string, args ...any) {
	w.bar.erase()
	w.c.Print(format, args...)
	w.lineLast = false
}

// showResult makes sure that the output ends with the rollout's result.
func (w *Watcher) showResult(r *node.RolloutView) {
	// any wording: the result is not printed twice
	if !w.c.JSON && (!w.lineLast || !strings.Contains(w.line, r.Text)) {
		w.printRollout(time.Now().Format(time.TimeOnly), r, r.Text)
	}
}

// timeLeft returns a lower bound of the rollout's remaining time, or 0 if it is unknown.
func (w *Watcher) timeLeft(ctx context.Context, s *node.Status, r *node.RolloutView) time.Duration {
	if r.StatusValue() != order.Running {
		return 0
	}
	if w.course == nil {
		ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
		defer cancel()
		var err error
		if w.course, err = w.cl.Course(ctx, r.ID); err != nil {
			w.course = &node.Course{} // older nodes do not provide the stages
		}
	}
	return soakLeft(w.course.Stages, r, waitOf(s, r.Component).Ends.Sub(s.Time))
}

// downloadProgress returns the progress of the robots' downloads, or nil if there are none.
func (w *Watcher) downloadProgress(ctx context.Context, all *node.Nodes, r *node.RolloutView) *downloadProgress {
	if w.downloads == nil {
		if !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool { return downloading(&n, r) }) {
			return nil
		}
		release, err := fetchRelease(ctx, w.cl, r.Release.Digest)
		if err != nil && ctx.Err() == nil {
			w.bar.erase()
			w.c.Warn("cannot show download sizes and rates: %v", err)
		}
		w.downloads = &downloads{release: release}
	}
	return w.downloads.update(all, r)
}

// releaseTimeout bounds the wait for a release that the agent must request from another member.
const releaseTimeout = 3 * time.Second

// fetchRelease returns a release for display. It does not verify the owner's signature.
func fetchRelease(ctx context.Context, cl *api.Client, d manifest.Digest) (*manifest.Release, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	data, err := cl.Document(ctx, join.ReleaseDocument, d.String())
	if err != nil {
		return nil, fmt.Errorf("read release %s: %w", d.Short(), err)
	}
	return manifest.DecodeRelease(data)
}

// showRollout prints the state of the rollout if it has changed.
func (w *Watcher) showRollout(at string, s *node.Status, r *node.RolloutView) {
	line := r.Text
	if s.Halted {
		line = "UPDATES FROZEN: " + s.Halt + "; " + line
	}
	line += blockedReason(s, r)
	if n := r.Counts; n != nil {
		if w.c.JSON { // JSON includes the counts, so each change of them is printed
			line += viewmodel.FormatRunning(n.Committed, n.Unknown, n.Robots-n.Apart)
		}
		if n.NotRunning > 0 {
			line += fmt.Sprintf("; program not running on %s", human.Count(n.NotRunning, "robot"))
		}
		if n.Failed > 0 && (w.c.JSON || r.Code() != cause.RolloutGateFailed && r.Code() != cause.RolloutRollbackBlocked) { // those reasons have the count
			line += fmt.Sprintf("; %s failed", human.Count(n.Failed, "robot"))
		}
	}
	if line == w.line {
		return
	}
	w.line = line
	if w.c.JSON {
		w.c.PrintJSONLine(NewRolloutResult(r))
		return
	}
	w.printRollout(at, r, line)
}

// printRollout prints a line about the rollout, in the color of its status.
func (w *Watcher) printRollout(at string, r *node.RolloutView, line string) {
	colour := map[string]string{order.Finished.String(): cli.Green, order.Held.String(): cli.Yellow, order.RollingOff.String(): cli.Red, order.Reverted.String(): cli.Red}[r.Status]
	w.printf("%s  %s", at, w.c.Color(colour, line))
	w.lineLast = true
}

// blockedReason returns why a healthy rollout makes no progress, as a suffix for its status line,
// or "" if it is not blocked. The possible reasons are a missing quorum, a missing leader, and
// robots that are offline during their soak time.
func blockedReason(s *node.Status, r *node.RolloutView) string {
	for _, w := range s.Warnings {
		if !r.Final && (w.Code == "no_quorum" || w.Code == "no_leader" || w.Code == "watch_waits") {
			return "; " + w.Text
		}
	}
	return ""
}

// RobotStep is the JSON document of one robot's change of state.
type RobotStep struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`
	Rollout uint64    `json:"rollout"`
	Robot   string    `json:"robot"`
	Text    string    `json:"text"`
}

// showRobots prints the robots whose state has changed.
func (w *Watcher) showRobots(at string, all *node.Nodes, r *node.RolloutView) {
	first := w.robots == nil
	if first {
		w.robots = map[string]string{}
	}
	for i := range all.Nodes {
		n := &all.Nodes[i]
		text := robotText(n, r)
		if text == "" || w.robots[string(n.ID)] == text {
			continue
		}
		w.robots[string(n.ID)] = text
		if first && (isUpdated(reportOn(n, r)) || !n.Online() && !slices.Contains(r.Open, string(n.ID))) {
			continue // it was updated before the watch began
		}
		if w.c.JSON {
			w.c.PrintJSONLine(RobotStep{"starling.step/v1", all.Time, r.ID, string(n.ID), text})
		} else {
			w.printf("%s    %s %s", at, n.ID, text)
		}
	}
}

// isUpdated reports whether a robot has committed the release of its report and runs it.
func isUpdated(rep *node.ReportView) bool {
	return rep != nil && rep.PhaseValue() == member.Committed && !rep.Stale && rep.DescribeProblem() == ""
}

// robotText describes a robot's progress with the rollout's release. It returns "" if the robot is
// not involved.
func robotText(n *node.NodeView, r *node.RolloutView) string {
	if !n.Online() && slices.Contains(r.Open, string(n.ID)) {
		state := string(n.Presence())
		if why := n.DescribeLostRelays(); why != "" {
			state = "unreachable (" + why + ")"
		}
		return "is " + state + ", and its batch is waiting; for details, run: starling rollout explain " + string(n.ID)
	}
	if rep := reportOn(n, r); rep != nil && rep.Held && rep.PhaseValue() == member.Staged && rep.Reason == "" {
		return viewmodel.DescribeReport(rep) + ", but its update lock is locked"
	} else if rep != nil {
		return viewmodel.DescribeReport(rep)
	}
	return ""
}

// reportOn returns a robot's report on the rollout's release, or nil.
func reportOn(n *node.NodeView, r *node.RolloutView) *node.ReportView {
	return lists.FirstPointer(n.Reports, func(rep node.ReportView) bool {
		return rep.Component == r.Component && rep.Release != nil && rep.Release.Digest == r.Release.Digest
	})
}

// HintNext prints the next step after a rollout has ended.
func HintNext(c *cli.Env, r *node.RolloutView) {
	if r.StatusValue() != order.Finished {
		c.Hint("for details, run: starling rollout show %d", r.ID) // "rollout explain" may refer to another rollout
		return
	}
	HintMissing(c, r)
}

// HintMissing prints the next step if the result of a rollout has not reached all robots.
func HintMissing(c *cli.Env, r *node.RolloutView) {
	switch {
	case len(r.Missing) == 0:
	case r.StatusValue() != order.Finished:
		c.Hint("to see why a robot has not rolled back, run: starling rollout explain %s", r.Missing[0])
	default:
		c.Hint("pending robots update automatically when they can, for example when they are online again; to see why a robot is waiting, run: starling rollout explain %s", r.Missing[0])
	}
}

// NewSideWatcher returns a Watcher that prints text to standard error, next to a command's own output.
// It shows no progress bar.
func NewSideWatcher(c *cli.Env, cl *api.Client) *Watcher {
	aside := *c
	if aside.Out, aside.JSON = c.Err, false; c.Quiet {
		aside.Out = io.Discard
	}
	return &Watcher{c: &aside, cl: cl, bar: &progressBar{out: io.Discard}}
}

// RolloutResult is the JSON document of one rollout.
type RolloutResult struct {
	Schema string `json:"schema"`
	*node.RolloutView
}

// NewRolloutResult returns the JSON document of a rollout.
func NewRolloutResult(r *node.RolloutView) RolloutResult {
	return RolloutResult{"starling.rollout/v1", r}
}

// RolloutStates are the statuses that can be waited for.
var RolloutStates = []string{order.Running.String(), order.Held.String(), order.RollingOff.String(), order.Finished.String(), order.Reverted.String(), order.Aborted.String(), order.Expired.String(), order.Superseded.String()}
