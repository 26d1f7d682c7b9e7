package reports

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A robot saves its soak time after each 1/soakSaveDivisor of the time that the next gate requires,
// and at least every maxSoakSaveSeconds. A power cut loses no more than that.
const (
	soakSaveDivisor    = 20
	maxSoakSaveSeconds = 60
)

// A savedSoak is the healthy time of a committed release in one rollout, over all boots. The robot
// keeps it so that the time counts although the power was cut, or no voter was in reach.
type savedSoak struct {
	Rollout uint64          `json:"rollout"`
	Release manifest.Digest `json:"release"`
	Seconds uint64          `json:"seconds"`
}

// A soakCounter holds the soak time of one component.
type soakCounter struct {
	saved  savedSoak
	before uint64 // the part of saved.Seconds that is from earlier boots
}

// countSoak adds the healthy time of earlier boots to report h, and saves the total when that is due.
func (rs *Service) countSoak(v *verified.View, h *member.Health) {
	r := rs.Plans.RolloutFor(h.Running)
	if r == nil || r.Component != h.Component || v.Order.Level < rollout.IntermittentLevel || h.Phase == member.Trial {
		return
	}
	path := rs.Cluster.Dir.Path("state", h.Component, "soak")
	c := rs.soaks[h.Component]
	if c == nil {
		saved, _, err := statedir.Load[savedSoak](path)
		if err != nil {
			rs.Log.Warn("cannot read the soak time of earlier boots; only the time that the voters have logged counts", "component", h.Component, "err", err)
			saved = savedSoak{}
		}
		c = &soakCounter{saved: saved, before: saved.Seconds}
		rs.soaks[h.Component] = c
	}
	if c.saved.Rollout != r.ID || c.saved.Release != h.Running {
		*c = soakCounter{saved: savedSoak{Rollout: r.ID, Release: h.Running}}
	}
	h.SetHealthyBefore(uint32(c.before))
	p, total := rs.Plans.Plan(v, r), c.before+uint64(h.Healthy)
	if total < c.saved.Seconds || p != nil && isSaveDue(p, c.saved.Seconds, total) { // a failed probe lowers the total
		c.saved.Seconds = total
		if err := statedir.Save(path, c.saved); err != nil {
			rs.Log.Warn("cannot save the soak time; a power cut may lose it", "component", h.Component, "err", err)
		}
	}
}

// isSaveDue reports whether the unsaved seconds matter for one of the plan's gates.
func isSaveDue(p *rollout.Plan, saved, total uint64) bool {
	for _, g := range []rollout.Gate{p.CanaryGate, p.WaveGate, p.SoakGate} {
		for _, needed := range []uint64{uint64(g.SoakSeconds), g.ExposureSeconds} {
			if saved < needed && total >= min(needed, saved+min(needed/soakSaveDivisor+1, maxSoakSaveSeconds)) {
				return true
			}
		}
	}
	return false
}
