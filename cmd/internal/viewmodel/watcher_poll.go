package viewmodel

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// pollIntervals limits the network load of a watcher. Each response is about one kilobyte.
type pollIntervals struct {
	// any is the minimum interval between any two member queries, and busy is the interval for one
	// busy member. The interval for other members is restFactor times as long, or idleFactor times
	// while no rollout is open.
	any, busy time.Duration
	// explain is the interval between rounds of queries to the voters.
	explain time.Duration
}

const (
	restFactor, idleFactor = 3, 15
	// meteredEvery is the interval for a member with a metered link, while its status is unchanged.
	meteredEvery = 15 * time.Minute
	// maxInFlight limits the concurrent member queries.
	maxInFlight = 4
)

func intervalsFor(profile string) pollIntervals {
	switch profile {
	case gossip.Local.String():
		return pollIntervals{50 * time.Millisecond, 500 * time.Millisecond, time.Second}
	case gossip.LAN.String():
		return pollIntervals{100 * time.Millisecond, 2 * time.Second, 2 * time.Second}
	case gossip.Mesh.String():
		return pollIntervals{time.Second, 10 * time.Second, 10 * time.Second}
	}
	return pollIntervals{5 * time.Second, time.Minute, 30 * time.Second}
}

func (w *Watcher) intervals() pollIntervals {
	w.mu.Lock()
	defer w.mu.Unlock()
	return intervalsFor(w.profile)
}

func (f *Frame) open() bool {
	return slices.ContainsFunc(f.Head.Rollouts, func(r Rollout) bool { return !r.Final })
}

// explain runs the queries that are too slow for every frame. It does so periodically and whenever
// a rollout changes.
func (w *Watcher) explain(ctx context.Context) error {
	var last time.Time
	var explained []string
	for async.Sleep(ctx, frameEvery/5) {
		cl, f := w.current()
		if cl == nil {
			continue
		}
		state := []string{f.Head.SeenBy, f.Head.FreezeReason}
		for _, r := range f.Head.Rollouts {
			state = append(state, r.Step)
		}
		every := w.intervals().explain
		if !f.open() {
			every *= restFactor
		}
		if time.Since(last) >= every || !slices.Equal(state, explained) {
			last, explained = time.Now(), state
			w.explainOnce(ctx, cl, f)
		}
	}
	return nil
}

// explainOnce runs the slow queries once and stores the responses. Frames are valid without them.
// After a failure, the explanation is cleared, but a rollout's stages are kept because they rarely
// change.
func (w *Watcher) explainOnce(ctx context.Context, cl *api.Client, f *Frame) {
	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	keep := func(change func(l *Responses)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		change(&w.look)
	}
	if all, err := cl.Releases(ctx); err == nil {
		keep(func(l *Responses) { l.Releases = all })
	}
	findStart := func(id uint64) {
		if d, err := cl.Rollout(ctx, id); err == nil && len(d.Events) > 0 {
			keep(func(l *Responses) { l.Started = with(l.Started, id, d.Events[0].Time) })
		}
	}
	if all, err := cl.Rollouts(ctx); err == nil {
		var started map[uint64]time.Time
		keep(func(l *Responses) { l.Rollouts, started = all, l.Started })
		for _, r := range all.Rollouts[:min(len(all.Rollouts), len(f.Head.Rollouts)+maxPast)] {
			if f.Rollout(r.ID) == nil && started[r.ID].IsZero() {
				findStart(r.ID)
			}
		}
	}
	for _, r := range f.Head.Rollouts {
		if r.Started.IsZero() {
			findStart(r.ID)
		}
		if c, err := cl.Course(ctx, r.ID); err == nil {
			keep(func(l *Responses) {
				l.Courses = with(l.Courses, r.ID, c)
				maps.DeleteFunc(l.Courses, func(id uint64, _ *node.Course) bool { return f.Rollout(id) == nil })
			})
		}
	}
	x, err := cl.Explain(ctx, "")
	keep(func(l *Responses) {
		if l.Explain = nil; err == nil && len(f.Head.Rollouts) > 0 {
			l.Explain, l.explained = x, f.Head.Rollouts[0].Step
		}
	})
}

// poll queries members one at a time. It always picks the member whose query is most overdue.
func (w *Watcher) poll(ctx context.Context) error {
	var queries sync.WaitGroup
	defer queries.Wait()
	slots := make(chan struct{}, maxInFlight)
	queried := map[string]lastQuery{}
	for wait := frameEvery; async.Sleep(ctx, wait); {
		cl, f := w.current()
		if wait = frameEvery; cl == nil {
			continue
		}
		p := w.intervals()
		m := overdue(f, queried, p, time.Now())
		if wait = p.any; m == nil {
			continue
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		queried[m.Name] = lastQuery{time.Now(), m.Text}
		queries.Go(func() {
			defer func() { <-slots }()
			w.QueryMember(ctx, m.Name)
		})
	}
	return nil
}

// A lastQuery records when a member was last queried, and its status text at that time.
type lastQuery struct {
	at   time.Time
	text string
}

// overdue returns the member whose query is most overdue, or nil if no query is due.
func overdue(f *Frame, queried map[string]lastQuery, p pollIntervals, now time.Time) (next *Member) {
	most, open := 1.0, f.open()
	for _, m := range f.Members {
		q, every := queried[m.Name], p.busy
		switch {
		case m.Mark == Offline:
			continue
		case strings.HasSuffix(m.Link, "metered"):
			if every *= idleFactor; q.text == m.Text {
				every = max(every, meteredEvery)
			}
		case m.OwnError != "":
			every *= idleFactor
		case m.Mark == Busy || q.text != m.Text:
		case open:
			every *= restFactor
		default:
			every *= idleFactor
		}
		if late := float64(now.Sub(q.at)) / float64(every); late > most {
			most, next = late, m
		}
	}
	return next
}

// QueryMember immediately queries a member for its own view. Later frames contain the response or the
// error.
func (w *Watcher) QueryMember(ctx context.Context, name string) {
	cl, f := w.current()
	if cl == nil || f.Member(name) == nil { // responses are stored by name, and a page may send any name
		return
	}
	within, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()
	own, err := cl.Own(within, member.ID(name))
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case ctx.Err() != nil || w.client != cl: // not the member's fault
	case err != nil:
		w.look.OwnErrors = with(w.look.OwnErrors, name, api.ProblemOf(err).Reason)
	default:
		w.look.Own, w.look.OwnErrors = with(w.look.Own, name, own), with(w.look.OwnErrors, name, "")
	}
}
