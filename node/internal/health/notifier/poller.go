package notifier

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/health/status"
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

const (
	// maxValueAge is the age, at the time of the response, from which a metric value is ignored.
	maxValueAge = 15 * time.Minute
	// meteredEvery is the shortest interval between polls of a member with a metered link. Each poll
	// costs a handshake, about 8 KB.
	meteredEvery = 15 * time.Minute
	// maxBreaches limits the simultaneous threshold alerts of one robot.
	maxBreaches = 8
)

// A pollResult is the outcome of the last request to a robot.
type pollResult struct {
	at    time.Time // when the robot was last polled
	known bool      // the robot responded; otherwise the metrics are empty
	older bool      // the robot runs a version without metrics
	retry bool      // the request for metrics failed, so it is repeated soon even on a metered link
	status.Metrics
	// warnings holds the member's warnings about itself, if hasWarnings.
	warnings    []node.Warning
	hasWarnings bool
}

// newPollResult builds the poll result for the response m. The parameter last is the result of the
// previous poll.
func newPollResult(m *node.MetricsView, last pollResult) pollResult {
	fresh := func(name string) float64 {
		if x, ok := m.Metric(name); ok && x.AgeSeconds < int64(maxValueAge/time.Second) {
			return x.Value
		}
		return math.NaN()
	}
	out := pollResult{known: true, Metrics: status.Metrics{
		Battery: fresh("battery_percent"), Disk: fresh("disk_percent"), Before: last.Breached, Complete: last.known && len(m.Breached) <= maxBreaches,
	}}
	if out.MissingBefore = last.Missing != ""; len(m.Failing) > 0 {
		out.Missing = "metrics are missing from " + m.Failing[0].Name + ": " + m.Failing[0].Words
	}
	for _, b := range m.Breached[:min(len(m.Breached), maxBreaches)] {
		out.Breached = append(out.Breached, status.Breach{Name: b.Name, Text: b.Words})
	}
	return out
}

// A poller requests metrics and warnings from one member at a time, always from the member with the oldest
// result.
type poller struct {
	every, pause      time.Duration
	metrics, warnings bool // what the enabled rules need

	mu      sync.Mutex // guards the fields below
	members []string   // members that are online and monitored
	metered map[string]bool
	online  map[string]int64 // seconds since each member came online
	results map[string]pollResult
}

// setMembers sets the members to poll and returns their latest results. It discards the results of
// all other members, so that a robot that comes back online is not evaluated on stale metrics.
func (a *poller) setMembers(members []string, metered map[string]bool, online map[string]int64) map[string]pollResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := make(map[string]pollResult, len(members))
	for _, id := range members {
		if x, ok := a.results[id]; ok {
			if online[id] < a.online[id] && !metered[id] { // it may have restarted with another configuration
				x.at = time.Time{}
			}
			kept[id] = x
		}
	}
	a.members, a.metered, a.online, a.results = members, metered, online, kept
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
		if !x.at.After(oldest) && (!a.metered[id] || x.retry || now.Sub(x.at) >= meteredEvery) {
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
		a.mu.Lock()
		last := a.results[id]
		a.mu.Unlock()
		x := a.poll(ctx, n, id, last, failed)
		a.mu.Lock()
		a.results[id] = x
		a.mu.Unlock()
	}
}

// poll requests the metrics and warnings of one member. last is the result of its previous poll. Its
// warnings stay until the member responds again, so that a lost response resolves no alert.
func (a *poller) poll(ctx context.Context, n Node, id string, last pollResult, failed func(id string, err error)) (x pollResult) {
	var err error
	if a.metrics {
		var m *node.MetricsView
		if m, err = n.Metrics(ctx, member.ID(id), false); err == nil {
			x = newPollResult(m, last)
		}
		x.older = errors.Is(err, node.ErrNoMetrics)
		x.retry = err != nil && !x.older
	}
	x.warnings, x.hasWarnings = last.warnings, last.hasWarnings
	if a.warnings && err == nil {
		var all []node.Warning
		if all, err = n.AlertReceipts().Warnings(ctx, member.ID(id)); err == nil {
			x.warnings, x.hasWarnings = status.WithTexts(all), true
		}
	}
	if err != nil {
		failed(id, err)
	}
	x.at = time.Now()
	return x
}
