package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rsc.io/qr"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// pollWait is how long a request waits for a job's question or end, before it returns the output so far.
	pollWait = time.Second
	// abandonAfter is how long a question waits without a request from the page. The answer is then no.
	abandonAfter = 30 * time.Second
)

// A Job is the state of an action.
type Job struct {
	ID     string         `json:"id"`
	Output []action.Block `json:"output"` // since the last answer
	// Question is set while the action waits for the answer "yes" or "no".
	Question string       `json:"question,omitempty"`
	Ended    bool         `json:"ended"`
	Problem  *api.Problem `json:"problem,omitempty"`
	// Invite is an invite as text. Its QR code is an SVG path of squares, with QRSize of them on each side.
	Invite string `json:"invite,omitempty"`
	QRPath string `json:"qr_path,omitempty"`
	QRSize int    `json:"qr_size,omitempty"`
}

// A job is a running or finished action.
type job struct {
	changed chan struct{} // signals a question or the end
	polled  chan struct{} // signals a request
	answer  chan bool     // capacity 1, and one answer per question

	mu    sync.Mutex
	state Job
	line  string // the text since the last line break
}

func newJob(id string) *job {
	return &job{changed: make(chan struct{}, 1), polled: make(chan struct{}, 1), answer: make(chan bool, 1), state: Job{ID: id, Output: []action.Block{}}}
}

func (j *job) update(change func(*Job)) Job {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.state)
	return j.state
}

// Write adds each complete line to the job's output.
func (j *job) Write(text []byte) (int, error) {
	j.update(func(s *Job) {
		lines := strings.Split(j.line+string(text), "\n")
		j.line = lines[len(lines)-1]
		for _, line := range lines[:len(lines)-1] {
			if line = strings.TrimSpace(line); line != "" {
				s.Output = append(s.Output, action.Block{Kind: action.Text, Text: line})
			}
		}
	})
	return len(text), nil
}

// show adds a block to the job's output. Several steps of a command may warn about the same cause.
func (j *job) show(b action.Block) {
	j.update(func(s *Job) {
		if b.Kind != action.Warning || !slices.ContainsFunc(s.Output, func(o action.Block) bool { return o.Kind == b.Kind && o.Text == b.Text }) {
			s.Output = append(s.Output, b)
		}
	})
}

func (j *job) run(ctx context.Context, run action.Run, q action.Request) {
	var invite strings.Builder
	d := action.Dialog{Out: j, Err: j, Show: j.show, Confirm: func(question string) bool { return j.confirm(ctx, question) }}
	if q.Kind.Invites() {
		d.Out = &invite
	}
	err := run(ctx, q, d)
	j.update(func(s *Job) {
		if s.Ended, s.Question, s.Invite = true, "", strings.TrimSpace(invite.String()); err != nil {
			s.Problem = api.ProblemOf(err)
		}
		if s.Invite != "" {
			s.QRPath, s.QRSize = qrPath(s.Invite)
		}
	})
	async.Signal(j.changed)
}

func (j *job) confirm(ctx context.Context, question string) bool {
	j.update(func(s *Job) { s.Question = question })
	async.Signal(j.changed)
	for {
		select {
		case yes := <-j.answer:
			return yes
		case <-j.polled:
		case <-time.After(abandonAfter):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// poll answers the pending question unless answer is empty, waits for a change, and returns the state.
func (j *job) poll(ctx context.Context, answer string) Job {
	async.Signal(j.polled)
	if s := j.update(func(s *Job) {
		if s.Question != "" && answer != "" {
			s.Question, s.Output = "", []action.Block{}
			j.answer <- answer == "yes"
		}
	}); !s.Ended {
		select {
		case <-j.changed:
		case <-time.After(pollWait):
		case <-ctx.Done():
		}
	}
	return j.update(func(*Job) {})
}

// qrPath returns the dark squares of a QR code as an SVG path. It is empty if the text is too long for a code.
func qrPath(text string) (string, int) {
	code, err := qr.Encode(strings.ToUpper(text), qr.L) // an invite may have either case, and upper case needs fewer squares
	if err != nil {
		return "", 0
	}
	var path strings.Builder
	for i := range code.Size * code.Size {
		if x, y := i%code.Size, i/code.Size; code.Black(x, y) {
			fmt.Fprintf(&path, "M%d %dh1v1h-1z", x, y)
		}
	}
	return path.String(), code.Size
}
