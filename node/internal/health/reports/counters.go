package reports

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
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
	if r == nil || r.Component != h.Component || v.Order.Level < feature.SoakAcrossBoots || h.Phase == member.Trial {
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

// hoursInUse counts, by component, the seconds in which the robot was both healthy and in use. Only
// the goroutine of Send accesses it.
type hoursInUse map[string]*secondsInUse

type secondsInUse struct {
	release manifest.Digest // the running release
	healthy uint32          // the component's healthy seconds in the last report
	inUse   uint32          // the part of healthy in which the robot was in use
}

// add returns the total healthy seconds during which the robot was in use, for the component of
// report h. If inUse is set, it first adds the healthy time since the component's previous report.
func (u hoursInUse) add(h *member.Health, inUse bool) (seconds uint32) {
	s := u[h.Component]
	if s == nil || s.release != h.Running || h.Healthy < s.healthy { // reset together with the component's counter
		s = &secondsInUse{release: h.Running}
		u[h.Component] = s
	}
	if inUse {
		s.inUse += h.Healthy - s.healthy
	}
	s.healthy = h.Healthy
	return s.inUse
}

// countInUse adjusts the healthy time in a report. If the rollout plan of the running release
// requires it, only the seconds in which the robot was in use are counted. A program that is
// healthy while the robot is on its charger is weak evidence that the release works.
func (rs *Service) countInUse(v *verified.View, h *member.Health) {
	if h.Component == "" { // a report about the node itself
		return
	}
	seconds := rs.inUse.add(h, rs.isInUse(h.Component, time.Now()))
	r := rs.Plans.RolloutFor(h.Running)
	if r == nil || v.Order.Level < feature.RobotSelection {
		return
	}
	if p := rs.Plans.Plan(v, r); p != nil && p.Choice.InUse {
		h.Healthy = seconds
	}
}

// isInUse reports whether the robot is working. If the component has an update lock, the robot is
// in use while that lock is closed. Otherwise the robot is in use while it is not charging. A robot
// that reports neither a lock nor a charging state is always in use.
func (rs *Service) isInUse(name string, now time.Time) bool {
	if r := rs.Programs.Named(name); r != nil {
		if g := r.Lock(); g.Mode != install.GateNone {
			return !g.Open
		}
	}
	return !rs.IsCharging(now)
}
