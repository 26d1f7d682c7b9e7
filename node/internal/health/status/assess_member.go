package status

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

// A Health is the class by which robots are counted.
type Health string

// The classes of health.
const (
	HealthFailing  Health = "failing" // a program is down, crash-looping or unhealthy
	HealthOffline  Health = "offline" // any presence other than online
	HealthWarning  Health = "warning"
	HealthUnknown  Health = "unknown"
	HealthUpdating Health = "updating"
	HealthHealthy  Health = "healthy"
)

// Healths lists the classes of health, the most urgent first.
var Healths = []Health{HealthFailing, HealthOffline, HealthWarning, HealthUnknown, HealthUpdating, HealthHealthy}

// A MemberHealth is the assessment of one member.
type MemberHealth struct {
	ID       member.ID
	Presence model.Presence
	// Health is empty for a revoked member, and for a laptop or base station without programs or
	// warnings. State refines it, as in "crash-looping" or "shut down".
	Health Health
	State  string
	// Component or Warning is the reason for State: the report on that component, or the warning with
	// that text.
	Component, Warning string

	robot    bool      // it is an unrevoked robot
	missed   bool      // it is not online although it should be
	caveat   string    // precedes its name in the headline
	failures []failure // all its failing programs
}

// A failure describes a failing program.
type failure struct {
	component string
	state     member.ProgramState
	cause     string // empty if unknown
}

const noReport = "no health report from"

// warningsByRobot returns, for each member, the first warning about its present state.
func warningsByRobot(all []model.Warning) map[string]*model.Warning {
	out := map[string]*model.Warning{}
	for i := range all {
		if w := &all[i]; w.Code != "rollout_rolled_back" && w.Code != "secrets_exposed" { // these name robots for their past
			for _, name := range w.Robots() {
				out[name] = cmp.Or(out[name], w)
			}
		}
	}
	return out
}

// assessMember assesses the member w. warning is a warning about it, or nil.
func assessMember(s *model.Status, w *model.NodeView, warning *model.Warning) MemberHealth {
	m := MemberHealth{ID: w.ID, Presence: w.Presence(), robot: w.RoleValue() == member.Robot && !w.Revoked}
	if w.Revoked {
		return m
	}
	if m.Presence != model.Online {
		if m.missed = !s.MayBeOffline(w.Role); m.robot && !m.missed { // how its power was cut does not matter
			m.Presence = model.Offline
		}
		m.Health, m.State = HealthOffline, string(m.Presence)
		return m
	}
	reports := reportsToAssess(s, w)
	if m.robot && len(reports) == 0 {
		m.Health, m.State, m.caveat = HealthUnknown, string(HealthUnknown), noReport
	}
	for i := range reports {
		r := &reports[i]
		if state := failingState(r); state != "" {
			m.failures = append(m.failures, failure{r.Component, state, r.ProgramCause})
		}
		if health, state, caveat := assessReport(s, r); health.moreUrgentThan(m.Health) {
			m.Health, m.State, m.caveat, m.Component = health, state, caveat, r.Component
		}
	}
	if warning != nil && HealthWarning.moreUrgentThan(m.Health) {
		m.Health, m.State, m.Component, m.Warning = HealthWarning, string(HealthWarning), "", warning.Text
	}
	return m
}

func (h Health) moreUrgentThan(other Health) bool {
	return other == "" || slices.Index(Healths, h) < slices.Index(Healths, other)
}

// reportsToAssess returns a member's reports. The local status replaces this robot's own reports until
// it has sent one, and on an older agent, whose reports lack the state of the program.
func reportsToAssess(s *model.Status, w *model.NodeView) (out []model.ReportView) {
	if !w.Self || len(s.Here) == 0 || len(w.Reports) > 0 && w.Reports[0].Program != "" {
		return w.Reports
	}
	for i := range s.Here {
		c := &s.Here[i]
		r := model.ReportView{Component: c.Name, Phase: c.Phase, Running: c.Running, Program: c.Program, ProgramCause: c.ProgramCause}
		if c.Stopped != "" && !c.Program.Failing() {
			r.Program = member.ProgramStopped
		}
		out = append(out, r)
	}
	return out
}

// failingState returns the state of a report's program if that program is failing, and otherwise "".
func failingState(r *model.ReportView) member.ProgramState {
	switch {
	case r.Component == fleetconfig.Component: // the program that fails has its own report
		return ""
	case r.Program.Failing():
		return r.Program
	case unhealthy(r) && !switching(r) && r.Program != member.ProgramStopped:
		return member.ProgramUnhealthy
	}
	return ""
}

// assessReport assesses one component of a robot that is online.
func assessReport(s *model.Status, r *model.ReportView) (health Health, state, caveat string) {
	var active *model.ReleaseName
	if i := slices.IndexFunc(s.Components, func(c model.SwarmComponent) bool { return c.Name == r.Component }); i >= 0 {
		active = s.Components[i].Active
	}
	blocked := func(q model.ReleaseName) bool { return q.Digest == r.Release.Digest }
	switch phase, failing := r.PhaseValue(), failingState(r); {
	case failing != "":
		return HealthFailing, string(failing), "program failing on"
	case rolledBack(r) && r.Release.Counter >= active.Ref().Counter && !slices.ContainsFunc(s.Quarantine, blocked): // the swarm still wants the release
		return HealthWarning, "update failed", "update failed on"
	case r.Program == member.ProgramStopped:
		return HealthWarning, string(r.Program), "program stopped on"
	case phase == member.Trial:
		return HealthUpdating, string(HealthUpdating), "health check in progress on"
	case r.Updating():
		return HealthUpdating, string(HealthUpdating), "update in progress on"
	case r.Program == member.ProgramStarting:
		return HealthUpdating, string(r.Program), "program starting on"
	case r.Component == fleetconfig.Component, r.Program == member.ProgramRunning, r.Program == member.ProgramNone && active == nil:
		return HealthHealthy, string(HealthHealthy), ""
	case r.Program == member.ProgramNone:
		return HealthWarning, "no release", "no release of " + r.Component + " is installed on"
	}
	return HealthUnknown, string(HealthUnknown), "program state unknown on" // or a state of a newer build
}
