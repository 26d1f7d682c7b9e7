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

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// A run's own process only asks its nodes; the parent makes frames of the answers, and writes the file.
// They travel as gob, which nodes do not use: what package json keeps for its next caller would
// spare a node a draw, and the run would be another.

// glimpseFile is the descriptor on which a child writes glimpses.
const glimpseFile = 3

// Virtual time between two looks, but for each half second while something moves.
const (
	// stirLasts is how long a machine counts as moving after it has noted something.
	stirLasts = 2 * time.Second
	// openEvery holds while a rollout is open, and restEvery while none is.
	openEvery, restEvery = 10 * time.Second, time.Minute
	// maxAsked bounds the members that are asked in one look; the others are in the next.
	maxAsked = 32
)

// atOnce has ended: an onlooker takes what a node knows by itself, and waits for nothing.
var atOnce = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// A glimpse is what nodes have answered at one moment.
type glimpse struct {
	Time time.Time
	// Look is nil while nobody can be looked through. Its Own and Unsaid have only those who were asked now.
	Look   *sight.Look
	Events []node.Event  // of the node that is looked through
	Notes  []netsim.Note // of the simulator
	// Over says that the run has ended: nobody was asked.
	Over bool
}

// An onlooker looks at a run from inside its process.
type onlooker struct {
	out    *gob.Encoder
	err    error // the first of out; nothing is written after it
	laptop map[string]bool
	known  map[string]*acquaintance

	through *node.Node // at the last look
	event   uint64     // the number of its last event that was taken
	last    time.Time  // of that look
	due     time.Time  // of the next, if nothing stirs
	stirred time.Time
	notes   []netsim.Note // since the last look
}

// An acquaintance is what an onlooker remembers of a machine.
type acquaintance struct {
	placed         bool
	busy           bool // with a release, when it was last asked
	node           *node.Node
	asked, stirred time.Time
}

func newOnlooker(s *scenario.Scenario, out io.Writer) *onlooker {
	o := &onlooker{out: gob.NewEncoder(out), laptop: map[string]bool{}, known: map[string]*acquaintance{}}
	for _, m := range s.Machines() {
		o.laptop[m.Name] = m.Kind == scenario.Operators
		o.known[m.Name] = &acquaintance{placed: m.Kind == scenario.Robots && s.Fleet[m.Group].Place != scenario.Place{}}
	}
	return o
}

// attach lets o watch a run. It returns done, with the errors of o.
func (o *onlooker) attach(run *netsim.Options, done func() error) func() error {
	said := run.Said
	run.Watch, run.Said = o.watch, func(n netsim.Note) {
		said(n)
		o.stirred = time.Now()
		if a := o.known[n.Machine]; a != nil {
			a.stirred = o.stirred
		}
		o.notes = append(o.notes, n)
	}
	return func() error {
		o.send(&glimpse{Time: time.Now(), Notes: o.notes, Over: true})
		return errors.Join(o.err, done())
	}
}

func (o *onlooker) send(g *glimpse) {
	if o.notes = nil; o.err != nil {
		return
	}
	if err := o.out.Encode(g); err != nil {
		o.err = fmt.Errorf("hand over the recording: %w", err)
	}
}

func (o *onlooker) watch(all []netsim.Watched) {
	now, through := time.Now(), o.choose(all)
	if through == o.through && now.Before(o.due) && now.Sub(o.stirred) > stirLasts {
		return
	}
	g := &glimpse{Time: now, Notes: o.notes}
	o.due = now.Add(restEvery)
	if through != nil {
		g.Look, g.Events = look(through, all), o.events(through)
		every := restEvery
		if len(g.Look.Status.Open()) > 0 {
			every = openEvery
		}
		if o.due = now.Truncate(every).Add(every); o.ask(g.Look, all, now.Truncate(every)) {
			o.due = now
		}
	}
	o.through, o.last = through, now
	o.send(g)
}

// choose is the node to look through: an operator's, else a voter's, and the same for as long as can be.
func (o *onlooker) choose(all []netsim.Watched) (voter *node.Node) {
	for _, m := range all {
		if m.Node == nil {
			continue
		}
		switch v := m.Node.View(); {
		case v == nil:
		case o.laptop[m.Name]:
			return m.Node
		case v.Votes() && (voter == nil || m.Node == o.through):
			voter = m.Node
		}
	}
	return voter
}

// events are those that n has had since the last look.
func (o *onlooker) events(n *node.Node) []node.Event {
	same := n == o.through
	if !same {
		o.event = 0
	}
	all := n.Events(o.event)
	if len(all) > 0 {
		o.event = all[len(all)-1].Number
	}
	return slices.DeleteFunc(all, func(e node.Event) bool { return !same && !e.Time.After(o.last) })
}

// look asks n, and for the course of rollouts the voter that knows most. What is not answered is left out:
// frames are whole without.
func look(n *node.Node, all []netsim.Watched) *sight.Look {
	l := &sight.Look{
		Status: n.Status(), Nodes: n.Nodes(), Releases: n.Releases(), Simulated: true,
		Courses: map[uint64]*node.Course{}, Own: map[string]*node.OwnView{}, Unsaid: map[string]string{},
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
			if c, err := m.Node.Course(atOnce, r.ID); err == nil {
				l.Courses[r.ID] = c
			}
		}
	}
	return l
}

// ask adds the own views of members that move, or were not asked in this round, the longest unasked first.
// It reports whether the next half second will have more.
func (o *onlooker) ask(l *sight.Look, all []netsim.Watched, round time.Time) (more bool) {
	now := time.Now()
	due := slices.DeleteFunc(slices.Clone(all), func(m netsim.Watched) bool {
		a := o.known[m.Name]
		return m.Node == a.node && (m.Node == nil || !a.busy && !a.stirred.After(a.asked) && !a.asked.Before(round))
	})
	slices.SortStableFunc(due, func(a, b netsim.Watched) int { return o.known[a.Name].asked.Compare(o.known[b.Name].asked) })
	for _, m := range due[:min(len(due), maxAsked)] {
		a := o.known[m.Name]
		a.node, a.asked, a.busy = m.Node, now, false
		if m.Node == nil {
			l.Unsaid[m.Name] = m.Name + " is off"
			continue
		}
		own, err := m.Node.Own(atOnce, "")
		if err != nil {
			l.Unsaid[m.Name] = err.Error()
			continue
		}
		if a.placed = a.placed || m.Place != (scenario.Point{}); a.placed {
			own.Metrics = withPlace(own.Metrics, m.Place)
		}
		l.Own[m.Name], a.busy = own, fetches(own)
		more = more || a.busy
	}
	return more || len(due) > maxAsked
}

// withPlace adds a place as a robot would report it, to a tenth of a metre.
func withPlace(all []node.MetricView, p scenario.Point) []node.MetricView {
	all = slices.DeleteFunc(slices.Clone(all), func(m node.MetricView) bool { return m.Name == "position_x_m" || m.Name == "position_y_m" })
	all = append(all, node.MetricView{Name: "position_x_m", Value: math.Round(10*p.X) / 10}, node.MetricView{Name: "position_y_m", Value: math.Round(10*p.Y) / 10})
	slices.SortFunc(all, func(a, b node.MetricView) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// fetches reports whether pieces come to a member: all else that it does, it notes.
func fetches(own *node.OwnView) bool {
	return slices.ContainsFunc(own.Programs, func(p node.OwnProgram) bool { return p.Phase == member.Fetching.String() }) &&
		slices.ContainsFunc(own.Links, func(l node.OwnLink) bool { return l.Down > 0 })
}
