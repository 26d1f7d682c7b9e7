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

// overLinks applies a network fault to the links between the named machines and the peers that e
// selects. The function given as kind builds the fault for those links. If either side has no
// machines, overLinks does nothing.
func (w *World) overLinks(f *scenario.Fault, e scenario.Ends, names []string, kind func(fabric.Links) fabric.Fault) (func(), error) {
	var to []string // empty means every host, including hosts added later
	if e.To != nil {
		if to = w.present(e.To, f.Draw); len(to) == 0 {
			return w.apply()
		}
	}
	switch {
	case len(names) == 0:
		return w.apply()
	case f.Pick.String() == scenario.All:
		names = nil
	}
	if e.Direction == "in" {
		names, to = to, names
	}
	return w.apply(kind(fabric.Links{From: names, To: to, Both: e.Direction == "both"}))
}

// present returns the existing machines that p selects.
func (w *World) present(p *scenario.Pick, draw uint64) []string {
	return slices.DeleteFunc(w.pick(p, draw), func(n string) bool { return w.machineNamed(n) == nil })
}

func (w *World) clog(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Clog.Ends, names, func(l fabric.Links) fabric.Fault { return fabric.Clog{On: l} })
}

func (w *World) lossy(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Loss.Ends, names, func(l fabric.Links) fabric.Fault {
		if f.Loss.Burst <= 1 {
			return fabric.Loss{On: l, Share: f.Loss.Rate.Float()}
		}
		return fabric.Loss{On: l, Burst: burst(f.Loss.Rate.Float(), f.Loss.Burst)}
	})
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

func (w *World) throttle(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Bandwidth.Ends, names, func(l fabric.Links) fabric.Fault {
		return fabric.Bandwidth{On: l, Factor: f.Bandwidth.Factor.Float()}
	})
}

func (w *World) delay(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Delay.Ends, names, func(l fabric.Links) fabric.Fault {
		// The scenario gives the maximum jitter, but the fabric takes the deviation from the mean.
		return fabric.Delay{On: l, Add: f.Delay.Add, Jitter: f.Delay.Jitter / 2}
	})
}

func (w *World) duplicate(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Duplicate.Ends, names, func(l fabric.Links) fabric.Fault {
		return fabric.Duplicate{On: l, Share: f.Duplicate.Rate.Float()}
	})
}

func (w *World) reorder(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Reorder.Ends, names, func(l fabric.Links) fabric.Fault {
		return fabric.Reorder{On: l, Share: f.Reorder.Rate.Float(), By: f.Reorder.By}
	})
}

func (w *World) garble(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.Garble.Ends, names, func(l fabric.Links) fabric.Fault {
		return fabric.Corrupt{On: l, Share: f.Garble.Rate.Float()}
	})
}

func (w *World) mtu(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	return w.overLinks(f, f.MTU.Ends, names, func(l fabric.Links) fabric.Fault { return fabric.MTU{On: l, Bytes: int(f.MTU.Bytes)} })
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
		if m := w.machineNamed(name); m != nil {
			if err := m.host.Renumber(); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}
