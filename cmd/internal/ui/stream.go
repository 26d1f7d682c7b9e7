package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/node/api"
)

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
