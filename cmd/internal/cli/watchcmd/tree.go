package watchcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/tree"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	// reconnectTimeout is how long the tree waits for an unreachable agent, which may be
	// restarting.
	reconnectTimeout = time.Minute
	// reconnectInterval is the time between two attempts to reach the agent.
	reconnectInterval = 500 * time.Millisecond
	// finalTreeTimeout bounds the requests for the final tree, which stays on the screen.
	finalTreeTimeout = 2 * time.Second
)

// treeView returns a tree view on the command's terminal, or nil if there is no suitable terminal.
func treeView(c *cli.Env, open action.Open) *tree.View {
	in, typed := c.Terminal()
	out, ok := c.Out.(*os.File)
	if kind := os.Getenv("TERM"); !typed || !ok || c.JSON || kind == "dumb" || kind == "" {
		return nil
	}
	if width, _, err := term.GetSize(int(out.Fd())); err != nil || width < tree.MinWidth {
		return nil
	}
	if front, err := unix.IoctlGetInt(int(in.Fd()), unix.TIOCGPGRP); err == nil && front != unix.Getpgrp() {
		return nil // a background process would be stopped for reading the keyboard
	}
	style := tree.Style{ASCII: tree.NeedsASCII(os.Getenv), Colour: !c.NoColor && os.Getenv("NO_COLOR") == ""}
	return &tree.View{In: in, Out: out, Env: os.Environ(), Style: style, Act: withTreeErrors(open)}
}

// withTreeErrors returns the function for the tree's actions. A wrong passphrase yields tree.ErrPassphrase
// and a missing passphrase yields tree.ErrLocked. These errors make the tree view prompt for the
// passphrase.
func withTreeErrors(open action.Open) action.Func {
	return func(ctx context.Context, passphrase []byte, q action.Request) (string, error) {
		var out strings.Builder
		run, err := open(passphrase)
		if err == nil {
			err = run(ctx, q, action.Dialog{Out: &out, Err: &out})
		}
		switch {
		case err == nil:
		case errors.Is(err, ui.ErrPassphrase), errors.Is(err, trust.ErrPassphrase): // a wrong passphrase, typed or supplied in advance
			return "", tree.ErrPassphrase
		case errors.Is(err, cli.ErrNoTerminal):
			return "", tree.ErrLocked
		}
		return strings.TrimSpace(out.String()), err
	}
}

// A treeWatch follows one rollout in the tree view. It ends under the same conditions as Follow.
type treeWatch struct {
	c    *cli.Env
	cl   *api.Client
	view *tree.View
	id   atomic.Uint64 // the rollout's ID; changes when a bench run restarts the rollout
}

// followInTree is like Follow, but shows the live tree instead of lines. The final tree stays on
// the screen.
func followInTree(ctx context.Context, c *cli.Env, cl *api.Client, id uint64, view *tree.View) (*node.RolloutView, error) {
	s, err := cl.Status(ctx)
	if err != nil {
		return nil, err
	}
	r := operator.LatestRollout(s, id)
	if r == nil { // the rollout does not exist, or is only in the history
		return follow.Rollout(ctx, c, cl, id, nil)
	}
	w := &treeWatch{c: c, cl: cl, view: view}
	w.id.Store(r.ID)
	defer follow.NoteIfNeeded(ctx, c, cl)
	var end tree.Result
	if !r.Final || len(r.Missing) > 0 {
		r, end, err = w.live(ctx)
	}
	if err == nil {
		w.printEnd(ctx, r)
	} else if end.Scene.Frame != nil {
		w.print(end.Scene)
	}
	for _, line := range end.Notes {
		c.Print("%s", plain.Safe(line)) // the tree has sanitized and colored it
	}
	if err != nil && end.Quit {
		c.Print("%s", problem.Of(err).Reason) // quitting is not reported as an error
		return nil, problem.Outcome{Code: api.Interrupted}
	}
	return r, err
}

// live displays the tree view and follows the rollout at the same time.
func (w *treeWatch) live(ctx context.Context) (r *node.RolloutView, end tree.Result, err error) {
	socket, err := w.c.Socket()
	if err != nil {
		return nil, end, err
	}
	eyes := &viewmodel.Watcher{Sockets: func() []string { return []string{socket} }}
	scenes, over := make(chan tree.Scene), make(chan struct{})
	w.view.Scenes, w.view.Done = scenes, over
	w.view.Explain = func(ctx context.Context, robot string) (*node.Explanation, error) {
		if cl := eyes.Client(); cl != nil {
			return cl.Explain(ctx, member.ID(robot))
		}
		return w.cl.Explain(ctx, member.ID(robot)) // its error explains why the node is unreachable
	}
	// --timeout stops w.follow, which in turn ends the view. The view first lets the user answer an
	// open prompt.
	following, stopFollowing := context.WithCancel(ctx)
	looking, stopLooking := context.WithCancel(w.c.Signal)
	departure := follow.WatchDeparture(following, w.cl)
	defer departure.Stop()
	var beside sync.WaitGroup
	beside.Go(func() {
		defer close(over)
		r, err = w.follow(following)
	})
	beside.Go(func() {
		var f *viewmodel.Frame
		_ = eyes.Run(looking, func(change *viewmodel.Change) error { // Run fails only if this callback does
			f = change.Apply(f)
			select {
			case scenes <- tree.Scene{Frame: f, Rollout: w.id.Load(), Laptop: departure.Text()}:
			case <-looking.Done():
			}
			return nil
		})
	})
	end, failed := w.view.Run(w.c.Signal)
	stopFollowing()
	stopLooking()
	beside.Wait()
	switch gone := end.Quit || end.Interrupted; {
	case failed != nil:
		err = problem.New(api.Failed, "starling watch --lines", "%v", failed)
	case err == nil:
	case gone && errors.Is(err, context.Canceled): // the user quit during a reconnect
		err = problem.Ended(following, "stopped watching; rollout %d continues", w.id.Load())
	case gone && problem.Of(err).Code != api.Interrupted: // the user quit while the agent was unreachable
		err = problem.Ended(following, "stopped watching rollout %d: %s", w.id.Load(), problem.Of(err).Reason)
	case !gone && ctx.Err() != nil && problem.Of(err).Code == api.Interrupted: // the derived context does not report the timeout
		err = problem.Ended(ctx, "%s", problem.Of(err).Reason)
	}
	return r, end, err
}

// follow waits until the rollout has ended, and returns it. It tolerates an agent that is
// unreachable for less than reconnectTimeout.
func (w *treeWatch) follow(ctx context.Context) (*node.RolloutView, error) {
	var lost time.Time
	for {
		r, err := follow.With(ctx, w.cl, w.id.Load(), nil, func(_ *node.Status, r *node.RolloutView) error {
			w.id.Store(r.ID)
			lost = time.Time{}
			return nil
		})
		if lost.IsZero() {
			if lost = time.Now(); !problem.HasCode(err, api.Unreachable) {
				return r, err
			}
		}
		// A restarting agent responds before it knows the rollout, so every error is retried.
		if err == nil || time.Since(lost) > reconnectTimeout {
			return r, err
		}
		if !async.Sleep(ctx, reconnectInterval) {
			return nil, err
		}
	}
}

// printEnd prints the tree of a rollout that has ended. If the agent is unreachable, it prints only
// the rollout's summary.
func (w *treeWatch) printEnd(ctx context.Context, r *node.RolloutView) {
	ctx, cancel := context.WithTimeout(ctx, finalTreeTimeout)
	defer cancel()
	var look viewmodel.Responses
	var err error
	if look.Status, err = w.cl.Status(ctx); err == nil {
		look.Nodes, err = w.cl.Nodes(ctx)
	}
	if err != nil {
		w.c.Print("%s", r.Text)
		return
	}
	look.Status.Rollout, look.Status.Beside = r, nil // the agent may already show another rollout
	// The explanation and the course are optional. If robots are pending, HintMissing prints the
	// next step.
	if x, err := w.cl.Explain(ctx, ""); err == nil && len(r.Missing) == 0 && !w.c.Quiet {
		look.Explain = x
	}
	if course, err := w.cl.Course(ctx, r.ID); err == nil {
		look.Courses = map[uint64]*node.Course{r.ID: course}
	}
	w.print(tree.Scene{Frame: viewmodel.BuildFrame(&look, nil), Rollout: r.ID, Missing: r.Missing})
}

func (w *treeWatch) print(scene tree.Scene) {
	if width, height, err := term.GetSize(int(w.view.Out.Fd())); err == nil { // fails if the terminal has been closed
		fmt.Fprint(w.c.Out, tree.Render(scene, w.view.Style, width, height))
	}
}
