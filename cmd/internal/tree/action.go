package tree

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// maxPassphrase limits the length of a typed passphrase in bytes. Further input is ignored.
	maxPassphrase = 1024
	// noteTime is how long a success message is shown. An error stays until Esc is pressed.
	noteTime = 10 * time.Second
)

// A task is an action that a key has requested, and its progress.
type task struct {
	request  action.Request
	question string // confirmation prompt; empty if none is needed
	step     step
	wrong    bool // the last passphrase was wrong

	output  string
	err     error
	endedAt time.Time // in frame time
}

// A step is the state of a task. A task first runs without a passphrase, because the key may be
// cached.
type step int

const (
	confirming step = iota
	running
	unlocking
	finished
)

// taskResult is the message that reports the result of running a task.
type taskResult struct {
	task   *task
	output string
	err    error
}

func (a *task) pending() bool { return a != nil && a.step != finished }

// prompting returns the task whose prompt receives key presses, or nil. A prompt to freeze updates
// has priority.
func (m *model) prompting() *task {
	return lists.First([]*task{m.freeze, m.control}, func(a *task) bool { return a != nil && (a.step == confirming || a.step == unlocking) })
}

// requestFreeze asks the user to confirm freezing all updates. It works regardless of other tasks
// and of the swarm state that is displayed.
func (m *model) requestFreeze() {
	if !m.freeze.pending() {
		m.freeze = &task{request: action.Request{Kind: action.Freeze}, question: "Freeze updates on all reachable robots? Motors and programs keep running."}
	}
}

// pauseOrResume handles the key p. It pauses a running rollout, or asks for confirmation to resume
// a held rollout. Without the confirmation, a user who meant to pause could resume a rollout that a
// failure has just held. The rollout would then continue despite the failed robots.
func (m *model) pauseOrResume() tea.Cmd {
	if m.control.pending() {
		return nil
	}
	id := fmt.Sprint(m.rollout.ID)
	if m.rollout.StatusValue() == order.Held {
		m.control = &task{request: action.Request{Kind: action.Resume, Rollout: m.rollout.ID}, question: "Resume rollout " + id + "? It will continue despite any robots that caused the hold."}
		return nil
	}
	m.control = &task{request: action.Request{Kind: action.Pause, Rollout: m.rollout.ID}}
	return m.start(m.control, nil)
}

func (m *model) start(a *task, passphrase []byte) tea.Cmd {
	a.step = running
	return func() tea.Msg {
		defer clear(passphrase)
		output, err := m.view.Act(m.ctx, passphrase, a.request)
		return taskResult{a, output, err}
	}
}

func (m *model) finish(msg taskResult) {
	a := msg.task
	if a.wrong = errors.Is(msg.err, ErrPassphrase); a.wrong || errors.Is(msg.err, ErrLocked) {
		a.step = unlocking
		return
	}
	a.step, a.output, a.err, a.endedAt = finished, msg.output, msg.err, m.now()
}

// dropRedundantOutput clears the output of a pause or resume once the status line shows the same
// text. The status line stays current, whereas the output would become stale.
func (m *model) dropRedundantOutput() {
	// any wording: the rollout's line is not shown twice
	if a := m.control; a != nil && m.rollout != nil && strings.HasPrefix(a.output, m.rollout.Text+"\n") {
		a.output = ""
	}
}

// handlePromptKey handles a key press for the prompt of the given task.
func (m *model) handlePromptKey(a *task, key tea.KeyPressMsg) tea.Cmd {
	switch name := key.String(); {
	case a.step == confirming && (name == "y" || name == "Y"):
		return m.start(a, nil)
	case a.step == confirming && name == "h" || name == "alt+h": // Esc followed quickly by h
		if a != m.freeze {
			m.erase(len(m.typed))
			m.control = nil
			m.requestFreeze()
		}
	case a.step == confirming || name == "esc":
		m.erase(len(m.typed))
		a.step, a.err, a.endedAt = finished, errNotDone, m.now()
	case name == "enter" && len(m.typed) > 0:
		passphrase := m.typed
		m.typed = nil
		return m.start(a, passphrase)
	case name == "backspace" || name == "ctrl+h":
		_, size := utf8.DecodeLastRune(m.typed)
		m.erase(size)
	case name == "ctrl+u":
		m.erase(len(m.typed))
	default:
		m.write(key.Text)
	}
	return nil
}

// The errors of a task that was abandoned before it ran, and while it was running.
var (
	errNotDone = errors.New("cancelled")
	errCutOff  = &api.Problem{Schema: api.ProblemSchema, Code: api.Interrupted, Reason: "interrupted; the command may or may not have taken effect", Next: "starling status"}
)

// write appends text to the passphrase, if a passphrase prompt is open.
func (m *model) write(text string) {
	if a := m.prompting(); a == nil || a.step != unlocking || len(m.typed)+len(text) > maxPassphrase {
		return
	}
	if m.typed == nil {
		m.typed = make([]byte, 0, maxPassphrase) // reallocation would leave copies in memory
	}
	m.typed = append(m.typed, text...)
}

func (m *model) erase(bytes int) {
	clear(m.typed[len(m.typed)-bytes:])
	m.typed = m.typed[:len(m.typed)-bytes]
}

// note renders the progress or the result of a task. The parameter most is the maximum number of
// lines per message.
func (m *model) note(a *task, most int) (lines []string) {
	st := m.style
	switch {
	case a == nil || a.step == confirming || a.step == unlocking:
	case a.step == running:
		return st.wrap(cyan, st.shape(viewmodel.Busy)+" ", a.request.String()+"…", m.width, 1)
	case a.err != nil && a.err != errNotDone:
		p := api.ProblemOf(a.err)
		lines = st.wrap(red, st.shape(viewmodel.Failed)+" ", a.request.String()+": "+p.Reason, m.width, most)
		return append(lines, st.wrap(bold, "  "+hintPrefix, p.Next, m.width, most)...)
	case m.now().Sub(a.endedAt) > noteTime && !a.endedAt.IsZero():
	case a.err != nil:
		return st.wrap(plain, st.shape(viewmodel.Idle)+" ", a.request.String()+": "+a.err.Error(), m.width, 1)
	default:
		lines = st.wrap(green, st.shape(viewmodel.Done)+" ", a.request.String(), m.width, 1)
		for line := range strings.Lines(a.output) {
			lines = append(lines, st.wrap(plain, "  ", line, m.width, max(1, most-1))...)
		}
	}
	return lines
}

// prompt renders the prompt of the given task, and the keys that the user can press in response.
func (m *model) prompt(a *task) []string {
	st := m.style
	if a.step == confirming {
		return append(st.wrap(alarm, "", a.question, m.width, 2), m.keys("y yes", "n no"))
	}
	var lines []string
	if a.wrong {
		lines = st.wrap(red, st.shape(viewmodel.Failed)+" ", "wrong passphrase, try again", m.width, 1)
	}
	lines = append(lines, st.wrap(bold, "", "Passphrase for "+a.request.String()+" (not shown):", m.width, 2)...)
	if a == m.freeze {
		return append(lines, m.keys("enter sign", "esc cancel"))
	}
	return append(lines, m.keys("enter sign", "esc cancel", "esc,h freeze"))
}
