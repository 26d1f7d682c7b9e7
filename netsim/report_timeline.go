package netsim

import (
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// A timeline is what the report tells in the order of time.
type timeline struct {
	samples    []Sample
	nextSample time.Duration // when the next one is kept
	sampleGap  time.Duration
	leaders    []Leadership
	voting     []Electorate
	steps      map[uint64][]Step                 // of each rollout
	firsts     map[uint64][]string               // canaries of each rollout, as they were opened
	sent       map[*nodeRun]map[string]float64   // by a run of an operator's node, and release: how often it was sent
	plans      map[manifest.Digest]*rollout.Plan // by the digest of the plan's envelope
	asked      map[manifest.Digest]time.Duration // the same: when the command was given
	air        airtime
	last       stretch
}

func newTimeline() timeline {
	return timeline{sampleGap: sampleEvery, steps: map[uint64][]Step{}, firsts: map[uint64][]string{}, sent: map[*nodeRun]map[string]float64{},
		plans: map[manifest.Digest]*rollout.Plan{}, asked: map[manifest.Digest]time.Duration{}, air: newAirtime()}
}

// askedFor is when the command was given that began the first rollout of a release.
func (x *observer) askedFor(release manifest.Digest) (time.Duration, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(x.rollouts)) {
		if r := x.rollouts[id]; r.Release.Digest == release {
			at, ok := x.asked[r.Plan]
			return at, ok
		}
	}
	return 0, false
}

// shipped keeps the plan that an operator signed.
func (x *observer) shipped(p *rollout.Plan, digest manifest.Digest, asked time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.plans[digest], x.asked[digest] = p, asked
}

// record notes what a new order changed: the rollout's step, and the voters.
func (w *World) record(was, o *order.Order) {
	now := time.Since(Start).Seconds()
	voters := []string(nil)
	if was == nil || was.Generation != o.Generation || was.Electorate.Version != o.Electorate.Version {
		voters = append([]string{}, w.voters()...)
	}
	x := w.observer
	var open []string
	if o.Rollout != nil {
		open = w.members(o.Rollout.Open)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if voters != nil {
		x.voting = append(x.voting, Electorate{now, voters})
	}
	r := o.Rollout
	if r == nil {
		return
	}
	s := Step{At: now, Status: r.Status.String(), Stage: stageOf(r), Open: open, Reason: r.Reason}
	list := x.steps[r.ID]
	if n := len(list); n > 0 && list[n-1].Status == s.Status && list[n-1].Stage == s.Stage && list[n-1].Reason == s.Reason && slices.Equal(list[n-1].Open, s.Open) {
		return
	}
	x.steps[r.ID] = append(list, s)
	if r.Stage == order.Canary {
		for _, name := range open {
			if !slices.Contains(x.firsts[r.ID], name) {
				x.firsts[r.ID] = append(x.firsts[r.ID], name)
			}
		}
	}
}

// sentNow is how often each operator's node has sent each release in its run: the most of any variant.
func (w *World) sentNow() map[*nodeRun]map[string]float64 {
	out := map[*nodeRun]map[string]float64{}
	for _, o := range clone(w, &w.operators) {
		l := o.running()
		if l == nil || l.node.View() == nil {
			continue
		}
		out[l] = map[string]float64{}
		for _, s := range l.node.Seeds() {
			if r := w.release(s.Release.Digest); r != nil && s.Bytes > 0 {
				name := string(r.spec.Ref())
				out[l][name] = max(out[l][name], float64(s.SentBytes)/float64(s.Bytes))
			}
		}
	}
	return out
}

// seedSent adds up all runs of all operators' nodes.
func (x *observer) seedSent() map[string]float64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	sum := map[string]float64{}
	for _, of := range x.sent {
		for name, times := range of {
			sum[name] += times
		}
	}
	return sum
}

// noteSent keeps what sentNow says: a node that has ended says nothing.
func (w *World) noteSent() {
	sent := w.sentNow()
	w.observer.mu.Lock()
	defer w.observer.mu.Unlock()
	maps.Copy(w.observer.sent, sent)
}
