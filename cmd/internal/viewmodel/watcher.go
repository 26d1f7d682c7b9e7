package viewmodel

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// frameEvery is the interval at which the node's local state is polled.
	frameEvery = 500 * time.Millisecond
	// localTimeout applies to those requests, and remoteTimeout to requests that the node forwards
	// to other members.
	localTimeout, remoteTimeout = 3 * time.Second, 10 * time.Second
	// maxPending limits the node events that are queued for the next frame. The oldest are dropped
	// first.
	maxPending = 4096
)

// A Watcher polls a running swarm through the API socket of a node.
type Watcher struct {
	// Sockets returns the sockets of the candidate nodes. The watcher uses the first node that
	// responds, until it fails. It prefers a voter or an operator's node, because these receive the
	// reports of all robots.
	Sockets func() []string
	// PollMembers enables polling each member for its own view, at a rate that suits the swarm's
	// network profile.
	PollMembers bool
	// Forecast, if not nil, is attached to the first change.
	Forecast *Forecast
	// After omits the node's stored events up to this time.
	After time.Time

	mu      sync.Mutex
	client  *api.Client // nil while no node responds
	look    Responses   // all responses except Status and Nodes; its maps are copy-on-write
	frame   *Frame
	profile string
	pending []Event
}

// Run passes a change to the given function twice per second, starting with a key frame. It stops
// when ctx ends or the function returns an error. If no node responds, Run continues and marks the
// frames as stale.
func (w *Watcher) Run(ctx context.Context, take func(*Change) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.frames(ctx, take) })
	g.Go(func() error { return w.explain(ctx) })
	g.Go(func() error { return w.followEvents(ctx) })
	if w.PollMembers {
		g.Go(func() error { return w.poll(ctx) })
	}
	err := g.Wait()
	if cl := w.Client(); cl != nil {
		cl.Close()
	}
	return err
}

// Client returns the API client of the current node, or nil while no node responds.
func (w *Watcher) Client() *api.Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.client
}

// current returns the client and the newest frame. Either both or neither are nil.
func (w *Watcher) current() (*api.Client, *Frame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil || w.frame == nil {
		return nil, nil
	}
	return w.client, w.frame
}

func (w *Watcher) frames(ctx context.Context, take func(*Change) error) error {
	var before *Frame
	for range async.Every(ctx, frameEvery) {
		w.mu.Lock()
		look, events := w.look, w.pending // read first, so that the frame is not older than the events
		w.pending = nil
		w.mu.Unlock()
		status, nodes, err := w.queryAnyNode(ctx)
		if ctx.Err() != nil {
			return nil
		}
		var f *Frame
		profile := ""
		if err != nil {
			f = MarkStale(before, time.Now(), api.ProblemOf(err).Reason)
		} else {
			look.Status, look.Nodes, profile = status, nodes, status.Transfer.Profile
			f = BuildFrame(&look, before)
		}
		w.mu.Lock()
		w.frame, w.profile = f, profile
		w.mu.Unlock()
		c := Diff(before, f)
		if c.Events = append(events, DeriveEvents(before, f)...); before == nil {
			c.Forecast = w.Forecast
		}
		if err := take(c); err != nil {
			return err
		}
		before = f
	}
	return nil
}

// queryAnyNode queries the current node. If the query fails, or if that node receives no reports
// from other robots, queryAnyNode tries the nodes at the other sockets.
func (w *Watcher) queryAnyNode(ctx context.Context) (status *node.Status, nodes *node.Nodes, err error) {
	last, sockets := w.Client(), w.Sockets()
	var chosen *api.Client
	if last != nil {
		if status, nodes, err = queryNode(ctx, last); err == nil {
			chosen = last
		}
	}
	for _, socket := range sockets {
		if chosen != nil && (receivesAllReports(status) || len(sockets) == 1) {
			break
		}
		cl := api.Dial(socket)
		s, n, failed := queryNode(ctx, cl)
		if err = failed; err != nil || chosen != nil && !receivesAllReports(s) {
			cl.Close()
			continue
		}
		if chosen != nil && chosen != last {
			chosen.Close()
		}
		chosen, status, nodes = cl, s, n
	}
	w.mu.Lock()
	w.client = chosen
	w.mu.Unlock()
	if last != nil && last != chosen {
		last.Close()
	}
	switch {
	case chosen != nil:
		return status, nodes, nil
	case err == nil:
		err = errors.New("no node is running yet")
	}
	return nil, nil, err
}

func receivesAllReports(s *node.Status) bool { return s.Self.Operator || s.Self.Voter }

func queryNode(ctx context.Context, cl *api.Client) (*node.Status, *node.Nodes, error) {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	s, err := cl.Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !s.Joined {
		return s, &node.Nodes{Time: s.Time}, nil
	}
	n, err := cl.Nodes(ctx)
	return s, n, err
}

// with returns a copy of m in which key is set to value.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	out := make(map[K]V, len(m)+1)
	maps.Copy(out, m)
	out[key] = value
	return out
}

// followEvents streams the node's events, starting with the events that the node has stored. After
// the watcher switches to another node, followEvents skips events that are not newer than the last
// event received.
func (w *Watcher) followEvents(ctx context.Context) error {
	var by string
	var number uint64
	var since time.Time
	newest, began := w.After, time.Now()
	for async.Sleep(ctx, frameEvery/5) {
		cl, f := w.current()
		if cl == nil {
			continue
		}
		if f.Head.SeenBy != by {
			by, number, since = f.Head.SeenBy, 0, newest
		}
		for h, err := range cl.Events(ctx, number) {
			if err != nil || w.Client() != cl { // the frames report a lost node
				break
			}
			if h.Gap != nil {
				w.queueEvent(Event{Time: time.Now().UTC(), Kind: KindGap, Mark: Offline, Text: "some events from " + by + " were missed"})
				continue
			}
			if number = h.Event.Number; h.Event.Time.After(since) {
				newest = h.Event.Time
				if e, ok := EventOf(h.Event, h.Event.Time.Before(began)); ok {
					w.queueEvent(e)
				}
			}
		}
	}
	return nil
}

func (w *Watcher) queueEvent(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(w.pending[max(0, len(w.pending)-maxPending+1):], e)
}

// EventOf converts a node event to a timeline event, and reports whether to show it. Events that
// can also be derived from frames are hidden, to avoid duplicates. There are two exceptions. Events
// that predate the first frame are shown; the caller sets early to true for them. Rollout events
// are always shown, because a rollout step can be shorter than the interval between frames.
func EventOf(e *node.Event, early bool) (Event, bool) {
	out := Event{Time: e.Time.UTC().Truncate(time.Millisecond), Kind: e.Kind, Member: e.Member, Text: e.Text}
	if e.Kind == "order" && e.Status != "" {
		out.Kind, out.Mark = KindRollout, statusMark(e.Status)
	}
	return out, early || !slices.Contains([]string{"phase", "joined", "halt"}, e.Kind)
}
