package follow

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// departureInterval is the time between two checks whether the laptop may leave.
	departureInterval = 2 * time.Second
	// departureTimeout limits the check at the end of a command.
	departureTimeout = 3 * time.Second
)

// A DepartureWatch checks in the background whether the laptop may leave, because a check may wait for
// a base station.
type DepartureWatch struct {
	latest atomic.Pointer[node.Departure] // nil on other machines, and with an older agent
	Stop   func()
}

// WatchDeparture repeats the check until the laptop may leave, or Stop is called.
func WatchDeparture(ctx context.Context, cl *api.Client) *DepartureWatch {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	w := &DepartureWatch{Stop: func() { cancel(); <-done }}
	go func() {
		defer close(done)
		if s, err := cl.Status(ctx); err != nil || !s.Self.Operator || len(s.Open()) == 0 {
			return
		}
		for {
			d, err := cl.Departure(ctx)
			if w.latest.Store(d); err == nil && d.Safe || err != nil && api.ProblemOf(err).Code == api.Refused {
				return
			}
			if !async.Sleep(ctx, departureInterval) {
				return
			}
		}
	}()
	return w
}

// Text returns the latest result for display, or "".
func (w *DepartureWatch) Text() string {
	if d := w.latest.Load(); d != nil {
		return "Laptop: " + cli.DescribeDeparture(d)
	}
	return ""
}

// NoteIfNeeded prints a note if the swarm still needs the operator's node. Call it before a command that
// has started or watched a rollout exits, even if ctx has ended.
func NoteIfNeeded(ctx context.Context, c *cli.Env, cl *api.Client) {
	if c.JSON || c.Quiet {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), departureTimeout)
	defer cancel()
	if s, err := cl.Status(ctx); err != nil || !s.Self.Operator {
		return // the note is optional
	}
	if d, err := cl.Departure(ctx); err == nil && !d.Safe {
		c.Note("Laptop: %s", cli.DescribeDeparture(d))
	}
}

// showDeparture prints one line as soon as the laptop may leave.
func (w *Watcher) showDeparture(at string) {
	if w.departure == nil {
		return
	}
	if d := w.departure.latest.Load(); d != nil && d.Safe {
		w.printf("%s  %s", at, w.departure.Text())
		w.departure = nil
	}
}
