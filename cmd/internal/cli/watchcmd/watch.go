package watchcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// codeOf returns the result code for a command that has waited for a rollout, given the rollout's
// status at the end of the wait.
func codeOf(status string) api.Code {
	switch status {
	case order.Finished.String():
		return api.Done
	case order.Held.String():
		return api.Waiting
	case order.Running.String(), order.RollingOff.String():
		return api.TimedOut
	}
	return api.Halted
}

// OutcomeOf returns nil if a rollout has completed on all robots. Otherwise it returns a
// problem.Outcome, which sets the command's exit code.
func OutcomeOf(r *node.RolloutView) error {
	if r.Status == order.Finished.String() && len(r.Missing) > 0 {
		return problem.Outcome{Code: api.Missing}
	}
	if code := codeOf(r.Status); code != api.Done {
		return problem.Outcome{Code: code}
	}
	return nil
}

// NewWatch returns "starling watch". The function act performs the actions that the user requests
// in the tree view.
func NewWatch(c *cli.Env, act action.Func) *cobra.Command {
	var lines bool
	cmd := &cobra.Command{
		Use:   "watch [ID]",
		Short: "Show a rollout as it goes, until it is over",
		Long: `Show a rollout until it is over. On a terminal of 60 columns or more it is a live
tree of stages and robots: arrows or j and k select, Enter unfolds a stage, e explains,
p pauses and resumes, h freezes all updates, q leaves. Elsewhere, and with --lines or
--json, one line is printed whenever the rollout or a robot in it moves.
Leaving the watch changes nothing. The exit code is that of rollout wait.`,
		Example: `  starling rollout watch
  starling rollout watch 3
  starling rollout watch --json --timeout 1h`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			cl, err := c.Client()
			if err != nil {
				return err
			}
			defer cl.Close()
			var r *node.RolloutView
			if view := treeView(c, act); view != nil && !lines {
				r, err = followInTree(cmd.Context(), c, cl, id, view)
			} else {
				r, err = Follow(cmd.Context(), c, cl, id, nil)
			}
			if err != nil {
				return err
			}
			HintMissing(c, r)
			return OutcomeOf(r)
		},
	}
	cmd.Flags().BoolVar(&lines, "lines", false, "print one line for each change, also on a terminal")
	return cmd
}

// Follow prints the progress of a rollout until the rollout has ended or has one of the statuses
// listed in stop. It returns the rollout's last state. An id of 0 selects the most recent rollout.
func Follow(ctx context.Context, c *cli.Env, cl *api.Client, id uint64, stop []string) (*node.RolloutView, error) {
	var w *Watcher
	bar := &downloadBar{out: c.Out}
	defer bar.erase()
	return followWith(ctx, cl, id, stop, func(s *node.Status, r *node.RolloutView) error {
		if w == nil || r.ID != id {
			w, id = &Watcher{c: c, cl: cl, bar: bar}, r.ID
		}
		return w.Show(ctx, s, r)
	})
}

// errRestarted ends the watch of a rollout that a bench run has started again.
var errRestarted = errors.New("the rollout was restarted")

// followWith is like operator.Watch, but also follows restarts. A test bench run may roll the
// rollout back in order to start it again. followWith then continues with the new rollout.
func followWith(ctx context.Context, cl *api.Client, id uint64, stop []string, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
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
		return followWith(ctx, cl, next, stop, show)
	}
	return r, err
}

// Watcher prints the changes of a rollout and its robots.
type Watcher struct {
	c         *cli.Env
	cl        *api.Client
	line      string
	wait      string            // the last wait that was printed
	robots    map[string]string // the last text printed for each robot
	bar       *downloadBar
	downloads *downloads // nil until a robot downloads
}

// Show prints what has changed since the last call.
func (w *Watcher) Show(ctx context.Context, s *node.Status, r *node.RolloutView) error {
	at := s.Time.Local().Format("15:04:05")
	all, err := w.cl.Nodes(ctx)
	if err != nil {
		return err
	}
	w.showRobots(at, all, r)
	w.showRollout(at, s, r)
	if !w.c.JSON && !w.c.Quiet {
		w.showWait(at, s, r)
		w.showDownloads(ctx, at, all, r)
	}
	return nil
}

// printf prints a line above the progress bar.
func (w *Watcher) printf(format string, args ...any) {
	w.bar.erase()
	w.c.Print(format, args...)
}

// showDownloads updates the progress bar.
func (w *Watcher) showDownloads(ctx context.Context, at string, all *node.Nodes, r *node.RolloutView) {
	if w.downloads == nil {
		if !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool { return downloading(&n, r) }) {
			return
		}
		release, err := fetchRelease(ctx, w.cl, r.Release.Digest)
		if err != nil && ctx.Err() == nil {
			w.c.Note("progress is shown without sizes and rate: %v", err)
		}
		w.downloads = &downloads{release: release}
	}
	w.bar.show(all.Time, fmt.Sprintf("%s  #%d   ", at, r.ID), w.downloads.update(all, r))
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
		line += "   " + viewmodel.FormatRunning(n.Committed, n.Unknown, n.Robots-n.Apart)
		if n.NotRunning > 0 {
			line += fmt.Sprintf(", %d not running", n.NotRunning)
		}
		if n.Failed > 0 {
			line += fmt.Sprintf(", %d failed", n.Failed)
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
	colour := map[string]string{order.Finished.String(): cli.Green, order.Held.String(): cli.Yellow, order.RollingOff.String(): cli.Red, order.Reverted.String(): cli.Red}[r.Status]
	w.printf("%s  #%d %s", at, r.ID, w.c.Color(colour, line))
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
		if first && (strings.HasPrefix(text, "runs") || !n.Online() && !slices.Contains(r.Open, string(n.ID))) {
			continue // it was updated before the watch began
		}
		if w.c.JSON {
			w.c.PrintJSONLine(RobotStep{"starling.step/v1", all.Time, r.ID, string(n.ID), text})
		} else {
			w.printf("%s  #%d   %s %s", at, r.ID, n.ID, text)
		}
	}
}

// robotText describes a robot's progress with the rollout's release. It returns "" if the robot is
// not involved.
func robotText(n *node.NodeView, r *node.RolloutView) string {
	if !n.Online() && slices.Contains(r.Open, string(n.ID)) {
		return "is " + viewmodel.DescribeState(n) + "; its batch waits for it: starling rollout explain " + string(n.ID)
	}
	if rep := reportOn(n, r); rep != nil {
		return viewmodel.DescribeReport(rep)
	}
	return ""
}

// reportOn returns a robot's report on the rollout's release, or nil.
func reportOn(n *node.NodeView, r *node.RolloutView) *node.ReportView {
	for i := range n.Reports {
		if rep := &n.Reports[i]; rep.Component == r.Component && rep.Release != nil && rep.Release.Digest == r.Release.Digest {
			return rep
		}
	}
	return nil
}

// NewWait returns "starling rollout wait".
func NewWait(c *cli.Env) *cobra.Command {
	var states []string
	cmd := &cobra.Command{
		Use:   "wait [ID]",
		Short: "Wait quietly until a rollout is over, or stands as named",
		Long: `Wait until the rollout is over, or has one of the statuses named by --for. Where it
then stands is the exit code: 0 done, and every robot runs it; 13 done, and robots
that are off, held or failed do not run it yet; 3 taken back or given up; 4 held;
5 still going on when --timeout was over.`,
		Example: `  starling rollout wait --timeout 2h
  starling rollout wait 3 --for done,reverted,held
  starling rollout wait --for held --json`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, s := range states {
				if !slices.Contains(rolloutStates, s) {
					return problem.Usage(fmt.Sprintf("--for %q: want some of %s", s, strings.Join(rolloutStates, ", ")))
				}
			}
			id, err := cli.ParseRolloutID(args)
			if err != nil {
				return err
			}
			return wait(cmd.Context(), c, id, states)
		},
	}
	cmd.Flags().StringSliceVar(&states, "for", []string{"done", "reverted", "held"}, "statuses that end the wait; a rollout that is over always does")
	return cmd
}

// rolloutStates are the statuses that can be waited for.
var rolloutStates = []string{order.Running.String(), order.Held.String(), order.RollingOff.String(), order.Finished.String(), order.Reverted.String(), order.Aborted.String(), order.Expired.String(), order.Superseded.String()}

func wait(ctx context.Context, c *cli.Env, id uint64, states []string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	last, reached := "nothing was heard of it", false
	r, err := followWith(ctx, cl, id, states, func(_ *node.Status, r *node.RolloutView) error {
		last, reached = r.Text, r.Final || slices.Contains(states, r.Status)
		return nil
	})
	if err != nil && ctx.Err() != nil && !reached {
		return problem.Ended(ctx, "still waiting: %s", last)
	} else if err != nil {
		return err
	}
	if err := c.Result(NewRolloutResult(r), func() { c.Print("%s", r.Text) }); err != nil {
		return err
	}
	if codeOf(r.Status) == api.TimedOut && slices.Contains(states, r.Status) {
		return nil // the rollout goes on, and has the requested status
	}
	return OutcomeOf(r)
}

// HintNext prints the next step after a rollout has ended.
func HintNext(c *cli.Env, r *node.RolloutView) {
	if r.Status != order.Finished.String() {
		c.Hint("why: starling rollout show %d", r.ID) // "rollout explain" may refer to another rollout
		return
	}
	HintMissing(c, r)
}

// HintMissing prints the next step if the result of a rollout has not reached all robots.
func HintMissing(c *cli.Env, r *node.RolloutView) {
	switch {
	case len(r.Missing) == 0:
	case r.Status == order.Finished.String() && r.Counts != nil && r.Counts.Apart > 0:
		c.Hint("they keep what they run, for the rollout was for some robots only; to bring it to them: starling rollout start %s/%s --only %s", r.Component, &r.Release, strings.Join(r.Missing, ","))
	case r.Status != order.Finished.String():
		c.Hint("why one does not go back: starling rollout explain %s", r.Missing[0])
	default:
		c.Hint("they follow by themselves when they can; why one does not: starling rollout explain %s", r.Missing[0])
	}
}

// NewSideWatcher returns a Watcher that prints text to standard error, next to a command's own output.
// It shows no progress bar.
func NewSideWatcher(c *cli.Env, cl *api.Client) *Watcher {
	aside := *c
	if aside.Out, aside.JSON = c.Err, false; c.Quiet {
		aside.Out = io.Discard
	}
	return &Watcher{c: &aside, cl: cl, bar: &downloadBar{out: io.Discard}}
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
