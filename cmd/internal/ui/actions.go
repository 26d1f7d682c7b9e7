package ui

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// actionTimeout limits the duration of an action.
	actionTimeout = 2 * time.Minute
	// maxWrong is the number of consecutive wrong passphrases that makes a remote listener
	// read-only.
	maxWrong = 5
)

// ActionHandler performs the actions that a user requests on the page.
type ActionHandler struct {
	// Run performs an action. It returns ErrPassphrase if the passphrase is neither empty nor correct.
	Run action.Func
	// Unlocked reports whether the operator's key can be used without a passphrase.
	Unlocked func() bool

	// Each mutex serialises one class of actions. They are separate so that a freeze never waits
	// for another action, and a slow restart does not block a rollback.
	freezeMu, restartMu, rolloutMu sync.Mutex
	// plan is the last signed plan that was shown, and planID identifies it to the page. Both are
	// guarded by rolloutMu.
	plan   []byte
	planID string
}

// ErrPassphrase is the error of an action whose passphrase is wrong.
var ErrPassphrase = problem(api.Refused, "enter the passphrase again", "wrong passphrase for the operator key")

// A Wish is the request body of an action.
type Wish struct {
	Passphrase string `json:"passphrase"`
	Reason     string `json:"reason,omitempty"`
	Rollout    uint64 `json:"rollout,omitempty"`
	// Release (COMPONENT/VERSION) and Preset ("bench", "careful" or empty) are the inputs of the
	// plan action. Plan is the plan ID from its response, for the start action.
	Release string `json:"release,omitempty"`
	Preset  string `json:"preset,omitempty"`
	Plan    string `json:"plan,omitempty"`
	// Robot and Component are the target of an action on one robot.
	Robot     string `json:"robot,omitempty"`
	Component string `json:"component,omitempty"`
}

// Done is the response body of an action.
type Done struct {
	Text string `json:"text"`
	Plan string `json:"plan,omitempty"` // the ID with which to start the plan that Text shows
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

func (p *Page) act(life context.Context, d *Listener, r *http.Request) (*Done, error) {
	if why := p.readOnly(d); why != "" {
		return nil, problem(api.Refused, "", "%s", why)
	}
	var w Wish
	body := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 8<<10))
	body.DisallowUnknownFields()
	if err := body.Decode(&w); err != nil {
		return nil, problem(api.Usage, "reload the page", "invalid request: %v", err)
	}
	kind, h := action.Kind(r.PathValue("name")), p.Actions
	if w.Passphrase == "" && (kind != action.Freeze || d.remote || !h.Unlocked()) {
		return nil, problem(api.Usage, "enter the passphrase", "this action requires the passphrase of the operator key")
	}
	mu := &h.rolloutMu
	if kind == action.Restart {
		mu = &h.restartMu
	}
	if kind == action.Freeze {
		h.freezeMu.Lock()
		defer h.freezeMu.Unlock()
	} else if mu.TryLock() {
		defer mu.Unlock()
	} else {
		return nil, problem(api.Locked, "try again when that action has finished; you can freeze updates at any time", "another action is in progress")
	}
	if why := p.readOnly(d); why != "" { // may have changed while waiting for the lock
		return nil, problem(api.Refused, "", "%s", why)
	}
	ctx, cancel := context.WithTimeout(life, actionTimeout)
	defer cancel()
	done, err := h.do(ctx, kind, &w)
	if err == ErrPassphrase {
		d.wrong.Add(1)
	} else if err == nil {
		d.wrong.Store(0)
	}
	return done, err
}

func (h *ActionHandler) do(ctx context.Context, kind action.Kind, w *Wish) (*Done, error) {
	q := action.Request{Kind: kind}
	switch q.Kind {
	case action.Unfreeze:
	case action.Freeze:
		q.Reason = w.Reason
	case action.Pause, action.Resume, action.Rollback:
		q.Rollout, q.Reason = w.Rollout, w.Reason
	case action.Restart, action.Retry, action.Pin, action.Unpin:
		// The node's API would read an empty name as this machine.
		if w.Robot == "" || w.Component == "" && kind != action.Retry {
			return nil, problem(api.Usage, "reload the page", "invalid request: the robot or its component is missing")
		}
		if q.Robot, q.Component = w.Robot, w.Component; kind == action.Pin {
			q.Reason = w.Reason
		}
	case action.Plan:
		if !slices.Contains([]string{"", "bench", "careful"}, w.Preset) {
			return nil, problem(api.Usage, "", `invalid preset %q: expected "bench", "careful" or ""`, w.Preset)
		}
		q.Release, q.Preset = w.Release, w.Preset
	case action.Start:
		if h.plan == nil || w.Plan != h.planID {
			return nil, problem(api.Refused, "show the plan again, then start it", "this plan is out of date: another plan was shown after it")
		}
		q.Plan = h.plan
	default:
		return nil, problem(api.Usage, "reload the page", "unknown action %q", kind)
	}
	result, err := h.Run(ctx, []byte(w.Passphrase), q)
	done := &Done{Text: result.Text}
	if err == nil && q.Kind == action.Plan {
		h.plan, h.planID = result.Plan, rand.Text()
		done.Plan = h.planID
	}
	return done, err
}
