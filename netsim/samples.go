package netsim

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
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
		if m.running() != nil {
			runs[m.host.Index()] = true
		}
	}
	most := 0
	for _, list := range islands {
		most = max(most, lists.Count(list, func(h int) bool { return runs[h] }))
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
		p := m.host.Position()
		at, on = append(at, [2]float64{p.X, p.Y}), append(on, island[m.host.Index()])
	}
	return at, on
}

// A Beat is a progress report of a running simulation.
type Beat struct {
	At        float64 `json:"at"` // seconds of virtual time
	Release   string  `json:"release,omitempty"`
	Status    string  `json:"status,omitempty"`
	Stage     string  `json:"stage,omitempty"`
	Committed int     `json:"committed"` // Committed of the For targeted robots have committed the release
	For       int     `json:"for"`
}

// Standing describes the state of the rollout, such as "running in wave 1" or "completed".
func (b Beat) Standing() string { return format.Progress(b.Status, b.Stage) }

func (w *World) beat() Beat {
	b := Beat{At: time.Since(Start).Seconds()}
	o := w.observer.order()
	if o == nil || o.Rollout == nil {
		return b
	}
	x := o.Rollout
	b.Release, b.Status, b.Stage = string(w.refOf(x.Component, x.Release.Version)), x.Status.String(), format.Stage(x)
	rel := w.release(x.Release.Digest)
	if rel == nil {
		return b
	}
	for _, p := range w.payloads() {
		if p.component == x.Component && rel.fits(p.r.model) {
			if b.For++; w.truth.stateOf(p).Committed == x.Release {
				b.Committed++
			}
		}
	}
	return b
}

// watchEvery is how often Options.Watch is called. It is a multiple of gcCheckInterval so that the
// calls can share that timer. A separate timer would change the order of events in a deterministic
// (exact) run.
const watchEvery = 10 * gcCheckInterval

// Watched is a snapshot of a machine for Options.Watch.
type Watched struct {
	Name string
	// Node is nil while the machine is off. Each start creates a new Node.
	Node  *node.Node
	Place scenario.Point
}

// notifyWatcher calls Options.Watch, if it is set.
func (w *World) notifyWatcher() {
	if w.watch == nil {
		return
	}
	exact.Aside(func() {
		var all []Watched
		for _, m := range w.machines() {
			x := Watched{Name: m.name, Place: scenario.Point(w.moves.place(m.name))}
			if l := m.running(); l != nil {
				x.Node = l.node
			}
			all = append(all, x)
		}
		w.watch(all)
	})
}
