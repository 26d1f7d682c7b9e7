package cli

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node/api"
)

// workPollInterval is the interval at which the agent is polled for progress.
const workPollInterval = 200 * time.Millisecond

// AwaitWork calls request, which starts a long operation in the local node, and shows the operation's
// progress until request returns. kind and name identify the operation, as in node.Work. A node with
// an older version reports no progress.
func AwaitWork[T any](ctx context.Context, c *Env, cl *api.Client, kind, name string, request func(context.Context) (T, error)) (T, error) {
	during, cancel := context.WithCancel(ctx)
	var g sync.WaitGroup
	g.Go(func() { c.showWork(during, cl, kind, name) })
	defer g.Wait()
	defer cancel()
	return request(ctx)
}

// Import makes the local node import a .star file, and shows the progress.
func (c *Env) Import(ctx context.Context, cl *api.Client, file string) (*api.Imported, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	return AwaitWork(ctx, c, cl, "import", path, func(ctx context.Context) (*api.Imported, error) { return cl.Import(ctx, path) })
}

func (c *Env) showWork(ctx context.Context, cl *api.Client, kind, name string) {
	what := kind + " images"
	if name != "" {
		what = kind + " " + filepath.Base(name)
	}
	p := c.StartProgress(what)
	defer p.Done()
	again := time.NewTicker(workPollInterval)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-again.C:
		}
		all, err := cl.Works(ctx)
		if err != nil {
			return
		}
		for _, w := range all.Works {
			if w.Kind == kind && w.Name == name {
				p.Update(w.Done, w.Total)
			}
		}
	}
}
