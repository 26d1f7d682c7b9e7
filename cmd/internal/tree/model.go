package tree

import (
	"context"
	"math"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/consensus/order"
)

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
