// Package tree draws a rollout on a terminal: its stages, the robots that need a look, and what to
// do next. All that it says of the swarm comes from a sight.Frame, so the page has the same words.
//
// A View takes the whole screen, follows the Scenes that it is sent, and lets keys pause, explain
// and halt. Picture is one scene as plain lines, for what stays on the screen afterwards.
//
//	Scene → branches (robots by stage, the most urgent first) → rows that fit → screen
//
// Colours are written with x/ansi and not with Lip Gloss: whatever links that looks at the terminal
// when it starts, and in tmux runs "tmux info", for every command.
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
	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/node"
)

// MinWidth is the fewest columns that the tree is made for. In fewer its lines are cut.
const MinWidth = 60

// Errors of View.Act that have the passphrase asked for.
var (
	// ErrLocked says that the key needs a passphrase, and there was none.
	ErrLocked = errors.New("tree: the key needs its passphrase")
	// ErrPassphrase says that the passphrase was not that of the key.
	ErrPassphrase = errors.New("tree: wrong passphrase")
)

// A Scene is one rollout in a frame.
type Scene struct {
	Frame   *sight.Frame
	Rollout uint64
	// Missing are robots that the end of the rollout has not reached. They are shown first.
	Missing []string
}

// A View is the live tree on one terminal.
type View struct {
	In, Out *os.File
	Env     []string // as os.Environ has it
	Style   Style
	// Scenes are shown as they come. One that lacks its rollout leaves that as it was last seen.
	Scenes <-chan Scene
	// Over is closed when there is nothing more to watch. The view ends when no question is open and
	// no command under way, so that the rest of a passphrase is never typed at the shell.
	Over <-chan struct{}
	// Act performs an action. Two calls may run at once: a freeze, and one other.
	Act action.Func
	// Explain says why a robot stands as it does.
	Explain func(ctx context.Context, robot string) (*node.Explanation, error)
}

// An Ending is how a view has ended.
type Ending struct {
	// Left says that q was pressed, Interrupted that Ctrl-C was or that a signal came.
	// With neither, Over was closed.
	Left, Interrupted bool
	// Scene was the last on the screen; its Frame is nil if there was none.
	Scene Scene
	// Notes are lines on what keys have done that may not have been read yet.
	Notes []string
}

// Run shows the view until it is over, somebody leaves, or ctx ends. The terminal is as it was then.
func (v *View) Run(ctx context.Context) (Ending, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	m := &model{view: v, ctx: ctx, screen: screen{style: v.Style, unfolded: map[string]bool{}}}
	p := tea.NewProgram(m, tea.WithInput(v.In), tea.WithOutput(v.Out), tea.WithEnvironment(v.Env),
		tea.WithColorProfile(colorprofile.ANSI), // named, so that nothing is looked up or run to find it
		tea.WithContext(ctx), tea.WithoutSignalHandler())
	var feeding sync.WaitGroup
	feeding.Go(func() { v.feed(ctx, p) })
	_, err := p.Run()
	end := m.ending()
	if ctx.Err() != nil { // also where the terminal has gone, and could not be written to
		end.Left, end.Interrupted, err = false, true, nil
	}
	stop()
	feeding.Wait()
	if err != nil {
		return end, fmt.Errorf("show the tree: %w", err)
	}
	return end, nil
}

func (v *View) feed(ctx context.Context, p *tea.Program) {
	for over := v.Over; ; {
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
