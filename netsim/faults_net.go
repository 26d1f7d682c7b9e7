package netsim

import (
	"context"
	"slices"
	"sort"

	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// apply applies network faults and returns a function that removes them all.
func (w *World) apply(faults ...fabric.Fault) (func(), error) {
	var lifts []func()
	lift := func() {
		for _, l := range lifts {
			l()
		}
	}
	for _, f := range faults {
		l, err := w.net.Apply(f)
		if err != nil {
			lift()
			return nil, err
		}
		lifts = append(lifts, l)
	}
	return lift, nil
}

// impairLinks applies a network fault to the links between the named machines and the peers that the
// fault selects. If either side has no machines, it does nothing.
func (w *World) impairLinks(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	var fault fabric.Fault
	var exist bool
	on := func(e scenario.Ends) fabric.Links {
		from, to := names, w.present(e.To, f.Draw) // an empty list means every host, including hosts added later
		if exist = len(from) > 0 && (e.To == nil || len(to) > 0); exist && f.Pick.String() == scenario.All {
			from = nil
		}
		if e.Direction == "in" {
			from, to = to, from
		}
		return fabric.Links{From: from, To: to, Both: e.Direction == "both"}
	}
	switch {
	case f.Clog != nil:
		fault = fabric.Clog{On: on(f.Clog.Ends)}
	case f.Loss != nil && f.Loss.Burst <= 1:
		fault = fabric.Loss{On: on(f.Loss.Ends), Share: f.Loss.Rate.Float()}
	case f.Loss != nil:
		fault = fabric.Loss{On: on(f.Loss.Ends), Burst: burst(f.Loss.Rate.Float(), f.Loss.Burst)}
	case f.Bandwidth != nil:
		fault = fabric.Bandwidth{On: on(f.Bandwidth.Ends), Factor: f.Bandwidth.Factor.Float()}
	case f.Delay != nil: // the scenario gives the maximum jitter, but the fabric takes the deviation from the mean
		fault = fabric.Delay{On: on(f.Delay.Ends), Add: f.Delay.Add, Jitter: f.Delay.Jitter / 2}
	case f.Duplicate != nil:
		fault = fabric.Duplicate{On: on(f.Duplicate.Ends), Share: f.Duplicate.Rate.Float()}
	case f.Reorder != nil:
		fault = fabric.Reorder{On: on(f.Reorder.Ends), Share: f.Reorder.Rate.Float(), By: f.Reorder.By}
	case f.Garble != nil:
		fault = fabric.Corrupt{On: on(f.Garble.Ends), Share: f.Garble.Rate.Float()}
	case f.MTU != nil:
		fault = fabric.MTU{On: on(f.MTU.Ends), Bytes: int(f.MTU.Bytes)}
	}
	if !exist {
		return w.apply()
	}
	return w.apply(fault)
}

// present returns the existing machines that p selects.
func (w *World) present(p *scenario.Pick, draw uint64) []string {
	return slices.DeleteFunc(w.pick(p, draw), func(n string) bool { return w.machineNamed(n) == nil })
}

// burst returns a loss model with the given overall loss rate and mean burst length. If the rate
// cannot be reached with bursts that short, the bursts are longer.
func burst(rate float64, length int) fabric.Burst {
	b := fabric.Burst{End: 1 / float64(length), Share: 1}
	if b.Begin = b.End * rate / (1 - rate); b.Begin > 1 {
		b.Begin, b.End = 1, (1-rate)/rate
	}
	return b
}

// partition splits the network into groups.
func (w *World) partition(_ context.Context, f *scenario.Fault, _ []string) (func(), error) {
	groups := w.groups(f)
	if len(groups) == 0 {
		return w.apply()
	}
	w.truth.noteAbout(&NoteSubject{Groups: groups}, "netsim", "groups", "%v", groups)
	if !f.Partition.OneWay {
		return w.apply(fabric.Partition{Groups: groups})
	}
	// No packet may pass from a group to a later group. The fabric can only block traffic from one
	// group to all others, so each cut combines a group with all earlier groups.
	var cuts []fabric.Fault
	var first []string
	for _, g := range groups {
		first = append(first, g...)
		cuts = append(cuts, fabric.Partition{Groups: [][]string{slices.Clone(first)}, OneWay: true})
	}
	return w.apply(cuts...)
}

// groups returns the groups of a partition, using the current positions. No group is empty, and a
// machine belongs only to the first group that selects it. The remaining machines form an implicit
// last group.
func (w *World) groups(f *scenario.Fault) [][]string {
	p := f.Partition
	var list [][]string
	switch {
	case len(p.X) > 0:
		list = w.strips(p.X, func(at fabric.Point) float64 { return at.X })
	case len(p.Y) > 0:
		list = w.strips(p.Y, func(at fabric.Point) float64 { return at.Y })
	case p.Circle != nil:
		list = [][]string{w.inside(p.Circle)}
	}
	for i := range p.Groups {
		list = append(list, w.present(&p.Groups[i], f.Draw))
	}
	seen := map[string]bool{}
	var out [][]string
	for _, g := range list {
		g = slices.DeleteFunc(g, func(n string) bool { return seen[n] })
		for _, n := range g {
			seen[n] = true
		}
		if len(g) > 0 {
			out = append(out, g)
		}
	}
	return out
}

// strips divides all machines into strips of the map. The function along selects one coordinate of
// a position, and cuts lists the boundaries on that coordinate in ascending order. A machine
// exactly on a boundary belongs to the lower strip.
func (w *World) strips(cuts []float64, along func(fabric.Point) float64) [][]string {
	list := make([][]string, len(cuts)+1)
	for _, m := range w.machines() {
		i := sort.SearchFloat64s(cuts, along(m.host.Position()))
		list[i] = append(list[i], m.name)
	}
	return list
}

// inside returns the machines within a circle on the map, ignoring altitude.
func (w *World) inside(c *scenario.Circle) (names []string) {
	for _, m := range w.machines() {
		at := scenario.Point(m.host.Position())
		if (scenario.Point{X: at.X, Y: at.Y}).Distance(scenario.Point{X: c.Center.X, Y: c.Center.Y}) <= c.Radius {
			names = append(names, m.name)
		}
	}
	return names
}

// newAddress changes the IP addresses of machines without notifying their peers.
func (w *World) newAddress(_ context.Context, _ *scenario.Fault, names []string) (func(), error) {
	for _, name := range names {
		if err := w.machineNamed(name).host.Renumber(); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
