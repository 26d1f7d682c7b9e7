package alerting

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A tempo is how often things are done on links of a profile.
type tempo struct {
	look time.Duration // the rules judge; that sends nothing
	ask  time.Duration // from an answer to the next question, to whomever: this bounds what alerts cost the radio
}

var tempos = map[string]tempo{
	"lan":    {10 * time.Second, time.Second},
	"mesh":   {10 * time.Second, 5 * time.Second},
	"narrow": {10 * time.Second, 30 * time.Second},
	"local":  {time.Second, 100 * time.Millisecond},
}

// An asker asks one member after the other for its metrics, always the one whose answer is oldest.
type asker struct {
	every, pause time.Duration

	mu      sync.Mutex // guards what follows
	wanted  []string   // who is on and watched
	answers map[string]answer
}

// want says whom to ask from now on, and returns their answers. Those of others are forgotten: a robot that
// comes back is asked before it is judged.
func (a *asker) want(members []string) map[string]answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := make(map[string]answer, len(members))
	for _, id := range members {
		if x, ok := a.answers[id]; ok {
			kept[id] = x
		}
	}
	a.wanted, a.answers = members, kept
	return maps.Clone(kept)
}

// next is whom to ask now; empty is nobody.
func (a *asker) next(now time.Time) (who string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	oldest := now.Add(-a.every)
	for _, id := range a.wanted {
		x, asked := a.answers[id]
		if !asked {
			return id
		}
		if !x.at.After(oldest) {
			who, oldest = id, x.at
		}
	}
	return who
}

// run asks until ctx ends.
func (a *asker) run(ctx context.Context, n Node, failed func(id string, err error)) {
	for wait(ctx, a.pause) {
		id := a.next(time.Now())
		if id == "" {
			continue
		}
		m, err := n.Metrics(ctx, member.ID(id), false)
		x := answer{at: time.Now(), older: errors.Is(err, node.ErrNoMetrics)}
		if err != nil {
			failed(id, err)
		}
		a.mu.Lock()
		if err == nil {
			x = answerOf(x.at, m, a.answers[id])
		}
		a.answers[id] = x
		a.mu.Unlock()
	}
}

// wait reports whether d has passed before ctx ended.
func wait(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
	return ctx.Err() == nil
}
