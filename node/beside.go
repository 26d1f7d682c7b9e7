package node

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// Components roll out beside each other, and an order shows one rollout. What a node remembers of the
// others it has from earlier orders.

// refOf is all that is known here of a release.
func (n *Node) refOf(d manifest.Digest) manifest.Ref {
	if rel := n.releases.Get(d); rel != nil {
		return rel.Ref()
	}
	return manifest.Ref{Digest: d}
}

// remember keeps the rollouts that may be open: the one that the order shows, and those that earlier
// ones showed, unless their releases are active, blocked or replaced since.
func (l *planLimits) remember(o *order.Order) {
	if o == nil {
		return
	}
	if r := o.Rollout; r != nil {
		delete(l.open, r.Component)
		if r.Status == order.Running || r.Status == order.Held {
			if l.open == nil {
				l.open = map[string]*order.Rollout{}
			}
			l.open[r.Component] = r
		}
	}
	for component, r := range l.open {
		if r != o.Rollout && !rollout.GoesOn(o, component, r.Release) {
			delete(l.open, component)
		}
	}
}

// Open are the rollouts that are under way, as far as the node has heard, the newest first.
func (s *Status) Open() []*RolloutView {
	var out []*RolloutView
	for i := range s.Beside {
		out = append(out, &s.Beside[i])
	}
	if s.Rollout != nil && !s.Rollout.Final {
		out = append(out, s.Rollout)
	}
	slices.SortStableFunc(out, func(a, b *RolloutView) int { return cmp.Compare(b.ID, a.ID) })
	return out
}

// beside are the rollouts that go on while the order shows another, as far as this node has heard of
// them, by ID.
func (n *Node) beside(v *verified.View) []RolloutView {
	out := []RolloutView{}
	for _, w := range n.viewsBeside(v) {
		out = append(out, *n.rolloutOf(w))
	}
	return out
}

// viewsBeside are v as it would be if the order showed each of these rollouts.
func (n *Node) viewsBeside(v *verified.View) []*verified.View {
	if v.Order == nil || v.Order.Rollout == nil {
		return nil
	}
	n.planLimits.mu.Lock()
	n.planLimits.remember(v.Order)
	var open []*order.Rollout
	for _, r := range n.planLimits.open {
		if r.Component != v.Order.Rollout.Component {
			open = append(open, r)
		}
	}
	n.planLimits.mu.Unlock()
	slices.SortStableFunc(open, func(a, b *order.Rollout) int { return cmp.Compare(a.ID, b.ID) })
	var out []*verified.View
	for _, r := range open {
		was, o, w := *r, *v.Order, *v
		was.Open, o.Rollout, w.Order = nil, &was, &o // what it last was; nobody switches for it now
		out = append(out, &w)
	}
	return out
}

// ended fills in what became of a rollout that orders show no more, as far as the newest tells: its
// release is active, or blocked, or a later one of its component took its place, or it goes on beside
// the one that is shown.
func (e *RolloutView) ended(v *verified.View, later bool) {
	if e.Final || v == nil || v.Order == nil {
		return
	}
	if v.Order.Level < rollout.ChoiceLevel {
		e.Final = true // another one was started since
		return
	}
	o, d := v.Order, e.Release.Digest
	is := func(s order.Status, format string, args ...any) {
		e.Status, e.Final = s.String(), s.Final()
		e.Text = fmt.Sprintf("rollout %d of %s %s ", e.ID, e.Component, e.Release.Version) + fmt.Sprintf(format, args...)
	}
	switch c := o.Component(e.Component); {
	case e.cutShort(v.Genesis):
		is(order.Superseded, "ended when the swarm started anew")
	case c != nil && c.Active.Digest == d:
		is(order.Finished, rollout.FinishedWords)
	case o.Quarantined(d):
		is(order.Reverted, "was taken back")
	case later:
		is(order.Superseded, "was replaced")
		e.Reason = "a later one took its place"
	case o.Rollout != nil:
		e.Text += fmt.Sprintf("; it goes on beside rollout %d", o.Rollout.ID)
	}
}

// cutShort reports whether a rollout is of a generation before g, and had come to no end in it.
func (e *RolloutView) cutShort(g *order.Genesis) bool {
	if g == nil || e.ID >= g.Order.Rollouts || g.Order.Quarantined(e.Release.Digest) {
		return false
	}
	c := g.Order.Component(e.Component)
	return c == nil || c.Active.Digest != e.Release.Digest
}

// runOthers are the releases of a component that robots run and that are not active, the most frequent
// first: those of rollouts that only some robots took part in, of pins, and of robots that are behind.
func (n *Node) runOthers(v *verified.View, c *order.Component) []RunsOn {
	if v.Roster == nil {
		return nil
	}
	count := map[manifest.Digest]int{}
	for _, h := range n.health.All() {
		if m := v.Roster.At(h.Robot); h.Component == c.Name && m != nil && !m.Revoked && !h.Running.IsZero() && h.Running != c.Active.Digest {
			count[h.Running]++
		}
	}
	var out []RunsOn
	for d, robots := range count {
		out = append(out, RunsOn{c.Name, *releaseOf(v, d), robots})
	}
	slices.SortStableFunc(out, func(a, b RunsOn) int {
		return cmp.Or(cmp.Compare(b.Robots, a.Robots), cmp.Compare(b.Release.Counter, a.Release.Counter), bytes.Compare(a.Release.Digest[:], b.Release.Digest[:]))
	})
	return out[:min(len(out), maxNamed)]
}
