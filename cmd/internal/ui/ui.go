// Package ui serves the web page that shows a live or recorded swarm.
//
// A [Page] holds the content: a viewmodel.History and, for a live swarm, a watcher and an action
// handler. It is served on one or more listeners, each with its own token and permissions. The
// page's sources are in web/ and are built into dist/. README.md describes the build and lists the
// routes.
package ui

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

//go:embed dist
var dist embed.FS

// listedEvents limits the size of a response.
const listedEvents = 200

// A Page holds the content of the web page. It can be served on several listeners.
type Page struct {
	History *viewmodel.History
	// Watcher polls a live swarm. For a recording it is nil, and Name is the recording's file name.
	Watcher *viewmodel.Watcher
	Name    string
	// Actions performs and signs the user's actions. If it is nil, ReadOnly explains why and what to
	// do instead.
	Actions  *ActionHandler
	ReadOnly string
}

// Hello describes the server's capabilities to the page.
type Hello struct {
	Recording string `json:"recording,omitempty"` // the recording's name; empty for a live swarm
	// From and To delimit the available history.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// ReadOnly explains why actions are unavailable, or is empty if they are available. Unlocked
	// reports that a freeze needs no passphrase.
	ReadOnly string    `json:"read_only,omitempty"`
	Unlocked bool      `json:"unlocked"`
	Until    time.Time `json:"until,omitzero"` // when the listener expires
}

// Found is the result of an event search, newest first.
type Found struct {
	Events []viewmodel.Event `json:"events"`
	Total  int               `json:"total"`
}

// handler returns the HTTP handler for the listener d. Actions run under the given context instead
// of the request's context, so they continue if their request is cancelled.
func (p *Page) handler(life context.Context, d *Listener) http.Handler {
	routes := http.NewServeMux()
	handle := func(pattern string, f func(*http.Request) (any, error)) {
		routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if v, err := f(r); err != nil {
				fail(w, err)
			} else {
				send(w, http.StatusOK, v)
			}
		})
	}
	handle("GET /api/hello", func(*http.Request) (any, error) { return p.hello(d), nil })
	handle("GET /api/events", p.events)
	handle("GET /api/rollouts/{id}/curves", p.curves)
	handle("GET /api/members/{name}", p.ofMember(func(ctx context.Context, cl *api.Client, id member.ID) (any, error) { return cl.Explain(ctx, id) }))
	handle("GET /api/members/{name}/metrics", p.ofMember(func(ctx context.Context, cl *api.Client, id member.ID) (any, error) {
		p.Watcher.QueryMember(ctx, string(id)) // refresh the member that is being viewed
		return cl.Metrics(ctx, id, true)
	}))
	handle("GET /api/members/{name}/logs", func(r *http.Request) (any, error) { return p.logs(d, r) })
	handle("GET /api/selector", parseSelector)
	for pattern, f := range map[string]func(*http.Request) (any, error){
		"GET /api/members/{name}/settings": p.settings,
		"GET /api/members/{name}/changes":  p.ofMember(settingsHistory),
		"GET /api/members/{name}/audit":    p.audit,
		"POST /api/actions/{name}":         func(r *http.Request) (any, error) { return p.act(life, d, r) },
		"POST /api/jobs/{id}":              p.continueJob,
	} {
		handle(pattern, func(r *http.Request) (any, error) {
			if why := p.readOnly(d); why != "" {
				return nil, problem(api.Refused, "", "%s", why)
			}
			return f(r)
		})
	}
	handle("/api/", func(r *http.Request) (any, error) {
		return nil, problem(api.Usage, "reload the page", "unknown route %s %s", r.Method, r.URL.Path)
	})
	routes.HandleFunc("GET /api/stream", p.stream)
	files, err := fs.Sub(dist, "dist")
	if err != nil {
		panic(err) // the name is a constant
	}
	return d.guard(routes, http.FileServerFS(files))
}

func (p *Page) hello(d *Listener) *Hello {
	h := &Hello{Recording: p.Name, ReadOnly: p.readOnly(d), Until: d.until}
	h.From, h.To = p.History.Span()
	h.Unlocked = h.ReadOnly == "" && !d.remote && p.Actions.Unlocked()
	return h
}

func (p *Page) events(r *http.Request) (any, error) {
	_, until := p.History.Span()
	if r.FormValue("until") != "" {
		var err error
		if until, err = parseMillis(r.FormValue("until")); err != nil {
			return nil, err
		}
	}
	var f Found
	f.Events, f.Total = p.History.Search(r.FormValue("q"), r.FormValue("member"), until, listedEvents)
	return &f, nil
}

func (p *Page) curves(r *http.Request) (any, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if c := p.History.Curves(id); err == nil && c != nil {
		return c, nil
	}
	return nil, problem(api.Usage, "starling rollout ls", "no data was recorded for rollout %q", r.PathValue("id"))
}

// parseMillis parses a time in Unix milliseconds.
func parseMillis(text string) (time.Time, error) {
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, problem(api.Usage, "", "invalid time %q: expected Unix time in milliseconds", text)
	}
	return time.UnixMilli(ms).UTC(), nil
}

func problem(code api.Code, next, format string, args ...any) *api.Problem {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: next}
}

func fail(w http.ResponseWriter, err error) {
	p := api.ProblemOf(err)
	send(w, max(p.Code.Info().HTTP, http.StatusBadRequest), p)
}

func send(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(data) // the client may have disconnected
}

const (
	// playEvery is the interval between frames during playback, and maxSpeed is the highest
	// playback speed.
	playEvery, maxSpeed = 500 * time.Millisecond, 3600
	// writeTimeout limits the time to send one frame. A slow client skips frames instead of
	// receiving stale ones.
	writeTimeout = 20 * time.Second
)

// stream sends snapshots of the swarm (frames) as server-sent events. Each frame is encoded as a
// change from the previous frame. By default, the frames are live. If the request has the parameter
// "at", stream plays the history from that time at the requested speed, and ends with the last
// frame. Speed 0 sends a single frame.
func (p *Page) stream(w http.ResponseWriter, r *http.Request) {
	frames := p.follow(r.Context())
	if r.FormValue("at") != "" {
		at, err := parseMillis(r.FormValue("at"))
		if err != nil {
			fail(w, err)
			return
		}
		speed, err := strconv.Atoi(cmp.Or(r.FormValue("speed"), "0"))
		if err != nil || speed < 0 || speed > maxSpeed {
			fail(w, problem(api.Usage, "", "invalid speed %q: expected 0 to %d", r.FormValue("speed"), maxSpeed))
			return
		}
		frames = p.play(r.Context(), at, speed)
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	emit := func(event string, v any) bool {
		data, err := json.Marshal(v)
		if err != nil || out.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil {
			return false
		}
		_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, data)
		return err == nil && out.Flush() == nil
	}
	var sent *viewmodel.Frame
	for f, err := range frames {
		if err != nil {
			emit("problem", api.ProblemOf(err))
			return
		}
		if !emit("change", viewmodel.Diff(sent, f)) {
			return // the page reports a stream that lacks the end event
		}
		sent = f
	}
	emit("end", struct{}{})
}

// follow yields the newest frame each time it changes.
func (p *Page) follow(ctx context.Context) iter.Seq2[*viewmodel.Frame, error] {
	return func(yield func(*viewmodel.Frame, error) bool) {
		for {
			f, changed := p.History.Latest()
			if f != nil && !yield(f, nil) || p.Watcher == nil {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
		}
	}
}

// play yields the frame that was current at each playback step, with its Time set to that step.
func (p *Page) play(ctx context.Context, at time.Time, speed int) iter.Seq2[*viewmodel.Frame, error] {
	return func(yield func(*viewmodel.Frame, error) bool) {
		from, to := p.History.Span()
		if at.Before(from) {
			at = from
		}
		tick := time.NewTicker(playEvery)
		defer tick.Stop()
		var held *viewmodel.Frame
		// show yields held for each step before end, and reports whether to continue.
		show := func(end time.Time) bool {
			for ; held != nil && at.Before(end); at = at.Add(playEvery * time.Duration(speed)) {
				if !yield(&viewmodel.Frame{Time: at, Head: held.Head, Members: held.Members}, nil) || speed == 0 {
					return false
				}
				select {
				case <-ctx.Done():
					return false
				case <-tick.C:
				}
			}
			return true
		}
		for f, err := range p.History.From(at) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !show(f.Time) {
				return
			}
			held = f
		}
		if held != nil && show(to) {
			yield(&viewmodel.Frame{Time: to, Head: held.Head, Members: held.Members}, nil)
		}
	}
}
