// Package logtail prints and follows the logs of members.
package logtail

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// These are the initial, minimum and maximum page size in bytes. The size doubles after a
	// response that took less than a second, and drops to a quarter after a failure. Each page must
	// cross the link within the timeout of one call.
	firstPage, minPage, maxPage = 16 << 10, 2 << 10, 48 << 10
	// retryDelay is the minimum delay before a failed request is retried.
	retryDelay = time.Second
)

// A Reader reads the logs of one member.
type Reader struct {
	c      *cli.Env
	client *api.Client
	q      node.LogsRequest  // the next request
	prefix string            // starts each line
	unread map[string]string // by log name, the last reported reason why it could not be read
}

// New returns a Reader for the logs that q selects.
func New(c *cli.Env, cl *api.Client, q node.LogsRequest) *Reader {
	q.PageBytes = firstPage
	return &Reader{c: c, client: cl, q: q, unread: map[string]string{}}
}

// Run prints the last lines. With follow, it then prints new lines until ctx ends.
func (r *Reader) Run(ctx context.Context, follow bool) error {
	first, cancel := cli.WithDefaultTimeout(ctx, r.c, cli.CallTimeout) // only --follow runs without a timeout
	defer cancel()
	all, err := r.tail(first, follow)
	if err != nil {
		return err
	}
	if follow {
		r.print(all)
		return r.follow(ctx, time.Duration(all.PauseMillis)*time.Millisecond)
	}
	if r.c.JSON {
		r.c.PrintJSON(all)
	} else if r.print(all); !slices.ContainsFunc(all.Logs, func(l node.LogPage) bool { return len(l.Lines) > 0 || l.Unread != "" }) {
		r.c.Note("%s has no log lines to show", all.Node)
	}
	if slices.ContainsFunc(all.Logs, func(l node.LogPage) bool { return l.Failed }) {
		return problem.Outcome{Code: api.Failed}
	}
	return nil
}

// fetchPage fetches the next page and adjusts the page size.
func (r *Reader) fetchPage(ctx context.Context) (*node.Logs, error) {
	asked := time.Now()
	page, err := r.client.Logs(ctx, &r.q)
	if problem.HasCode(err, api.Usage) && !r.q.Release.IsZero() { // an older local node rejects the field
		r.q.Release = manifest.Digest{}
		page, err = r.client.Logs(ctx, &r.q)
	}
	if err != nil {
		r.q.PageBytes = max(r.q.PageBytes/4, minPage)
		return nil, err
	}
	if r.q.Cursors = page.Cursors(); time.Since(asked) < time.Second {
		r.q.PageBytes = min(2*r.q.PageBytes, maxPage)
	}
	return page, nil
}

// tail fetches the last lines of the logs, in as many pages as needed. If follow is false, it drops
// lines that are written while it fetches.
func (r *Reader) tail(ctx context.Context, follow bool) (*node.Logs, error) {
	var all *node.Logs
	have := map[string][]node.LogLine{}
	for wanted := true; wanted; {
		small := r.q.PageBytes == minPage
		page, err := r.fetchPage(ctx)
		if problem.HasCode(err, api.Partly) && !small && (all != nil || IsOnline(ctx, r.client, r.q.Node)) {
			continue // the link may be too slow for this page size
		}
		if err != nil {
			return nil, err
		}
		all, wanted = page, false
		for i := range all.Logs {
			l := &all.Logs[i]
			wanted = wanted || l.More && len(l.Lines) > 0 && countLines(have[l.Name])+countLines(l.Lines) < r.q.Lines
			l.Lines = append(have[l.Name], l.Lines...)
			for extra := countLines(l.Lines) - r.q.Lines; !follow && extra > 0; l.Lines = l.Lines[:len(l.Lines)-1] {
				if l.Cursor = ""; !l.Lines[len(l.Lines)-1].Gap {
					extra--
				}
			}
			if have[l.Name] = l.Lines; l.Lines == nil {
				l.Lines = []node.LogLine{}
			}
		}
		maps.DeleteFunc(have, func(name string, _ []node.LogLine) bool { _, there := r.q.Cursors[name]; return !there })
	}
	return all, nil
}

// countLines counts the lines that are not gap markers.
func countLines(lines []node.LogLine) int {
	return lists.Count(lines, func(l node.LogLine) bool { return !l.Gap })
}

// IsOnline reports whether a member is online according to gossip. It returns false if the
// request to the local node fails.
func IsOnline(ctx context.Context, cl *api.Client, name string) bool {
	all, err := cl.Nodes(ctx)
	return err == nil && slices.ContainsFunc(all.Nodes, func(m node.NodeView) bool {
		return string(m.ID) == name && !m.Revoked && m.Online()
	})
}

// follow prints new lines until ctx ends, and then returns nil. It retries while the robot or the
// local node is unreachable.
func (r *Reader) follow(ctx context.Context, idle time.Duration) error {
	lost := false
	for pause := time.Duration(0); async.Sleep(ctx, pause); {
		page, err := r.fetchPage(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case problem.HasCode(err, api.Partly, api.Unreachable, api.Refused, api.Interrupted):
			if !lost {
				r.c.Note("-- %s; retrying", api.ProblemOf(err).Reason)
			}
			lost, pause = true, max(idle, retryDelay)
			continue
		case err != nil:
			return err
		case lost:
			r.c.Note("-- reconnected to %s", page.Node)
		}
		r.print(page)
		if lost, pause = false, idle; slices.ContainsFunc(page.Logs, func(l node.LogPage) bool { return l.More && len(l.Lines) > 0 }) {
			pause = 0
		}
	}
	return nil
}

// print writes log lines to standard output, prefixed with the log's name if there are several
// logs. Starling's own remarks go to standard error, so that no program can forge them.
func (r *Reader) print(page *node.Logs) {
	width, news := 0, false
	for _, l := range page.Logs {
		width, news = max(width, len(l.Name)), news || len(l.Lines) > 0 || l.Unread != r.unread[l.Name]
	}
	for _, l := range page.Logs {
		was := r.unread[l.Name]
		if r.unread[l.Name] = l.Unread; r.c.JSON {
			continue
		}
		if l.Unread != was && l.Unread != "" {
			plain.Fprintf(r.c.Err, "-- %s%s: %s\n", r.prefix, l.Name, l.Unread)
		}
		for _, line := range l.Lines {
			if line.Gap {
				plain.Fprintf(r.c.Err, "-- %s%s: %s\n", r.prefix, l.Name, line.Text)
				continue
			}
			text := line.Text
			if line.UnixMillis != 0 {
				text = time.UnixMilli(line.UnixMillis).Format("Jan 02 15:04:05 ") + text
			}
			if len(page.Logs) > 1 {
				text = fmt.Sprintf("%-*s | %s", width, l.Name, text)
			}
			r.c.Print("%s%s", r.prefix, plain.Lines(text)) // keeps tabs
		}
	}
	if r.c.JSON && news {
		r.c.PrintJSONLine(page)
	}
}
