package reports

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// hoursInUse are, by component, the seconds in which the robot was healthy and in use. Only the
// goroutine that reports has them.
type hoursInUse map[string]*secondsInUse

type secondsInUse struct {
	release manifest.Digest // that runs
	healthy uint32          // seconds of the last report, as the component made it
	inUse   uint32          // of these
}

// add counts what has passed since the component's last report.
func (u hoursInUse) add(h *member.Health, inUse bool) (seconds uint32) {
	s := u[h.Component]
	if s == nil || s.release != h.Running || h.Healthy < s.healthy { // it begins anew, as the component does
		s = &secondsInUse{release: h.Running}
		u[h.Component] = s
	}
	if inUse {
		s.inUse += h.Healthy - s.healthy
	}
	s.healthy = h.Healthy
	return s.inUse
}

// countInUse has a report say only the healthy seconds in which the robot was in use, if the plan of
// the rollout that brought what runs asks for that: on its charger a program proves little.
func (rs *Service) countInUse(v *verified.View, h *member.Health) {
	if h.Component == "" { // of the node alone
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

// isInUse reports whether the robot works now, as its program says: its update lock is closed; or, if
// the component has none, it does not charge. Without either word it always does.
func (rs *Service) isInUse(name string, now time.Time) bool {
	if r := rs.Programs.Named(name); r != nil {
		if g := r.Gate().State(); g.Mode != install.GateNone {
			return !g.Open
		}
	}
	return !rs.IsCharging(now)
}
