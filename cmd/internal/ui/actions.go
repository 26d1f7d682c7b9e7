package ui

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node/api"
)

const (
	// actTime bounds a command.
	actTime = 2 * time.Minute
	// maxWrong passphrases in a row make a door on a network read-only.
	maxWrong = 5
)

// Hands do what a person asks for on the page, by the commands that they could type.
type Hands struct {
	// Run runs starling with these arguments, and returns what it has printed. A passphrase
	// that is not empty must be right, else the error is ErrPassphrase.
	Run func(ctx context.Context, passphrase []byte, args ...string) (string, error)
	// Unlocked reports whether the operator's key opens without a passphrase.
	Unlocked func() bool

	// Each runs one command at a time, and they do not wait for each other: a halt is never behind anything else.
	halting, steering sync.Mutex
	// plan is the last that was shown, signed, and planID its name for the page; guarded by steering.
	plan   []byte
	planID string
}

// ErrPassphrase is the error of Hands.Run for a wrong one.
var ErrPassphrase = problem(api.Refused, "type it again", "that is not the passphrase of the operator's key")

// A Wish is what a person has filled in.
type Wish struct {
	Passphrase string `json:"passphrase"`
	Reason     string `json:"reason,omitempty"`
	Rollout    uint64 `json:"rollout,omitempty"`
	// Release, as COMPONENT/VERSION, and Preset, "bench", "careful" or none, make a plan. Plan is that of a Done.
	Release string `json:"release,omitempty"`
	Preset  string `json:"preset,omitempty"`
	Plan    string `json:"plan,omitempty"`
}

// Done is what a command has printed.
type Done struct {
	Text string `json:"text"`
	Plan string `json:"plan,omitempty"` // starts the plan that Text shows
}

// readOnly is why nothing can be done through a door, or empty.
func (p *Page) readOnly(d *Door) string {
	switch {
	case p.Hands == nil:
		return p.ReadOnly
	case d.overheard:
		return "This address is for looking only. To freeze all updates, on the laptop: starling freeze. For an address that can: starling ui --phone --act"
	case d.remote && d.wrong.Load() >= maxWrong:
		return "The passphrase was wrong too often. On the laptop, starling ui --phone --act gives a new address."
	}
	return ""
}

func (p *Page) act(life context.Context, d *Door, r *http.Request) (*Done, error) {
	if why := p.readOnly(d); why != "" {
		return nil, problem(api.Refused, "", "%s", why)
	}
	var w Wish
	body := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 8<<10))
	body.DisallowUnknownFields()
	if err := body.Decode(&w); err != nil {
		return nil, problem(api.Usage, "load the page again", "the request is not understood: %v", err)
	}
	name, h := r.PathValue("name"), p.Hands
	if w.Passphrase == "" && (name != "freeze" || d.remote || !h.Unlocked()) {
		return nil, problem(api.Usage, "type it", "this needs the passphrase of the operator's key")
	}
	if name == "freeze" {
		h.halting.Lock()
		defer h.halting.Unlock()
	} else if h.steering.TryLock() {
		defer h.steering.Unlock()
	} else {
		return nil, problem(api.Locked, "try again when it is over; a freeze works meanwhile", "another action of this page is under way")
	}
	if why := p.readOnly(d); why != "" { // since it has waited
		return nil, problem(api.Refused, "", "%s", why)
	}
	ctx, cancel := context.WithTimeout(life, actTime)
	defer cancel()
	done, err := h.do(ctx, name, &w)
	if err == ErrPassphrase {
		d.wrong.Add(1)
	} else if err == nil {
		d.wrong.Store(0)
	}
	return done, err
}

func (h *Hands) do(ctx context.Context, name string, w *Wish) (*Done, error) {
	run := func(args ...string) (*Done, error) {
		text, err := h.Run(ctx, []byte(w.Passphrase), args...)
		return &Done{Text: text}, err
	}
	reason, rollout := "--reason="+w.Reason, strconv.FormatUint(w.Rollout, 10)
	switch name {
	case "freeze":
		return run("freeze", reason)
	case "unfreeze":
		return run("freeze", "--clear")
	case "pause", "resume":
		return run("rollout", name, reason, rollout)
	case "rollback":
		return run("rollback", "--detach", reason, rollout)
	case "plan":
		preset, known := map[string][]string{"": nil, "bench": {"--bench"}, "careful": {"--careful"}}[w.Preset]
		if !known {
			return nil, problem(api.Usage, "", "no preset %q: want bench, careful or none", w.Preset)
		}
		return withPlanFile(func(file string) (*Done, error) {
			done, err := run(append(append([]string{"rollout", "plan", "--quiet", "--out=" + file}, preset...), "--", w.Release)...)
			if err != nil {
				return nil, err
			}
			h.planID = rand.Text()
			done.Plan = h.planID
			h.plan, err = os.ReadFile(file)
			return done, err
		})
	case "start":
		if h.plan == nil || w.Plan != h.planID {
			return nil, problem(api.Refused, "have the plan shown again", "another plan was shown since this one")
		}
		return withPlanFile(func(file string) (*Done, error) {
			if err := os.WriteFile(file, h.plan, 0o600); err != nil {
				return nil, err
			}
			return run("rollout", "start", "--quiet", "--plan="+file)
		})
	}
	return nil, problem(api.Usage, "load the page again", "no action %q", name)
}

// withPlanFile gives use the name of a file that is gone afterwards.
func withPlanFile(use func(file string) (*Done, error)) (*Done, error) {
	dir, err := os.MkdirTemp("", "starling-ui-")
	if err != nil {
		return nil, err
	}
	done, err := use(filepath.Join(dir, "shown.plan"))
	if gone := os.RemoveAll(dir); gone != nil {
		return done, errors.Join(err, gone)
	}
	return done, err
}
