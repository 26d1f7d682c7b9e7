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
	"math"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/colorprofile"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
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

// A model is the state of a View. Bubble Tea's event loop owns it, and commands read only view and
// ctx.
type model struct {
	screen
	view *View
	ctx  context.Context // the context of Run, because Update has no parameter for it

	panel *panel // nil while the tree is shown
	// freeze and control are the latest freeze task and the latest pause or resume task, or nil.
	// They run independently.
	freeze, control *task
	typed           []byte // the passphrase typed so far

	over, left, interrupted bool
}

// isOver is the message that View.Done was closed.
type isOver struct{}

func (m *model) Init() tea.Cmd { return nil }

func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	var cmd tea.Cmd
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case Scene:
		m.show(msg)
		cmd = m.refresh()
	case isOver:
		m.over = true
	case taskResult:
		m.finish(msg)
	case explainResult:
		msg.panel.loading, msg.panel.answer, msg.panel.err = false, msg.answer, msg.err
	case tea.PasteMsg:
		m.write(strings.TrimRight(msg.Content, "\r\n"))
	case tea.KeyPressMsg:
		cmd = m.press(msg)
	}
	m.dropRedundantOutput()
	if m.interrupted || (m.over || m.left) && !m.freeze.pending() && !m.control.pending() {
		cmd = tea.Quit
	}
	return m, cmd
}

func (m *model) press(key tea.KeyPressMsg) tea.Cmd {
	switch name, a := key.String(), m.prompting(); {
	case name == "ctrl+c":
		m.interrupted = true
	case name == "ctrl+z":
		return tea.Suspend
	case name == "ctrl+l":
		return tea.ClearScreen
	case a != nil:
		return m.handlePromptKey(a, key)
	case name == "h" || name == "alt+h":
		m.requestFreeze()
	case name == "q":
		m.left = true
	case m.rollout == nil: // the remaining keys need a rollout
	case name == "p":
		return m.pauseOrResume()
	case name == "e" && m.panel == nil:
		m.panel = &panel{robot: m.selected.robot}
		return m.refresh()
	case name == "e" || name == "esc":
		m.back()
	default:
		m.navigate(name)
	}
	return nil
}

// back closes the panel if it is open. Otherwise, it clears the finished tasks and the selection.
func (m *model) back() {
	if m.panel != nil {
		m.panel = nil
		return
	}
	if !m.freeze.pending() {
		m.freeze = nil
	}
	if !m.control.pending() {
		m.control = nil
	}
	m.selected = rowID{}
}

func (m *model) navigate(key string) {
	page, all := max(1, m.height/2), math.MaxInt32/2
	by := map[string]int{"down": 1, "j": 1, "up": -1, "k": -1, "pgdown": page, "pgup": -page, "end": all, "G": all, "home": -all, "g": -all}[key]
	switch {
	case m.panel != nil:
		m.panel.top += by
	case by != 0:
		m.move(by, m.footer())
	case key == "enter" || key == "space":
		m.unfold(!m.unfolded[m.selected.branch])
	case key == "right" || key == "left":
		m.unfold(key == "right")
	}
}

// now returns the time of the current frame, or zero before the first.
func (m *model) now() time.Time {
	if m.scene.Frame == nil {
		return time.Time{}
	}
	return m.scene.Frame.Time
}

func (m *model) View() tea.View {
	v := tea.NewView(strings.Join(m.lines(), "\n"))
	v.AltScreen = true
	return v
}

// lines renders the whole screen.
func (m *model) lines() []string {
	switch foot := m.footer(); {
	case m.rollout == nil && m.scene.Frame != nil && m.scene.Frame.Head.StaleReason != "":
		return m.fill(m.banners(), foot)
	case m.rollout == nil:
		return m.fill([]string{m.style.draw("connecting to the node…")}, foot)
	case m.panel != nil:
		return m.explanation(m.panel, foot)
	default:
		return m.tree(foot)
	}
}

// footer renders the task results and the key hints.
func (m *model) footer() []string {
	most := max(2, m.height/8)
	lines := append(m.note(m.control, most), m.note(m.freeze, most)...)
	if a := m.prompting(); a != nil {
		return append(lines, m.prompt(a)...)
	}
	switch {
	case m.left || m.over:
		return append(lines, m.keys("h freeze", "ctrl-c quit without waiting"))
	case m.rollout == nil:
		return append(lines, m.keys("h freeze", "q quit"))
	}
	keys := []string{"h freeze"}
	switch m.rollout.StatusValue() {
	case order.Running:
		keys = append(keys, "p pause")
	case order.Held:
		keys = append(keys, "p resume")
	}
	switch {
	case m.panel != nil:
		keys = append(keys, "esc back", "q quit", "j/k scroll")
	case m.selected == rowID{}:
		keys = append(keys, "e explain", "q stop watching", "j/k select")
	case m.unfolded[m.selected.branch]:
		keys = append(keys, "e explain", "q quit", "enter collapse", "j/k select")
	default:
		keys = append(keys, "e explain", "q quit", "enter expand", "j/k select")
	}
	return append(lines, m.keys(keys...))
}

// keys renders as many key hints as fit on one line. Each argument is a key, a space and a
// description.
func (m *model) keys(keys ...string) (line string) {
	for i, k := range keys {
		key, does, _ := strings.Cut(k, " ")
		if k = m.style.paint(bold, "["+key+"]") + " " + does; i > 0 {
			k = "  " + k
		}
		if i > 0 && widthOf(line+k) > m.width {
			break
		}
		line += k
	}
	return line
}

func (m *model) ending() Result {
	clear(m.typed)
	end := Result{Quit: m.left && !m.interrupted, Interrupted: m.interrupted, Scene: m.lastKnown}
	for _, a := range []*task{m.control, m.freeze} {
		if a.pending() {
			if a.err = errNotDone; a.step == running {
				a.err = errCutOff
			}
			a.step = finished
		}
		if a != nil && (a == m.freeze || a.err != nil || m.left) { // otherwise the final tree shows the result
			end.Notes = append(end.Notes, m.note(a, unlimited)...)
		}
	}
	return end
}
