package watchcmd

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// newWait returns the wait of a component, formatted, if it differs from the one in last. It updates
// last.
func newWait(s *node.Status, component string, last *string) (text string, changed bool) {
	for _, w := range s.Waits {
		if w.Component == component && w.String() != *last {
			*last = w.String()
			return "waiting: " + cli.FormatWait(w, s.Time), true
		}
	}
	return "", false
}

// showWait prints what the rollout is waiting for, if that has changed.
func (w *Watcher) showWait(at string, s *node.Status, r *node.RolloutView) {
	if text, changed := newWait(s, r.Component, &w.wait); changed {
		w.printf("%s  #%d   %s", at, r.ID, text)
	}
}

// NoteWaits prints to standard error what the update of a component is waiting for, until stop is
// called. The caller must not print in the meantime.
func NoteWaits(ctx context.Context, c *cli.Env, cl *api.Client, component string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		last := ""
		for s, err := range cl.Watch(ctx) {
			if err != nil {
				return // the caller's own requests report the error
			}
			if text, changed := newWait(s, component, &last); changed {
				c.Note("%s", text)
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
