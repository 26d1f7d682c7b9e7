package alerting

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/async"
)

// intervals holds the timing for one network profile.
type intervals struct {
	evaluate time.Duration // between evaluations of the rules, which send no traffic
	poll     time.Duration // between a response and the next request to any member; limits the radio traffic of alerting
}

var profileIntervals = map[string]intervals{
	"lan":    {10 * time.Second, time.Second},
	"mesh":   {10 * time.Second, 5 * time.Second},
	"narrow": {10 * time.Second, 30 * time.Second},
	"local":  {time.Second, 100 * time.Millisecond},
}

// A poller requests metrics from one member at a time, always from the member with the oldest
// result.
type poller struct {
	every, pause time.Duration

	mu      sync.Mutex // guards the fields below
	members []string   // members that are online and monitored
	results map[string]pollResult
}

// setMembers sets the members to poll and returns their latest results. It discards the results of
// all other members, so that a robot that comes back online is not evaluated on stale metrics.
func (a *poller) setMembers(members []string) map[string]pollResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := make(map[string]pollResult, len(members))
	for _, id := range members {
		if x, ok := a.results[id]; ok {
			kept[id] = x
		}
	}
	a.members, a.results = members, kept
	return maps.Clone(kept)
}

// next returns the member to poll now, or "" if none is due.
func (a *poller) next(now time.Time) (who string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	oldest := now.Add(-a.every)
	for _, id := range a.members {
		x, asked := a.results[id]
		if !asked {
			return id
		}
		if !x.at.After(oldest) {
			who, oldest = id, x.at
		}
	}
	return who
}

// run polls until ctx ends.
func (a *poller) run(ctx context.Context, n Node, failed func(id string, err error)) {
	for async.Sleep(ctx, a.pause) && ctx.Err() == nil {
		id := a.next(time.Now())
		if id == "" {
			continue
		}
		m, err := n.Metrics(ctx, member.ID(id), false)
		x := pollResult{at: time.Now(), older: errors.Is(err, node.ErrNoMetrics)}
		if err != nil {
			failed(id, err)
		}
		a.mu.Lock()
		if err == nil {
			x = newPollResult(x.at, m, a.results[id])
		}
		a.results[id] = x
		a.mu.Unlock()
	}
}
