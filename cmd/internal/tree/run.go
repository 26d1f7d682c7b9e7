// Package tree draws a rollout on a terminal: its stages, the robots that need attention, and the
// suggested next command. All swarm data comes from a viewmodel.Frame, so the wording matches the web
// page.
//
// A [View] is the interactive full-screen display. It shows the scenes that it receives, and has
// keys to pause, explain and freeze. [Render] renders one scene as static text, to remain on the
// screen after the view exits.
//
//	Scene → branches (robots by stage, most urgent first) → rows that fit → screen
//
// Colours use x/ansi instead of Lip Gloss. A program that links Lip Gloss probes the terminal at
// the start of every command, and runs "tmux info" under tmux.
package tree

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/colorprofile"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/node"
)

// MinWidth is the narrowest terminal that the layout supports, in columns. Lines are truncated on a
// narrower one.
const MinWidth = 60

// The errors of View.Act that make the view prompt for the passphrase.
var (
	// ErrLocked means that the key needs a passphrase and none was given.
	ErrLocked = errors.New("tree: the key needs its passphrase")
	// ErrPassphrase means that the passphrase was wrong.
	ErrPassphrase = errors.New("tree: wrong passphrase")
)

// A Scene selects one rollout in a frame.
type Scene struct {
	Frame   *viewmodel.Frame
	Rollout uint64
	// Missing lists the robots that are still pending after the rollout has ended. They are shown
	// first.
	Missing []string
	// Laptop states whether the operator's laptop may be switched off. Only the live view shows it.
	Laptop string
}

// A View is the interactive tree on one terminal.
type View struct {
	In, Out *os.File
	Env     []string // in the format of os.Environ
	Style   Style
	// Scenes supplies the scenes to show. If a scene lacks its rollout, the last known state of the
	// rollout is kept.
	Scenes <-chan Scene
	// Done is closed when there is nothing more to show. The view ends once no prompt is open and
	// no action is running, so that the rest of a passphrase is never typed into the shell.
	Done <-chan struct{}
	// Act performs an action. Two calls may run at once: a freeze, and one other.
	Act action.Func
	// Explain returns the explanation of a robot's state.
	Explain func(ctx context.Context, robot string) (*node.Explanation, error)
}

// An Result describes how a view ended.
type Result struct {
	// Quit reports that the user pressed q. Interrupted reports Ctrl-C or a signal. If neither is
	// set, Done was closed.
	Quit, Interrupted bool
	// Scene is the last scene that contained the rollout. Its Frame is nil if there was none.
	Scene Scene
	// Notes holds the results of actions that the user may not have seen yet.
	Notes []string
}

// Run shows the view until Done is closed, the user quits, or ctx ends. It restores the terminal
// before it returns.
func (v *View) Run(ctx context.Context) (Result, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	m := &model{view: v, ctx: ctx, screen: screen{style: v.Style, unfolded: map[string]bool{}}}
	p := tea.NewProgram(m, tea.WithInput(v.In), tea.WithOutput(v.Out), tea.WithEnvironment(v.Env),
		tea.WithColorProfile(colorprofile.ANSI), // explicit, to avoid probing the terminal
		tea.WithContext(ctx), tea.WithoutSignalHandler())
	var feeding sync.WaitGroup
	feeding.Go(func() { v.feed(ctx, p) })
	_, err := p.Run()
	end := m.ending()
	if ctx.Err() != nil { // also covers write errors after a hangup
		end.Quit, end.Interrupted, err = false, true, nil
	}
	stop()
	feeding.Wait()
	if err != nil {
		return end, fmt.Errorf("display the rollout: %w", err)
	}
	return end, nil
}

func (v *View) feed(ctx context.Context, p *tea.Program) {
	for over := v.Done; ; {
		select {
		case s := <-v.Scenes:
			p.Send(s)
		case <-over:
			over = nil
			p.Send(isOver{})
		case <-ctx.Done():
			return
		}
	}
}
