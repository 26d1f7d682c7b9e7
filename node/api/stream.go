package api

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/node"
)

const (
	// keepAliveInterval is the interval between keep-alive comments on an event stream.
	keepAliveInterval = 15 * time.Second
	// minWatchInterval is the minimum time between two statuses. Changes within it are coalesced.
	minWatchInterval = 250 * time.Millisecond
	// maxWatchInterval is the maximum time between two statuses. Ages in a status change even if
	// nothing else does.
	maxWatchInterval = 10 * time.Second
)

// A Gap reports events that the client has missed, because it fell too far behind or the history
// was lost.
type Gap struct {
	From uint64 `json:"from"` // the first missing event number
	To   uint64 `json:"to"`   // the last missing event number; 0 if unknown
}

// stream writes server-sent events.
type stream struct {
	w  http.ResponseWriter
	rc *http.ResponseController
}

func newStream(w http.ResponseWriter) (*stream, error) {
	s := &stream{w, http.NewResponseController(w)}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	return s, s.rc.Flush()
}

// send writes one event. id and name may be empty.
func (s *stream) send(id, name string, v any) error {
	data, err := printableJSON(v)
	if err != nil {
		return err
	}
	text := ""
	if id != "" {
		text += "id: " + id + "\n"
	}
	if name != "" {
		text += "event: " + name + "\n"
	}
	return s.write(text + "data: " + string(data) + "\n\n")
}

func (s *stream) write(text string) error {
	if err := s.rc.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if _, err := s.w.Write([]byte(text)); err != nil {
		return err
	}
	return s.rc.Flush()
}

// events streams past and future events. It starts after the event number given in the query
// parameter "since" or in the Last-Event-ID header. If the request has neither, the stream starts
// at the oldest event that the node retains.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	last, asked, err := resumePosition(r)
	if err != nil {
		s.fail(w, err)
		return
	}
	out, err := newStream(w)
	if err == nil {
		err = s.follow(r.Context(), out, last, asked)
	}
	if err != nil && r.Context().Err() == nil {
		s.log.Debug("event stream ended", "err", err)
	}
}

// resumePosition returns the number of the last event that the client has seen. The result asked
// reports whether the request specified such a number.
func resumePosition(r *http.Request) (last uint64, asked bool, err error) {
	text := r.Header.Get("Last-Event-ID")
	if text == "" {
		text = r.FormValue("since")
	}
	if text == "" {
		return 0, false, nil
	}
	last, err = strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, true, fmt.Errorf("%w: invalid since %q: expected an event number", node.ErrRequest, text)
	}
	return last, true, nil
}

func (s *Server) follow(ctx context.Context, out *stream, last uint64, asked bool) error {
	if all := s.n.Events(0); asked && last > 0 && (len(all) == 0 || all[len(all)-1].Number < last) {
		// The client is ahead of the node, so the history was reset.
		if err := out.send("", "gap", Gap{From: last + 1}); err != nil {
			return err
		}
		last, asked = 0, false
	}
	alive := time.NewTicker(keepAliveInterval)
	defer alive.Stop()
	for {
		changed := s.n.Changed()
		for _, e := range s.n.Events(last) {
			if asked && e.Number > last+1 {
				if err := out.send("", "gap", Gap{From: last + 1, To: e.Number - 1}); err != nil {
					return err
				}
			}
			if err := out.send(strconv.FormatUint(e.Number, 10), "", e); err != nil {
				return err
			}
			last, asked = e.Number, true
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-alive.C:
			if err := out.write(": still here\n\n"); err != nil {
				return err
			}
		}
	}
}

// watch streams the full status after each change.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) {
	out, err := newStream(w)
	if err == nil {
		err = s.watchStatus(r.Context(), out)
	}
	if err != nil && r.Context().Err() == nil {
		s.log.Debug("status stream ended", "err", err)
	}
}

func (s *Server) watchStatus(ctx context.Context, out *stream) error {
	var said string
	at := time.Time{}
	pause := time.NewTimer(minWatchInterval)
	defer pause.Stop()
	for {
		changed := s.n.Changed()
		now := s.n.Status()
		print, err := fingerprint(now)
		if err != nil {
			return err
		}
		if print != said || time.Since(at) >= maxWatchInterval {
			if err := out.send("", "", now); err != nil {
				return err
			}
			said, at = print, time.Now()
		}
		pause.Reset(maxWatchInterval)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-pause.C:
		}
		pause.Reset(minWatchInterval)
		select {
		case <-ctx.Done():
			return nil
		case <-pause.C:
		}
	}
}

// fingerprint returns a string for comparing statuses. Two statuses that differ only in their times
// and ages have the same fingerprint.
func fingerprint(s *node.Status) (string, error) {
	c := *s
	c.Time = time.Time{}
	if c.Order != nil {
		o := *c.Order
		o.AgeSeconds = 0
		c.Order = &o
	}
	if c.Rollout != nil && c.Rollout.Counts != nil {
		r, n := *c.Rollout, *c.Rollout.Counts
		n.OldestSeconds, r.Counts = 0, &n
		c.Rollout = &r
	}
	c.Waits = slices.Clone(c.Waits)
	for i := range c.Waits {
		c.Waits[i].Ends = time.Time{} // an estimate that varies with each report
	}
	c.Here = append([]node.ComponentView(nil), c.Here...)
	for i := range c.Here {
		c.Here[i].HealthySeconds = 0
		c.Here[i].Gate.Leases = append([]node.LeaseView(nil), c.Here[i].Gate.Leases...)
		for j := range c.Here[i].Gate.Leases {
			c.Here[i].Gate.Leases[j].LeftSeconds = 0
		}
	}
	c.Warnings = append([]node.Warning(nil), c.Warnings...)
	for i := range c.Warnings {
		c.Warnings[i].Text = "" // the text may contain an age
	}
	data, err := printableJSON(&c)
	return string(data), err
}

// maxEvent limits the size of one stream event, in bytes.
const maxEvent = 8 << 20

// A Happening is one item of an event stream: either an Event or a Gap.
type Happening struct {
	Event *node.Event
	Gap   *Gap // set if events are missing at this position
}

// Events streams past and future events whose numbers are greater than the parameter since. If that
// parameter is 0, the stream starts at the oldest event that the node retains. The stream ends when
// ctx ends or the caller leaves the loop. If the stream breaks, the iterator yields a *Problem as
// its final error. The caller can then resume from the last event number that it received.
func (c *Client) Events(ctx context.Context, since uint64) iter.Seq2[Happening, error] {
	path := "/v1/events"
	if since > 0 {
		path += "?since=" + strconv.FormatUint(since, 10)
	}
	return subscribe(ctx, c, path, "an event from the agent", func(name string, data []byte) (h Happening, err error) {
		if name == "gap" {
			h.Gap = &Gap{}
			return h, json.Unmarshal(data, h.Gap)
		}
		h.Event = &node.Event{}
		return h, json.Unmarshal(data, h.Event)
	})
}

// Watch streams the full status, once at the start and again after each change. The stream ends
// when ctx ends or the caller leaves the loop. If the stream breaks, the iterator yields an error
// and stops.
func (c *Client) Watch(ctx context.Context) iter.Seq2[*node.Status, error] {
	return subscribe(ctx, c, "/v1/watch", "the agent's status", func(_ string, data []byte) (*node.Status, error) {
		s := &node.Status{}
		return s, json.Unmarshal(data, s)
	})
}

// subscribe yields the decoded server-sent events at path. The parameter what names them in errors.
// A failure is the last item. The end of ctx is not a failure.
func subscribe[T any](ctx context.Context, c *Client, path, what string, decode func(name string, data []byte) (T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		resp, err := c.open(ctx, http.MethodGet, path, "", nil)
		if err != nil {
			if ctx.Err() == nil {
				yield(none, err)
			}
			return
		}
		defer resp.Body.Close()
		lines := bufio.NewScanner(resp.Body)
		lines.Buffer(make([]byte, 0, 64<<10), maxEvent)
		name, data := "", []byte(nil)
		for lines.Scan() {
			switch field, value, _ := bytes.Cut(lines.Bytes(), []byte(": ")); {
			case len(lines.Bytes()) == 0 && data != nil:
				if v, err := decode(name, data); err != nil {
					yield(none, ProblemOf(fmt.Errorf("cannot decode %s: %w", what, err)))
					return
				} else if !yield(v, nil) {
					return
				}
				name, data = "", nil
			case string(field) == "event":
				name = string(value)
			case string(field) == "data":
				data = append(data, value...)
			}
		}
		if ctx.Err() == nil {
			yield(none, c.connectionProblem(ctx, cmp.Or(lines.Err(), errors.New("the agent closed the stream"))))
		}
	}
}
