package follow

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// shortWait is the duration below which a wait is part of normal progress, and needs no explanation.
const shortWait = 15 * time.Second

// waitOf returns the wait of a component, or the zero value if it has none.
func waitOf(s *node.Status, component string) node.Wait {
	return lists.First(s.Waits, func(w node.Wait) bool { return w.Component == component })
}

// showWait prints what the rollout is waiting for, once per wait. It omits short waits unless
// --verbose is set.
func (w *Watcher) showWait(at string, s *node.Status, r *node.RolloutView) {
	wait := waitOf(s, r.Component)
	if wait.String() != w.wait {
		w.wait, w.waitSince, w.waitShown = wait.String(), s.Time, false
	}
	long := s.Time.Sub(w.waitSince) >= shortWait || wait.Ends.Sub(s.Time) >= shortWait
	if wait.Reason != "" && !w.waitShown && (long || w.c.Verbose) {
		w.waitShown = true
		w.printf("%s    %s", at, cli.FormatWait(wait, s.Time))
	}
}

// showPermits prints each warning about robots that the rollout cannot reach without an operator's permit,
// once. Waiting does not help them.
func (w *Watcher) showPermits(at string, s *node.Status, r *node.RolloutView) {
	for _, warning := range s.Warnings {
		if warning.Code != "needs_permit" || w.permits[warning.Text] || warning.About == nil ||
			r.Component != fleetconfig.Component && r.Component != warning.About.Component {
			continue
		}
		if w.permits == nil {
			w.permits = map[string]bool{}
		}
		w.permits[warning.Text] = true
		w.printf("%s    %s", at, warning.Text)
		w.printf("hint: %s", warning.Next)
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
			if w := waitOf(s, component); w.Reason != "" && w.String() != last {
				last = w.String()
				c.Note("%s", cli.FormatWait(w, s.Time))
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
