package main

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// The child process only queries its nodes. The parent converts the responses to frames and writes
// the file. Snapshots are sent as gob, which nodes do not use. With JSON, the encoder's cached
// state would save a node a random draw, and recording would change the run.

// snapshotFD is the file descriptor to which a child writes snapshots.
const snapshotFD = 3

// While something in the simulation is changing, a snapshot is taken every half second of virtual
// time. These constants define what counts as changing, the intervals at other times, and the size
// of a snapshot.
const (
	// activeFor is how long a machine counts as changing after it has produced a note.
	activeFor = 2 * time.Second
	// openEvery is the interval while a rollout is open, and restEvery the interval otherwise.
	openEvery, restEvery = 10 * time.Second, time.Minute
	// maxQueried limits the members that are queried for one snapshot. The rest follow in the next.
	maxQueried = 32
)

// cancelledCtx makes node queries return local state immediately, without network requests.
var cancelledCtx = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// A snapshot holds the responses of the nodes at one moment.
type snapshot struct {
	Time time.Time
	// Look is nil if no operator or voter is running. Its per-member maps contain only the members
	// that were queried for this snapshot.
	Look   *viewmodel.Responses
	Events []node.Event  // from the observed node
	Notes  []netsim.Note // from the simulator
	// Over marks the final snapshot, for which no node is queried.
	Over bool
}

// An observer takes snapshots of a run from inside the child process.
type observer struct {
	out    *gob.Encoder
	err    error // the first write error; nothing is written after it
	laptop map[string]bool
	known  map[string]*machineState

	source       *node.Node // the node that provided the last snapshot
	event        uint64     // the number of the last event read from that node
	last         time.Time  // time of the last snapshot
	due          time.Time  // time of the next snapshot, unless something changes
	lastActivity time.Time
	notes        []netsim.Note // collected since the last snapshot
}

// machineState is the observer's state for one machine.
type machineState struct {
	placed                    bool
	busy                      bool // it was downloading when it was last queried
	node                      *node.Node
	lastQueried, lastActivity time.Time
}

func newObserver(s *scenario.Scenario, out io.Writer) *observer {
	o := &observer{out: gob.NewEncoder(out), laptop: map[string]bool{}, known: map[string]*machineState{}}
	for _, m := range s.Machines() {
		o.laptop[m.Name] = m.Kind == scenario.Operators
		o.known[m.Name] = &machineState{placed: m.Kind == scenario.Robots && s.Fleet[m.Group].Place != scenario.Place{}}
	}
	return o
}

// attach installs the observer in a run. It returns a wrapper around the function done. The wrapper
// also sends the final snapshot, and adds any error of the observer to the result.
func (o *observer) attach(run *netsim.Options, done func() error) func() error {
	said := run.Said
	run.Watch, run.Said = o.watch, func(n netsim.Note) {
		said(n)
		o.lastActivity = time.Now()
		if a := o.known[n.Machine]; a != nil {
			a.lastActivity = o.lastActivity
		}
		o.notes = append(o.notes, n)
	}
	return func() error {
		o.send(&snapshot{Time: time.Now(), Notes: o.notes, Over: true})
		return errors.Join(o.err, done())
	}
}

func (o *observer) send(g *snapshot) {
	if o.notes = nil; o.err != nil {
		return
	}
	if err := o.out.Encode(g); err != nil {
		o.err = fmt.Errorf("send the recording to the parent process: %w", err)
	}
}

func (o *observer) watch(all []netsim.Watched) {
	now, source := time.Now(), o.choose(all)
	if source == o.source && now.Before(o.due) && now.Sub(o.lastActivity) > activeFor {
		return
	}
	g := &snapshot{Time: now, Notes: o.notes}
	o.due = now.Add(restEvery)
	if source != nil {
		g.Look, g.Events = querySwarm(source, all), o.events(source)
		every := restEvery
		if len(g.Look.Status.Open()) > 0 {
			every = openEvery
		}
		if o.due = now.Truncate(every).Add(every); o.queryMembers(g.Look, all, now.Truncate(every)) {
			o.due = now
		}
	}
	o.source, o.last = source, now
	o.send(g)
}

// choose returns the node to query for the state of the swarm: an operator's node if one is
// running, or else a voter. Among voters, it prefers the previously chosen voter.
func (o *observer) choose(all []netsim.Watched) (voter *node.Node) {
	for _, m := range all {
		if m.Node == nil {
			continue
		}
		switch v := m.Node.View(); {
		case v == nil:
		case o.laptop[m.Name]:
			return m.Node
		case v.Votes() && (voter == nil || m.Node == o.source):
			voter = m.Node
		}
	}
	return voter
}

// events returns the events of n since the last snapshot.
func (o *observer) events(n *node.Node) []node.Event {
	same := n == o.source
	if !same {
		o.event = 0
	}
	all := n.Events(o.event)
	if len(all) > 0 {
		o.event = all[len(all)-1].Number
	}
	return slices.DeleteFunc(all, func(e node.Event) bool { return !same && !e.Time.After(o.last) })
}

// querySwarm queries n for the swarm view, and an up-to-date voter for the progress of each
// rollout. Failed queries are omitted, because frames are valid without them.
func querySwarm(n *node.Node, all []netsim.Watched) *viewmodel.Responses {
	l := &viewmodel.Responses{
		Status: n.Status(), Nodes: n.Nodes(), Releases: n.Releases(), Rollouts: n.Rollouts(), Simulated: true,
		Courses: map[uint64]*node.Course{}, Own: map[string]*node.OwnView{}, OwnErrors: map[string]string{},
	}
	if l.Status.Rollout == nil {
		return l
	}
	if x, err := n.Explain(""); err == nil {
		l.Explain = x
	}
	for _, m := range all {
		if m.Node == nil {
			continue
		}
		if v := m.Node.View(); v == nil || !v.Votes() || v.Pointer().Before(n.View().Pointer()) {
			continue
		}
		for _, r := range append([]node.RolloutView{*l.Status.Rollout}, l.Status.Beside...) {
			if l.Courses[r.ID] != nil {
				continue
			}
			if c, err := m.Node.Course(cancelledCtx, r.ID); err == nil {
				l.Courses[r.ID] = c
			}
		}
	}
	return l
}

// queryMembers adds the local views of some members to l. It queries the members that are changing
// or have not been queried since the time given as round. The least recently queried members go
// first. It reports whether another snapshot is needed in half a second.
func (o *observer) queryMembers(l *viewmodel.Responses, all []netsim.Watched, round time.Time) (more bool) {
	now := time.Now()
	due := slices.DeleteFunc(slices.Clone(all), func(m netsim.Watched) bool {
		a := o.known[m.Name]
		return m.Node == a.node && (m.Node == nil || !a.busy && !a.lastActivity.After(a.lastQueried) && !a.lastQueried.Before(round))
	})
	slices.SortStableFunc(due, func(a, b netsim.Watched) int { return o.known[a.Name].lastQueried.Compare(o.known[b.Name].lastQueried) })
	for _, m := range due[:min(len(due), maxQueried)] {
		a := o.known[m.Name]
		a.node, a.lastQueried, a.busy = m.Node, now, false
		if m.Node == nil {
			l.OwnErrors[m.Name] = m.Name + " is offline"
			continue
		}
		own, err := m.Node.Own(cancelledCtx, "")
		if err != nil {
			l.OwnErrors[m.Name] = err.Error()
			continue
		}
		if a.placed = a.placed || m.Place != (scenario.Point{}); a.placed {
			own.Metrics = withPlace(own.Metrics, m.Place)
		}
		l.Own[m.Name], a.busy = own, isDownloading(own)
		more = more || a.busy
	}
	return more || len(due) > maxQueried
}

// withPlace adds the position metrics that a real robot would report, rounded to 0.1 m.
func withPlace(all []node.MetricView, p scenario.Point) []node.MetricView {
	all = slices.DeleteFunc(slices.Clone(all), func(m node.MetricView) bool { return m.Name == "position_x_m" || m.Name == "position_y_m" })
	all = append(all, node.MetricView{Name: "position_x_m", Value: math.Round(10*p.X) / 10}, node.MetricView{Name: "position_y_m", Value: math.Round(10*p.Y) / 10})
	slices.SortFunc(all, func(a, b node.MetricView) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// isDownloading reports whether a member is receiving pieces. Downloading is the only activity that
// produces no notes.
func isDownloading(own *node.OwnView) bool {
	return slices.ContainsFunc(own.Programs, func(p node.OwnProgram) bool { return p.Phase == member.Fetching.String() }) &&
		slices.ContainsFunc(own.Links, func(l node.OwnLink) bool { return l.Down > 0 })
}
