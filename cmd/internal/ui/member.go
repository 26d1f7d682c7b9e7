package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	// memberTimeout limits a request to a member.
	memberTimeout = 15 * time.Second
	// readOnlyLogLines is the length of the log tail on a read-only page.
	readOnlyLogLines = 50
	// logPageBytes is small enough to cross a slow link within memberTimeout.
	logPageBytes = 16 << 10
)

// ofMember returns a handler that runs a query about a member of the live swarm.
func (p *Page) ofMember(ask func(context.Context, *api.Client, member.ID) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		if p.Watcher == nil {
			return nil, problem(api.Usage, "to see the live swarm, run: starling ui", "cannot query members in a recording")
		}
		cl := p.Watcher.Client()
		if cl == nil {
			return nil, problem(api.Unreachable, "starling status", "the node on this machine does not respond")
		}
		ctx, cancel := context.WithTimeout(r.Context(), memberTimeout)
		defer cancel()
		return ask(ctx, cl, member.ID(r.PathValue("name")))
	}
}

// logs returns a member's log tail. Where actions are allowed, the parameter "page" selects the lines, as a
// node.LogsRequest in JSON.
func (p *Page) logs(d *Listener, r *http.Request) (any, error) {
	if d.unencrypted {
		return nil, problem(api.Refused, "on the laptop, run: starling logs "+r.PathValue("name"), "logs are hidden because they may contain secrets and this connection is not encrypted")
	}
	q := node.LogsRequest{Lines: readOnlyLogLines}
	if page := r.FormValue("page"); page != "" && p.readOnly(d) == "" {
		if err := json.Unmarshal([]byte(page), &q); err != nil {
			return nil, problem(api.Usage, "reload the page", "invalid request: %v", err)
		}
		q.PageBytes = logPageBytes
	}
	q.Node = r.PathValue("name")
	return p.ofMember(func(ctx context.Context, cl *api.Client, _ member.ID) (any, error) { return cl.Logs(ctx, &q) })(r)
}

// Settings is the part of the output of "config show ROBOT" that the page shows. It has no secret's value.
type Settings struct {
	Unavailable string                  `json:"unavailable,omitempty"`
	Version     string                  `json:"version"`
	Active      string                  `json:"active"`
	Programs    []node.ProgramVariables `json:"programs"`
	Stored      []action.Stored         `json:"stored"`
}

// query runs an action about the request's member, and decodes its output.
func (p *Page) query(r *http.Request, kind action.Kind, into any) error {
	run, err := p.Actions.Open(nil)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	if err := run(r.Context(), action.Request{Kind: kind, Robots: []string{r.PathValue("name")}}, action.Dialog{Out: &out, Err: io.Discard}); err != nil {
		return err
	}
	return json.Unmarshal(out.Bytes(), into)
}

func (p *Page) settings(r *http.Request) (any, error) {
	s := &Settings{}
	return s, p.query(r, action.Settings, s)
}

// audit returns the events of a robot's audit report, newest first. The rest of the report stays here,
// because it has the settings of releases.
func (p *Page) audit(r *http.Request) (any, error) {
	var sheet struct {
		Commands   []viewmodel.Event
		Components []struct {
			Name      string
			Decisions []viewmodel.Event
		}
	}
	err := p.query(r, action.Audit, &sheet)
	events := append([]viewmodel.Event{}, sheet.Commands...)
	for _, c := range sheet.Components {
		for _, e := range c.Decisions {
			events = append(events, viewmodel.Event{Time: e.Time, Text: c.Name + ": " + e.Text})
		}
	}
	slices.SortStableFunc(events, func(a, b viewmodel.Event) int { return a.Time.Compare(b.Time) })
	slices.Reverse(events)
	return Found{events, len(events)}, err
}

// A Selector is a parsed value of --only.
type Selector struct {
	Names  []string          `json:"names,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

func parseSelector(r *http.Request) (any, error) {
	s, err := operator.ParseSelector(r.FormValue("only"))
	if err != nil {
		return nil, problem(api.Usage, "", "the filter %v", err)
	}
	return Selector(s), nil
}
