package sight

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A pace is how much a swarm's links are asked to carry for a watcher; an answer has about a kilobyte.
type pace struct {
	// between any two questions to members, and between two to one that is busy. Others are
	// asked restShare as often, and while no rollout is open all of them idleShare as often.
	any, busy time.Duration
	// explain is between two rounds of questions to the deciding robots.
	explain time.Duration
}

const (
	restShare, idleShare = 3, 15
	// maxAsking bounds the members whose answers are waited for at a time.
	maxAsking = 4
)

func paceOf(profile string) pace {
	switch profile {
	case "local":
		return pace{50 * time.Millisecond, 500 * time.Millisecond, time.Second}
	case "lan":
		return pace{100 * time.Millisecond, 2 * time.Second, 2 * time.Second}
	case "mesh":
		return pace{time.Second, 10 * time.Second, 10 * time.Second}
	}
	return pace{5 * time.Second, time.Minute, 30 * time.Second}
}

func (w *Watcher) pace() pace {
	w.mu.Lock()
	defer w.mu.Unlock()
	return paceOf(w.profile)
}

func (f *Frame) open() bool {
	return slices.ContainsFunc(f.Head.Rollouts, func(r Rollout) bool { return !r.Final })
}

// explain asks for what takes longer than a frame: when a rollout has moved, and now and then.
func (w *Watcher) explain(ctx context.Context) error {
	var last time.Time
	var explained []string
	for pause(ctx, frameEvery/5) {
		cl, f := w.now()
		if cl == nil {
			continue
		}
		var texts []string
		for _, r := range f.Head.Rollouts {
			texts = append(texts, r.Text)
		}
		texts = append(texts, f.Head.SeenBy, f.Head.FreezeReason)
		every := w.pace().explain
		if !f.open() {
			every *= restShare
		}
		if time.Since(last) >= every || !slices.Equal(texts, explained) {
			last, explained = time.Now(), texts
			w.explainOnce(ctx, cl, f)
		}
	}
	return nil
}

// explainOnce keeps what is answered. What is not is left out of the frames, which are whole without,
// but for a course: that of a rollout hardly changes.
func (w *Watcher) explainOnce(ctx context.Context, cl *api.Client, f *Frame) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	keep := func(change func(l *Look)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		change(&w.look)
	}
	if all, err := cl.Releases(ctx); err == nil {
		keep(func(l *Look) { l.Releases = all })
	}
	for _, r := range f.Head.Rollouts {
		if r.Started.IsZero() {
			if d, err := cl.Rollout(ctx, r.ID); err == nil && len(d.Events) > 0 {
				keep(func(l *Look) { l.Started = with(l.Started, r.ID, d.Events[0].Time) })
			}
		}
		if c, err := cl.Course(ctx, r.ID); err == nil {
			keep(func(l *Look) {
				l.Courses = with(l.Courses, r.ID, c)
				maps.DeleteFunc(l.Courses, func(id uint64, _ *node.Course) bool { return f.Rollout(id) == nil })
			})
		}
	}
	x, err := cl.Explain(ctx, "")
	if err != nil {
		x = nil
	}
	keep(func(l *Look) { l.Explain = x })
}

// poll asks the member that is most overdue, again and again.
func (w *Watcher) poll(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	slots := make(chan struct{}, maxAsking)
	asked := map[string]question{}
	for wait := frameEvery; pause(ctx, wait); {
		cl, f := w.now()
		if wait = frameEvery; cl == nil {
			continue
		}
		p := w.pace()
		m := overdue(f, asked, p, time.Now())
		if wait = p.any; m == nil {
			continue
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		asked[m.Name] = question{time.Now(), m.Text}
		asking.Go(func() {
			defer func() { <-slots }()
			w.Ask(ctx, m.Name)
		})
	}
	return nil
}

// A question is when a member was last asked, and how it stood then.
type question struct {
	at   time.Time
	text string
}

// overdue is the member whose turn it is, or nil.
func overdue(f *Frame, asked map[string]question, p pace, now time.Time) (next *Member) {
	most, open := 1.0, f.open()
	for _, m := range f.Members {
		q, every := asked[m.Name], p.busy
		switch {
		case m.Mark == Away:
			continue
		case m.Unsaid != "":
			every *= idleShare
		case m.Mark == Busy || q.text != m.Text:
		case open:
			every *= restShare
		default:
			every *= idleShare
		}
		if late := float64(now.Sub(q.at)) / float64(every); late > most {
			most, next = late, m
		}
	}
	return next
}

// Ask asks a member for its own view now. The frames that follow have it, or why there is none.
func (w *Watcher) Ask(ctx context.Context, name string) {
	cl, f := w.now()
	if cl == nil || f.Member(name) == nil { // answers are kept by name, and a page may ask for any
		return
	}
	within, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	own, err := cl.Own(within, member.ID(name))
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case ctx.Err() != nil || w.client != cl: // that was not the member's fault
	case err != nil:
		w.look.Unsaid = with(w.look.Unsaid, name, api.ProblemOf(err).Reason)
	default:
		w.look.Own, w.look.Unsaid = with(w.look.Own, name, own), with(w.look.Unsaid, name, "")
	}
}
