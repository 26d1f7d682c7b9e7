package plans

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// InOpenBatch reports whether the open batch allows this robot to switch to a release.
func InOpenBatch(v *verified.View, release manifest.Ref) bool {
	r := v.Order.Rollout
	return r != nil && r.Release.Digest == release.Digest && r.Open.Has(int(v.Self))
}

// CompletesSoak reports whether an increase of a robot's healthy time reaches a threshold of the
// stage gate g. The last two parameters are the old and the new healthy time, in seconds. One
// threshold is the gate's soak time. The other is the gate's required total healthy time divided by
// the number of robots. If g is nil, CompletesSoak returns false.
func CompletesSoak(g *rollout.Gate, robots int, from, to uint32) bool {
	if g == nil {
		return false
	}
	passes := func(mark uint64) bool { return uint64(from) < mark && mark <= uint64(to) }
	return passes(uint64(g.SoakSeconds)) || passes((g.ExposureSeconds+uint64(robots)-1)/uint64(robots))
}

// GateOf returns the gate of a stage, or nil if the stage has none.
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
