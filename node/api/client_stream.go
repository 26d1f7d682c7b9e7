package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"strconv"

	"github.com/starling-swarm/starling/node"
)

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
	return func(yield func(Happening, error) bool) {
		c.stream(ctx, path, func(name string, data []byte) error {
			var h Happening
			var into any
			if name == "gap" {
				h.Gap = &Gap{}
				into = h.Gap
			} else {
				h.Event = &node.Event{}
				into = h.Event
			}
			if err := json.Unmarshal(data, into); err != nil {
				return fmt.Errorf("cannot decode an event from the agent: %w", err)
			}
			if !yield(h, nil) {
				return errIterationStopped
			}
			return nil
		}, func(err error) { yield(Happening{}, err) })
	}
}

// Watch streams the full status, once at the start and again after each change. The stream ends
// when ctx ends or the caller leaves the loop. If the stream breaks, the iterator yields an error
// and stops.
func (c *Client) Watch(ctx context.Context) iter.Seq2[*node.Status, error] {
	return func(yield func(*node.Status, error) bool) {
		c.stream(ctx, "/v1/watch", func(_ string, data []byte) error {
			var s node.Status
			if err := json.Unmarshal(data, &s); err != nil {
				return fmt.Errorf("cannot decode the agent's status: %w", err)
			}
			if !yield(&s, nil) {
				return errIterationStopped
			}
			return nil
		}, func(err error) { yield(nil, err) })
	}
}

// errIterationStopped ends a stream after the caller has left its loop.
var errIterationStopped = fmt.Errorf("api: the caller stopped reading")

// stream reads server-sent events and passes each event to the callback take, until that callback
// returns an error. It reports a failure by calling the callback broke, at most once. It reports no
// failure if the error is errIterationStopped or if ctx has ended.
func (c *Client) stream(ctx context.Context, path string, take func(name string, data []byte) error, broke func(error)) {
	resp, err := c.open(ctx, http.MethodGet, path, "", nil)
	if err != nil {
		if ctx.Err() == nil {
			broke(err)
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
			if err = take(name, data); err == errIterationStopped {
				return
			} else if err != nil {
				broke(ProblemOf(err))
				return
			}
			name, data = "", nil
		case string(field) == "event":
			name = string(value)
		case string(field) == "data":
			data = append(data, value...)
		}
	}
	if ctx.Err() != nil {
		return
	}
	if err = lines.Err(); err == nil {
		err = fmt.Errorf("the agent closed the stream")
	}
	broke(c.connectionProblem(ctx, err))
}
