// Package ui serves the page on which people look at a swarm, living or recorded.
//
// A Page has what is shown: a sight.History, and for a living swarm a Watcher and a way to run
// commands. A Door is one address at which it is served, with a token and what its holder may do.
// The page's sources are in web/, which builds dist/; README.md says how, and lists the routes.
package ui

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

//go:embed dist
var dist embed.FS

const (
	// listedEvents and logLines bound an answer.
	listedEvents, logLines = 200, 50
	// askTime is how long a member has to answer.
	askTime = 15 * time.Second
)

// A Page is what is shown. It may have several doors.
type Page struct {
	History *sight.History
	// Watcher is that of a living swarm; for a recording it is nil, and Name is its file's.
	Watcher *sight.Watcher
	Name    string
	// Hands sign what a person asks for. If there are none, ReadOnly says why, and what to do.
	Hands    *Hands
	ReadOnly string
}

// Hello is what the page needs to know of its server.
type Hello struct {
	Recording string `json:"recording,omitempty"` // its name; empty is a living swarm
	// From and To are the times that can be shown.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// ReadOnly is why nothing can be done here; empty is that it can. Unlocked says that a halt needs no passphrase.
	ReadOnly string    `json:"read_only,omitempty"`
	Unlocked bool      `json:"unlocked"`
	Until    time.Time `json:"until,omitzero"` // when the door closes
}

// Found are events that were searched for, the newest first.
type Found struct {
	Events []sight.Event `json:"events"`
	Total  int           `json:"total"`
}

// handler is the page behind a door. What a person has begun there ends with life, not with the request.
func (p *Page) handler(life context.Context, d *Door) http.Handler {
	routes := http.NewServeMux()
	answer := func(pattern string, f func(*http.Request) (any, error)) {
		routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if v, err := f(r); err != nil {
				fail(w, err)
			} else {
				send(w, http.StatusOK, v)
			}
		})
	}
	answer("GET /api/hello", func(*http.Request) (any, error) { return p.hello(d), nil })
	answer("GET /api/events", p.events)
	answer("GET /api/rollouts/{id}/curves", p.curves)
	answer("GET /api/members/{name}", p.ofMember(func(ctx context.Context, cl *api.Client, id member.ID) (any, error) { return cl.Explain(ctx, id) }))
	answer("GET /api/members/{name}/metrics", p.ofMember(func(ctx context.Context, cl *api.Client, id member.ID) (any, error) {
		p.Watcher.Ask(ctx, string(id)) // somebody looks at it
		return cl.Metrics(ctx, id, true)
	}))
	logs := p.ofMember(func(ctx context.Context, cl *api.Client, id member.ID) (any, error) {
		return cl.Logs(ctx, &node.LogsRequest{Node: string(id), Lines: logLines})
	})
	answer("GET /api/members/{name}/logs", func(r *http.Request) (any, error) {
		if d.overheard {
			return nil, problem(api.Refused, "on the laptop: starling logs "+r.PathValue("name"), "logs may hold secrets, and this address is not encrypted")
		}
		return logs(r)
	})
	answer("POST /api/actions/{name}", func(r *http.Request) (any, error) { return p.act(life, d, r) })
	answer("/api/", func(r *http.Request) (any, error) {
		return nil, problem(api.Usage, "load the page again", "no %s %s", r.Method, r.URL.Path)
	})
	routes.HandleFunc("GET /api/stream", p.stream)
	files, err := fs.Sub(dist, "dist")
	if err != nil {
		panic(err) // the name is a constant
	}
	return d.guard(routes, http.FileServerFS(files))
}

func (p *Page) hello(d *Door) *Hello {
	h := &Hello{Recording: p.Name, ReadOnly: p.readOnly(d), Until: d.until}
	h.From, h.To = p.History.Span()
	h.Unlocked = h.ReadOnly == "" && !d.remote && p.Hands.Unlocked()
	return h
}

func (p *Page) events(r *http.Request) (any, error) {
	_, until := p.History.Span()
	if r.FormValue("until") != "" {
		var err error
		if until, err = moment(r.FormValue("until")); err != nil {
			return nil, err
		}
	}
	var f Found
	f.Events, f.Total = p.History.Search(r.FormValue("q"), until, listedEvents)
	return &f, nil
}

func (p *Page) curves(r *http.Request) (any, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if c := p.History.Curves(id); err == nil && c != nil {
		return c, nil
	}
	return nil, problem(api.Usage, "starling rollout ls", "rollout %q was not seen here", r.PathValue("id"))
}

// ofMember makes an answer of a question about a member of the living swarm.
func (p *Page) ofMember(ask func(context.Context, *api.Client, member.ID) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		if p.Watcher == nil {
			return nil, problem(api.Usage, "for the living swarm: starling ui", "a recording has only what was seen then")
		}
		cl := p.Watcher.Client()
		if cl == nil {
			return nil, problem(api.Unreachable, "starling status", "no node answers on this machine")
		}
		ctx, cancel := context.WithTimeout(r.Context(), askTime)
		defer cancel()
		return ask(ctx, cl, member.ID(r.PathValue("name")))
	}
}

// moment reads milliseconds since 1970.
func moment(text string) (time.Time, error) {
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, problem(api.Usage, "", "%q is no time: want milliseconds since 1970", text)
	}
	return time.UnixMilli(ms).UTC(), nil
}

func problem(code api.Code, next, format string, args ...any) *api.Problem {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: next}
}

func fail(w http.ResponseWriter, err error) {
	var p *api.Problem
	if !errors.As(err, &p) {
		p = api.ProblemOf(err)
	}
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
	_, _ = w.Write(data) // who has left cannot be told
}
