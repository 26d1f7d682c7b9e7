package plans

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// InOpenBatch reports whether the open batch lets this robot switch to a release.
func InOpenBatch(v *verified.View, release manifest.Ref) bool {
	r := v.Order.Rollout
	return r != nil && r.Release.Digest == release.Digest && r.Open.Has(int(v.Self))
}

// CompletesSoak reports whether the healthy seconds after from, up to to, end the watch time of a gate, which
// may be nil, or the share of its robot-hours that falls to one of so many robots.
func CompletesSoak(g *rollout.Gate, robots int, from, to uint32) bool {
	if g == nil {
		return false
	}
	passes := func(mark uint64) bool { return uint64(from) < mark && mark <= uint64(to) }
	return passes(uint64(g.SoakSeconds)) || passes((g.ExposureSeconds+uint64(robots)-1)/uint64(robots))
}

// GateOf is the gate of the open stage, nil if that has none.
func GateOf(p *rollout.Plan, stage order.Stage) *rollout.Gate {
	switch stage {
	case order.Canary:
		return &p.CanaryGate
	case order.Wave:
		return &p.WaveGate
	case order.Soak:
		return &p.SoakGate
	}
	return nil
}
