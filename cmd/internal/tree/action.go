package tree

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// maxPassphrase bounds the bytes that are typed; more are left out.
	maxPassphrase = 1024
	// noteTime is how long it is said that a command has succeeded. A problem stays until Esc.
	noteTime = 10 * time.Second
)

// A task is an action that a key has requested, and its progress.
type task struct {
	request  action.Request
	question string // that y answers before it runs; empty is none
	step     step
	wrong    bool // the last passphrase was

	said    string
	err     error
	endedAt time.Time // by the frames' clock
}

// A step is how far an action is. It runs without a passphrase first, for the key may be unlocked.
type step int

const (
	confirming step = iota
	running
	unlocking
	finished
)

// acted says how a run of an action has ended.
type acted struct {
	task *task
	said string
	err  error
}

func (a *task) pending() bool { return a != nil && a.step != finished }

// asking is the action whose question has the keys, or nil. A halt goes first.
func (m *model) asking() *task {
	for _, a := range []*task{m.halt, m.steer} {
		if a != nil && (a.step == confirming || a.step == unlocking) {
			return a
		}
	}
	return nil
}

// askHalt is never refused for another action, nor for what the frames say or do not say.
func (m *model) askHalt() {
	if !m.halt.pending() {
		m.halt = &task{request: action.Request{Kind: action.Freeze}, question: "Freeze all updates within reach? It stops no motor."}
	}
}

// pauseOrResume asks before it resumes: the rollout may have been held for a failure just as p was
// pressed to pause it, and a resume excuses the robots that stood in its way.
func (m *model) pauseOrResume() tea.Cmd {
	if m.steer.pending() {
		return nil
	}
	id := fmt.Sprint(m.rollout.ID)
	if m.rollout.Status == "held" {
		m.steer = &task{request: action.Request{Kind: action.Resume, Rollout: m.rollout.ID}, question: "Resume rollout " + id + "? Robots that stood in its way are excused."}
		return nil
	}
	m.steer = &task{request: action.Request{Kind: action.Pause, Rollout: m.rollout.ID}}
	return m.start(m.steer, nil)
}

func (m *model) start(a *task, passphrase []byte) tea.Cmd {
	a.step = running
	return func() tea.Msg {
		defer clear(passphrase)
		result, err := m.view.Act(m.ctx, passphrase, a.request)
		return acted{a, result.Text, err}
	}
}

func (m *model) finish(msg acted) {
	a := msg.task
	if a.wrong = errors.Is(msg.err, ErrPassphrase); a.wrong || errors.Is(msg.err, ErrLocked) {
		a.step = unlocking
		return
	}
	a.step, a.said, a.err, a.endedAt = finished, msg.said, msg.err, m.now()
}

// shorten drops what a pause or resume has printed once the verdict says the same: that goes on, and this would grow old.
func (m *model) shorten() {
	if a := m.steer; a != nil && m.rollout != nil && strings.HasPrefix(a.said, m.rollout.Text+"\n") {
		a.said = ""
	}
}

// answer takes a key for the question of a.
func (m *model) answer(a *task, key tea.KeyPressMsg) tea.Cmd {
	switch name := key.String(); {
	case a.step == confirming && (name == "y" || name == "Y"):
		return m.start(a, nil)
	case a.step == confirming && name == "h" || name == "alt+h": // that is Esc and h, pressed fast
		if a != m.halt {
			m.erase(len(m.typed))
			m.steer = nil
			m.askHalt()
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

// How an action ends that was given up: before it ran, and while it did.
var (
	errNotDone = errors.New("nothing was done")
	errCutOff  = &api.Problem{Schema: api.ProblemSchema, Code: api.Interrupted, Reason: "it was not waited for, and may or may not have been heard", Next: "starling status"}
)

// write adds to the passphrase, if one is asked for.
func (m *model) write(text string) {
	if a := m.asking(); a == nil || a.step != unlocking || len(m.typed)+len(text) > maxPassphrase {
		return
	}
	if m.typed == nil {
		m.typed = make([]byte, 0, maxPassphrase) // it never grows, which would leave copies
	}
	m.typed = append(m.typed, text...)
}

func (m *model) erase(bytes int) {
	clear(m.typed[len(m.typed)-bytes:])
	m.typed = m.typed[:len(m.typed)-bytes]
}

// note says what an action does or has done, each sentence in at most so many lines.
func (m *model) note(a *task, most int) (lines []string) {
	st := m.style
	switch {
	case a == nil || a.step == confirming || a.step == unlocking:
	case a.step == running:
		return st.wrap(cyan, st.shape(sight.Busy)+" ", a.request.String()+"…", m.width, 1)
	case a.err != nil && a.err != errNotDone:
		p := api.ProblemOf(a.err)
		lines = st.wrap(red, st.shape(sight.Failed)+" ", a.request.String()+": "+p.Reason, m.width, most)
		return append(lines, st.wrap(bold, "  → ", p.Next, m.width, most)...)
	case m.now().Sub(a.endedAt) > noteTime && !a.endedAt.IsZero():
	case a.err != nil:
		return st.wrap(plain, st.shape(sight.Idle)+" ", a.request.String()+": "+a.err.Error(), m.width, 1)
	default:
		lines = st.wrap(green, st.shape(sight.Done)+" ", a.request.String(), m.width, 1)
		for line := range strings.Lines(a.said) {
			lines = append(lines, st.wrap(plain, "  ", line, m.width, max(1, most-1))...)
		}
	}
	return lines
}

// prompt is the question of a, and the keys that answer it.
func (m *model) prompt(a *task) []string {
	st := m.style
	if a.step == confirming {
		return append(st.wrap(alarm, "", a.question, m.width, 2), m.keys("y yes", "n no"))
	}
	var lines []string
	if a.wrong {
		lines = st.wrap(red, st.shape(sight.Failed)+" ", "that is not the passphrase; type it again", m.width, 1)
	}
	lines = append(lines, st.wrap(bold, "", "Passphrase for "+a.request.String()+" (not shown):", m.width, 2)...)
	if a == m.halt {
		return append(lines, m.keys("enter sign", "esc do nothing"))
	}
	return append(lines, m.keys("enter sign", "esc do nothing", "esc,h freeze"))
}
