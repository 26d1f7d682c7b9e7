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

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// playEvery is between two frames of the past, and maxSpeed how much faster than life it may go.
	playEvery, maxSpeed = 500 * time.Millisecond, 3600
	// writeTime bounds the sending of one frame. A slow reader gets fewer, never old ones.
	writeTime = 20 * time.Second
)

// stream sends frames as server-sent events, each as its change from the one before: those of now, or
// with at those from then on, speed times as fast. It ends when there are no more: with speed 0, after one.
func (p *Page) stream(w http.ResponseWriter, r *http.Request) {
	frames := p.follow(r.Context())
	if r.FormValue("at") != "" {
		at, err := moment(r.FormValue("at"))
		if err != nil {
			fail(w, err)
			return
		}
		speed, err := strconv.Atoi(cmp.Or(r.FormValue("speed"), "0"))
		if err != nil || speed < 0 || speed > maxSpeed {
			fail(w, problem(api.Usage, "", "speed %q: want 0 to %d", r.FormValue("speed"), maxSpeed))
			return
		}
		frames = p.play(r.Context(), at, speed)
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	say := func(event string, v any) bool {
		data, err := json.Marshal(v)
		if err != nil || out.SetWriteDeadline(time.Now().Add(writeTime)) != nil {
			return false
		}
		_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, data)
		return err == nil && out.Flush() == nil
	}
	var sent *sight.Frame
	for f, err := range frames {
		if err != nil {
			say("problem", api.ProblemOf(err))
			return
		}
		if !say("change", sight.Diff(sent, f)) {
			return // the page sees a stream without its end, and says so
		}
		sent = f
	}
	say("end", struct{}{})
}

// follow yields the newest frame, whenever there is one.
func (p *Page) follow(ctx context.Context) iter.Seq2[*sight.Frame, error] {
	return func(yield func(*sight.Frame, error) bool) {
		for {
			f, changed := p.History.Now()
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

// play yields the frame that held at each step of the time, which is its Time.
func (p *Page) play(ctx context.Context, at time.Time, speed int) iter.Seq2[*sight.Frame, error] {
	return func(yield func(*sight.Frame, error) bool) {
		from, to := p.History.Span()
		if at.Before(from) {
			at = from
		}
		tick := time.NewTicker(playEvery)
		defer tick.Stop()
		var held *sight.Frame
		// show yields held for each step before end, and reports whether to go on.
		show := func(end time.Time) bool {
			for ; held != nil && at.Before(end); at = at.Add(playEvery * time.Duration(speed)) {
				if !yield(&sight.Frame{Time: at, Head: held.Head, Members: held.Members}, nil) || speed == 0 {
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
			yield(&sight.Frame{Time: to, Head: held.Head, Members: held.Members}, nil)
		}
	}
}
