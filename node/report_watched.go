package node

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Healthy has this robot report as soon as it has been healthy for as long as the open stage asks. The
// stage would else wait for its next report: up to 7 s on a lan, a minute and a half on a narrow radio.
func (c componentNode) Healthy(release manifest.Ref, from, to uint32) {
	v := c.n.seen()
	if v == nil || v.Order == nil || v.Order.Rollout == nil {
		return
	}
	r := v.Order.Rollout
	if r.Status != order.Running || r.Release != release || !r.Opened.Has(int(v.Self)) {
		return
	}
	if p := c.n.planOf(v, r); p != nil && !p.Choice.InUse && completes(gateNow(p, r.Stage), r.Opened.Count(), from, to) {
		c.n.tell()
	}
}

// completes reports whether the healthy seconds after from, up to to, end the watch time of a gate, which
// may be nil, or the share of its robot-hours that falls to one of so many robots.
func completes(g *rollout.Gate, robots int, from, to uint32) bool {
	if g == nil {
		return false
	}
	passes := func(mark uint64) bool { return uint64(from) < mark && mark <= uint64(to) }
	return passes(uint64(g.SoakSeconds)) || passes((g.ExposureSeconds+uint64(robots)-1)/uint64(robots))
}
