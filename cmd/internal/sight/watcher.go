package sight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// frameEvery is how often a node is asked for what it knows already.
	frameEvery = 500 * time.Millisecond
	// answerTime is how long it has for that, and askTime for what it must ask others.
	answerTime, askTime = 3 * time.Second, 10 * time.Second
	// maxPending bounds a node's events that wait for the next frame; the oldest go first.
	maxPending = 4096
)

// A Watcher looks at a living swarm through the socket of a node.
type Watcher struct {
	// Sockets are the nodes that may be asked: the first that answers is, until it does not.
	// One that decides, or an operator's, is preferred, for these hear all robots.
	Sockets func() []string
	// AskMembers has members asked for their own views, in turn, at a pace that the swarm's links bear.
	AskMembers bool
	// Forecast, which may be nil, goes with the first change.
	Forecast *Forecast
	// After leaves out what a node remembers from until then.
	After time.Time

	mu      sync.Mutex
	client  *api.Client // nil while no node answers
	look    Look        // but for Status and Nodes; its maps are replaced, never changed
	frame   *Frame
	profile string
	pending []Event
}

// Run hands a change to take twice a second, the first of them whole, until ctx ends or take fails.
// It goes on while no node answers: the frames say so.
func (w *Watcher) Run(ctx context.Context, take func(*Change) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.frames(ctx, take) })
	g.Go(func() error { return w.explain(ctx) })
	g.Go(func() error { return w.listen(ctx) })
	if w.AskMembers {
		g.Go(func() error { return w.poll(ctx) })
	}
	err := g.Wait()
	if cl := w.Client(); cl != nil {
		cl.Close()
	}
	return err
}

// Client talks to the node that is looked through; it is nil while none answers.
func (w *Watcher) Client() *api.Client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.client
}

// now is the client and the newest frame; both are there, or neither.
func (w *Watcher) now() (*api.Client, *Frame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil || w.frame == nil {
		return nil, nil
	}
	return w.client, w.frame
}

// pause waits, and reports whether ctx goes on.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

func (w *Watcher) frames(ctx context.Context, take func(*Change) error) error {
	tick := time.NewTicker(frameEvery)
	defer tick.Stop()
	var before *Frame
	for {
		w.mu.Lock()
		look, told := w.look, w.pending // first, so that the frame shows what the events say
		w.pending = nil
		w.mu.Unlock()
		status, nodes, err := w.glance(ctx)
		if ctx.Err() != nil {
			return nil
		}
		f, profile := before, ""
		if err != nil {
			f = Lose(before, time.Now(), api.ProblemOf(err).Reason)
		} else {
			look.Status, look.Nodes, profile = status, nodes, status.Transfer.Profile
			f = Compose(&look, before)
		}
		w.mu.Lock()
		w.frame, w.profile = f, profile
		w.mu.Unlock()
		c := Diff(before, f)
		if c.Events = append(told, Happened(before, f)...); before == nil {
			c.Forecast = w.Forecast
		}
		if err := take(c); err != nil {
			return err
		}
		before = f
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// glance asks the node that has answered last, and if that does not, or hears only itself, the others.
func (w *Watcher) glance(ctx context.Context) (status *node.Status, nodes *node.Nodes, err error) {
	last, sockets := w.Client(), w.Sockets()
	var chosen *api.Client
	if last != nil {
		if status, nodes, err = glance(ctx, last); err == nil {
			chosen = last
		}
	}
	for _, socket := range sockets {
		if chosen != nil && (hearsAll(status) || len(sockets) == 1) {
			break
		}
		cl := api.Dial(socket)
		s, n, failed := glance(ctx, cl)
		if err = failed; err != nil || chosen != nil && !hearsAll(s) {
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
		err = errors.New("no node runs yet")
	}
	return nil, nil, err
}

func hearsAll(s *node.Status) bool { return s.Self.Operator || s.Self.Voter }

func glance(ctx context.Context, cl *api.Client) (*node.Status, *node.Nodes, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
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

// with is m with one more entry; m stays as it is.
func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	out := make(map[K]V, len(m)+1)
	maps.Copy(out, m)
	out[key] = value
	return out
}

// listen takes the events of the node, from those that it remembers on. Where it is another node
// than before, those since the last that was taken.
func (w *Watcher) listen(ctx context.Context) error {
	var by string
	var number uint64
	var since time.Time
	newest, began := w.After, time.Now()
	for pause(ctx, frameEvery/5) {
		cl, f := w.now()
		if cl == nil {
			continue
		}
		if f.Head.SeenBy != by {
			by, number, since = f.Head.SeenBy, 0, newest
		}
		for h, err := range cl.Events(ctx, number) {
			if err != nil || w.Client() != cl { // frames tell of a node that is lost
				break
			}
			if h.Gap != nil {
				w.tell(Event{Time: time.Now().UTC(), Kind: KindGap, Mark: Away, Text: "some events of " + by + " are lost"})
				continue
			}
			if number = h.Event.Number; h.Event.Time.After(since) {
				newest = h.Event.Time
				if e, ok := EventOf(h.Event, h.Event.Time.Before(began)); ok {
					w.tell(e)
				}
			}
		}
	}
	return nil
}

func (w *Watcher) tell(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = append(w.pending[max(0, len(w.pending)-maxPending+1):], e)
}

// EventOf is a node's event for the time line. It is left out if frames show the same, unless it
// is early: from before the first of them. Those of rollouts always count: a step may be shorter than a frame.
func EventOf(e *node.Event, early bool) (Event, bool) {
	out := Event{Time: e.Time.UTC().Truncate(time.Millisecond), Kind: e.Kind, Member: e.Member, Text: e.Text}
	if e.Kind == "order" && e.Status != "" {
		out.Kind, out.Mark = KindRollout, statusMark(e.Status)
	}
	return out, early || !slices.Contains([]string{"phase", "joined", "halt"}, e.Kind)
}
