package reports

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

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
	if r == nil || v.Order.Level < rollout.ChoiceLevel {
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
