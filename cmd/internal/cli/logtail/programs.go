package logtail

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// maxFollowed limits the robots that one command polls.
	maxFollowed = 20
	// openTimeout bounds the first request to a robot, which delays the caller.
	openTimeout = 3 * time.Second
	// ShowFailure prints failureLines lines, which it looks for among the last failureSearch lines.
	failureLines, failureSearch = 15, 300
)

// FollowPrograms prints what a component's program writes on the given robots from now on, until ctx ends.
// It returns when it has marked the end of each log. The function wait blocks until the output has ended.
// The caller may keep printing through c meanwhile.
func FollowPrograms(ctx context.Context, c *cli.Env, cl *api.Client, component string, robots []*node.NodeView) (wait func()) {
	robots = slices.DeleteFunc(slices.Clone(robots), func(n *node.NodeView) bool { return !n.Online() })
	if len(robots) > maxFollowed {
		c.Warn("showing the output of only %d of %d robots; to choose them, add --only", maxFollowed, len(robots))
		robots = robots[:maxFollowed]
	}
	prefixes := shareOutput(c, lists.Map(robots, func(n *node.NodeView) string { return string(n.ID) }))
	var opened, running sync.WaitGroup
	for i, n := range robots {
		r := New(c, cl, node.LogsRequest{Node: string(n.ID), Component: component})
		r.prefix = prefixes[i]
		opened.Add(1)
		running.Go(func() {
			limited, cancel := context.WithTimeout(ctx, openTimeout)
			pause := retryDelay
			if page, err := r.fetchPage(limited); err == nil { // otherwise follow reports the problem
				pause = time.Duration(page.PauseMillis) * time.Millisecond
			}
			cancel()
			r.q.Lines = failureSearch // for a log that does not exist yet
			opened.Done()
			if err := r.follow(ctx, pause); err != nil {
				c.Warn("cannot follow the output of %s: %s", n.ID, problem.Of(err).Reason)
			}
		})
	}
	opened.Wait()
	return running.Wait
}

// ShowFailure prints the last output on one robot on which the rollout's release has failed, if there is one.
func ShowFailure(ctx context.Context, c *cli.Env, cl *api.Client, r *node.RolloutView) error {
	ctx, cancel := context.WithTimeout(ctx, cli.CallTimeout)
	defer cancel()
	all, err := cl.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range all.Nodes {
		for _, rep := range n.Reports {
			if !n.Online() || rep.ResultValue() != member.Failed || rep.Release == nil || rep.Release.Digest != r.Release.Digest {
				continue
			}
			q := node.LogsRequest{Node: string(n.ID), Component: r.Component, Lines: failureSearch, Release: r.Release.Digest}
			if r.Component == fleetconfig.Component { // settings have no log of their own
				q.Component, q.Program = "", true
			}
			reader := New(c, cl, q)
			page, err := reader.tail(ctx, false)
			if err != nil || !slices.ContainsFunc(page.Logs, func(l node.LogPage) bool { return len(l.Lines) > 0 }) {
				return err
			}
			for i, l := range page.Logs {
				page.Logs[i].Lines, reader.prefix = linesBefore(l.Lines, rep.Cause().Detail), "  "
			}
			c.Print("Last output on %s (more: %s %[1]s):", n.ID, cli.WithSwarm(c, "starling logs"))
			reader.print(page)
			return nil
		}
	}
	return nil
}

// panicLines is enough for the message of a Go panic and the top of its stack.
const panicLines = 8

// linesBefore returns the lines that lead to a failure. A journal, or the log of an older robot, continues
// with the restored release. The detail of a crash ends with the last line that the program wrote.
func linesBefore(lines []node.LogLine, detail string) []node.LogLine {
	end, longest := len(lines), 0
	for i, l := range lines {
		// external text: the output of the program
		if text := strings.TrimSpace(l.Text); text != "" && len(text) >= longest && strings.HasSuffix(detail, text) {
			end, longest = i+1, len(text)
		} else if longest == 0 && strings.HasPrefix(text, "panic: ") { // external text: Go; an embedded node cannot report the last line
			end = min(i+panicLines, len(lines))
		}
	}
	return lines[max(0, end-failureLines):end]
}
