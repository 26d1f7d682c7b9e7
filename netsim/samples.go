package netsim

import (
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/report"
)

// sampleEvery is the interval, in virtual time, at which traffic and airtime are measured.
const sampleEvery = report.SampleInterval

// sample adds the current traffic, airtime and leader to the timeline. The observer's goroutine
// calls it.
func (w *World) sample() {
	now, traffic := time.Since(Start), w.net.Traffic()
	leader := ""
	if list := w.leaders(); len(list) == 1 {
		leader = list[0]
	}
	w.noteSent()
	w.warnings.poll(w, now)
	w.timeline.RecordLeader(now, leader)
	w.timeline.RecordTraffic(now, traffic, w.machineTraffic(traffic))
	w.timeline.RecordSample(now, func(places bool) Sample { return w.snapshot(now, traffic, places) })
}

// record adds the voters and the rollout state of a new order o to the timeline. The argument was
// holds the previous order, or nil.
func (w *World) record(was, o *order.Order) {
	now := time.Since(Start)
	if was == nil || was.Generation != o.Generation || was.Electorate.Version != o.Electorate.Version {
		w.timeline.RecordVoters(now, w.voters())
	}
	if r := o.Rollout; r != nil {
		w.timeline.RecordRollout(now, r, w.memberNames(r.Open))
	}
}

// snapshot returns the current state of the swarm, including positions if places is true.
func (w *World) snapshot(now time.Duration, traffic fabric.Traffic, places bool) Sample {
	islands := w.net.Islands()
	w.truth.mu.Lock()
	out := w.truth.out
	w.truth.mu.Unlock()
	s := Sample{At: now.Seconds(), Out: out, Islands: len(islands), Largest: w.largestIslandSize(islands), Bytes: byClass(traffic), Seen: map[string]int{}}
	for _, name := range w.voters() {
		if m := w.machineNamed(name); m != nil && m.view() != nil {
			s.Seen[name] = m.running().node.MemberCounts().Alive
		}
	}
	if places {
		s.Places, s.Island = w.places(islands)
	}
	return s
}

// largestIslandSize returns the highest number of running nodes in one connected group.
func (w *World) largestIslandSize(islands [][]int) int {
	runs := map[int]bool{}
	for _, m := range w.machines() {
		if m.host != nil && m.running() != nil {
			runs[m.host.Index()] = true
		}
	}
	most := 0
	for _, list := range islands {
		n := 0
		for _, h := range list {
			if runs[h] {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// places returns the position of each machine and the number of its connected group.
func (w *World) places(islands [][]int) (at [][2]float64, on []int) {
	island := map[int]int{}
	for i, list := range islands {
		for _, h := range list {
			island[h] = i + 1
		}
	}
	for _, m := range w.machines() {
		if m.host == nil {
			continue
		}
		p := m.host.Position()
		at, on = append(at, [2]float64{p.X, p.Y}), append(on, island[m.host.Index()])
	}
	return at, on
}
