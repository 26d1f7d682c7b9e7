package logtail

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// RunSeveral is like Reader.Run for each of the named members, and starts each line with the member's name.
// A member that fails does not keep the others from being shown. With follow, one that is offline is retried.
func RunSeveral(ctx context.Context, c *cli.Env, cl *api.Client, q node.LogsRequest, names []string, follow bool) error {
	known, err := cli.MemberNames(ctx, cl)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return problem.New(api.Usage, "to list the members, run: starling node ls", "the swarm has no member named %q%s", name, cli.DidYouMean(name, known))
		}
	}
	if follow && len(names) > maxFollowed {
		return problem.New(api.Usage, "select fewer robots", "cannot follow %d robots at once: the limit is %d, because each is polled over the swarm's links", len(names), maxFollowed)
	}
	prefixes, failures := shareOutput(c, names), make([]error, len(names))
	var running sync.WaitGroup
	for i, name := range names {
		q.Node = name
		r := New(c, cl, q)
		r.prefix = prefixes[i]
		if running.Go(func() { failures[i] = r.runAmongOthers(ctx, follow) }); !follow {
			running.Wait() // keep the lines of each member together
		}
	}
	running.Wait()
	switch failed := lists.Filter(failures, func(err error) bool { return err != nil }); len(failed) {
	case 0:
		return nil
	case len(names):
		return problem.Outcome{Code: outcomeOf(failed[0])}
	}
	return problem.Outcome{Code: api.Partly}
}

// runAmongOthers is like Run, but prints its error.
func (r *Reader) runAmongOthers(ctx context.Context, follow bool) error {
	err := r.Run(ctx, follow)
	if follow && problem.HasCode(err, api.Partly) {
		err = r.follow(ctx, retryDelay)
	}
	if _, printed := errors.AsType[problem.Outcome](err); err != nil && !printed {
		r.c.Warn("cannot read the logs of %s: %s", r.q.Node, problem.Of(err).Reason)
	}
	return err
}

func outcomeOf(err error) api.Code {
	if o, ok := errors.AsType[problem.Outcome](err); ok {
		return o.Code
	}
	return problem.Of(err).Code
}

// shareOutput makes the streams of c safe for concurrent readers, which also disables progress bars. It returns
// the prefix for the lines of each member.
func shareOutput(c *cli.Env, names []string) []string {
	mu, width := &sync.Mutex{}, 0
	c.Out, c.Err = lockedWriter{mu, c.Out}, lockedWriter{mu, c.Err}
	for _, name := range names {
		width = max(width, len(name))
	}
	return lists.Map(names, func(name string) string { return fmt.Sprintf("%-*s | ", width, name) })
}

// A lockedWriter serializes writes.
type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
