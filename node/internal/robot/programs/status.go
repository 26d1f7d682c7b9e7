package programs

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// ClosedGate returns the reason for a closed update lock of any component. It returns "" if the
// locks of all components are open.
func (ps *Set) ClosedGate() string {
	for _, r := range ps.Components {
		if g := r.Lock(); !g.Open {
			return r.Name() + ": " + g.Reason
		}
	}
	return ""
}

// MustRollBack reports whether a component of this robot must leave its release. It may do so
// despite a freeze.
func (ps *Set) MustRollBack(v *verified.View, component string) bool {
	r, err := ps.Find(component)
	return err == nil && r.MustRollBack(v)
}

// FailedWith reports whether the given release failed on this robot and was rolled back, and the
// component has not tried another release since.
func (ps *Set) FailedWith(component string, release manifest.Digest) bool {
	for _, r := range ps.All() {
		if s := r.Status(); r.Name() == component {
			return s.Phase == member.Reverted && s.Result == member.Failed && s.Release.Digest == release
		}
	}
	return false
}

// Views returns the status of this robot's visible components.
func (ps *Set) Views() []model.ComponentView {
	out := []model.ComponentView{}
	for _, r := range ps.Visible() {
		s, exit := r.DetailedStatus(), r.LastExit()
		out = append(out, model.ComponentView{
			Name: r.Name(), Phase: s.Phase.String(), Release: model.ReleaseByRef(r.Name(), s.Release), Running: model.ReleaseByRef(r.Name(), s.Running),
			Committed: model.ReleaseByRef(r.Name(), s.Committed), Slot: s.Slot.String(), Progress: s.Progress, Result: s.Result.String(),
			Reason: legacy.ReportText(s.Cause), ReasonCause: model.OptionalCause(s.Cause), Stopped: legacy.ReportText(s.StopCause), StopCause: model.OptionalCause(s.StopCause),
			HealthySeconds: s.Healthy, Crashes: s.Crashes, Failures: s.Failures, Attempts: s.Attempts, Rollout: s.Rollout,
			Program: s.Program, ProgramCause: s.ProgramCause,
			LastExit: exit.Words(), Log: cmp.Or(exit.Log, r.Output()), Gate: viewGate(r.Lock()),
		})
		if c := &out[len(out)-1]; r == ps.Config.Load() { // these fields mirror the programs, which have their own views
			c.Program, c.ProgramCause, c.Stopped, c.StopCause, c.LastExit, c.Log, c.Crashes, c.Failures = member.ProgramNone, "", "", nil, "", "", 0, 0
		}
	}
	return out
}

func viewGate(g install.GateState) model.GateView {
	out := model.GateView{Mode: string(g.Mode), Open: g.Open, Reason: g.Reason, Leases: []model.LeaseView{}}
	for _, l := range g.Leases {
		out.Leases = append(out.Leases, model.LeaseView{Owner: l.Owner, Reason: l.Reason, LeftSeconds: l.Left.Seconds()})
	}
	return out
}

// UnmetNeed describes the dependencies of a release that the committed releases on this robot do
// not satisfy. The code is cause.MissingComponent or cause.AwaitsComponent, or empty if all
// dependencies are satisfied.
func (ps *Set) UnmetNeed(v *verified.View, rel *manifest.Release) cause.Cause {
	var waits []string
	for _, need := range rel.Needs {
		r := ps.Named(need.Component)
		if r == nil {
			return cause.Cause{Code: cause.MissingComponent, Detail: fmt.Sprintf("%s, and %s %s needs %s", need.Component, rel.Component, rel.Version, describeNeed(v, need))}
		}
		if has := r.Status().Committed; has.Counter < need.Counter {
			waits = append(waits, fmt.Sprintf("%s, runs %s", describeNeed(v, need), model.ReleaseByRef(need.Component, has)))
		}
	}
	if len(waits) == 0 {
		return cause.Cause{}
	}
	return cause.Cause{Code: cause.AwaitsComponent, Detail: strings.Join(waits, "; ")}
}

// describeNeed formats a dependency as "models 2.1", using the version from the trust metadata.
func describeNeed(v *verified.View, need manifest.Need) string {
	if v.Trust != nil {
		for _, l := range v.Trust.Releases() {
			if l.Component == need.Component && l.Ref.Counter == need.Counter {
				return need.Component + " " + l.Ref.Version
			}
		}
	}
	return fmt.Sprintf("%s (release counter %d)", need.Component, need.Counter)
}
