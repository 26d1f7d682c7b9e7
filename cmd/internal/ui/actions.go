package ui

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// maxWrong is the number of consecutive wrong passphrases that makes a remote listener
	// read-only.
	maxWrong = 5
	// maxRequestBytes is enough for the names of all robots.
	maxRequestBytes = 128 << 10
	// keepResult is how long the result of an action can be requested.
	keepResult = 10 * time.Minute
)

// ActionHandler performs the actions that a user requests on the page. They run concurrently, as commands
// in several terminals would, so a freeze never waits for another action.
type ActionHandler struct {
	// Open returns ErrPassphrase if the passphrase is neither empty nor correct.
	Open action.Open
	// Unlocked reports whether the operator's key can be used without a passphrase.
	Unlocked func() bool

	guessing sync.Mutex // held while a remote listener's passphrase is checked, so that maxWrong is exact
	jobs     sync.Map   // each *job by its ID, until keepResult after its end
}

// ErrPassphrase is the error of an action whose passphrase is wrong.
var ErrPassphrase = problem(api.Refused, "enter the passphrase again", "wrong passphrase for the operator key")

// A Wish is the request body of an action.
type Wish struct {
	Passphrase string `json:"passphrase"`
	action.Request
}

// readOnly returns why actions are unavailable on the listener d, or "" if they are available.
func (p *Page) readOnly(d *Listener) string {
	switch {
	case p.Actions == nil:
		return p.ReadOnly
	case d.unencrypted:
		return `This page is read-only. To freeze all updates, run "starling freeze" on the laptop. To allow actions from a phone, run "starling ui --phone --act".`
	case d.remote && d.wrong.Load() >= maxWrong:
		return "Actions are disabled after too many wrong passphrases. To get a new URL, run on the laptop: starling ui --phone --act"
	}
	return ""
}

// act starts an action, which runs until it ends or life does.
func (p *Page) act(life context.Context, d *Listener, r *http.Request) (any, error) {
	w := Wish{Request: action.Request{Kind: action.Kind(r.PathValue("name"))}}
	body := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxRequestBytes))
	body.DisallowUnknownFields()
	if err := body.Decode(&w); err != nil {
		return nil, problem(api.Usage, "reload the page", "invalid request: %v", err)
	}
	if w.Passphrase == "" && (w.Kind != action.Freeze || d.remote || !p.Actions.Unlocked()) {
		return nil, problem(api.Usage, "enter the passphrase", "this action requires the passphrase of the operator key")
	}
	run, err := p.open(d, w.Passphrase)
	if err != nil {
		return nil, err
	}
	j := newJob(rand.Text())
	p.Actions.jobs.Store(j.state.ID, j)
	go func() {
		j.run(life, run, w.Request)
		time.AfterFunc(keepResult, func() { p.Actions.jobs.Delete(j.state.ID) })
	}()
	return j.poll(r.Context(), ""), nil
}

// open checks a passphrase, and counts the wrong ones.
func (p *Page) open(d *Listener, passphrase string) (action.Run, error) {
	if d.remote {
		p.Actions.guessing.Lock()
		defer p.Actions.guessing.Unlock()
	}
	if why := p.readOnly(d); why != "" { // may have changed while waiting for the lock
		return nil, problem(api.Refused, "", "%s", why)
	}
	run, err := p.Actions.Open([]byte(passphrase))
	if err == ErrPassphrase {
		d.wrong.Add(1)
	} else if err == nil {
		d.wrong.Store(0)
	}
	return run, err
}

// continueJob answers a job's question if the request has an answer, and returns the job's state. Only the
// user who has given the passphrase knows the job's ID.
func (p *Page) continueJob(r *http.Request) (any, error) {
	j, ok := p.Actions.jobs.Load(r.PathValue("id"))
	if !ok {
		return nil, problem(api.Missing, "check the result in the timeline", "the result of this action is no longer available")
	}
	return j.(*job).poll(r.Context(), r.FormValue("answer")), nil
}
