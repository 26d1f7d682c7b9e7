package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/model"
)

// Assess assesses a swarm from a node's status and its list of members. It uses only these two API
// documents, so that a command can assess the responses of an older agent.
func Assess(s *model.Status, nodes []model.NodeView) *model.Assessment {
	a := &assessor{&model.Assessment{Members: make([]model.MemberHealth, len(nodes))}, make([]assessedMember, len(nodes))}
	warned := warningsByRobot(s.Warnings)
	for i := range nodes {
		a.members[i] = assessMember(s, &nodes[i], warned[string(nodes[i].ID)])
		a.Members[i] = a.members[i].MemberHealth
	}
	all := slices.Clone(s.Warnings)
	if s.Joined {
		all = slices.Concat(all, a.offlineProblem(s), a.programProblems(s), heldProblems(s))
	}
	a.Problems = foldConsequences(all)
	a.Headline, a.Verdict = a.headline(s)
	return a.Assessment
}

// An assessor builds an Assessment.
type assessor struct {
	*model.Assessment
	members []assessedMember
}

// names returns the names of the members that satisfy the predicate.
func (a *assessor) names(such func(*assessedMember) bool) (out []string) {
	for i := range a.members {
		if m := &a.members[i]; such(m) {
			out = append(out, string(m.ID))
		}
	}
	return out
}

// offlineProblem reports the members that should be online, unless the node's warnings name them.
func (a *assessor) offlineProblem(s *model.Status) []model.Warning {
	names := a.names(func(m *assessedMember) bool {
		return m.missed && m.Presence == model.PresenceOffline && !slices.ContainsFunc(s.Warnings, func(w model.Warning) bool {
			return (w.Code == "silent" || w.Code == "relay_offline") && slices.Contains(w.Robots(), string(m.ID))
		})
	})
	if len(names) == 0 || s.Warns(cutOff...) {
		return nil
	}
	verb := " is offline"
	if len(names) > 1 {
		verb = " are offline"
	}
	return []model.Warning{{
		Code: offlineCode, Text: nameList(names) + verb, About: &model.Subject{Robots: names},
		Next: fmt.Sprintf("check the power and the network connection (starling doctor %s); for the last known state, run: starling node show %[1]s", names[0]),
	}}
}

// programProblems reports the failing programs that the node's warnings do not cover, such as those on
// trial. Robots with equal failures share one problem.
func (a *assessor) programProblems(s *model.Status) (out []model.Warning) {
	var failures []failure
	robots := map[failure][]string{}
	for i := range a.members {
		m := &a.members[i]
		for _, f := range m.failures {
			covered := slices.ContainsFunc(s.Warnings, func(w model.Warning) bool { // an older agent names no subject
				return slices.Contains(programCodes, w.Code) && (w.About == nil || w.About.Component == f.component && slices.Contains(w.About.Robots, string(m.ID)))
			})
			if covered {
				continue
			}
			if robots[f] == nil {
				failures = append(failures, f)
			}
			robots[f] = append(robots[f], string(m.ID))
		}
	}
	for _, f := range failures {
		out = append(out, model.Warning{
			Code: programCode(f.state), Text: human.WithCause(fmt.Sprintf("%s is %s on %s", f.component, f.state, nameList(robots[f])), f.cause),
			Next: "find the cause with: starling logs " + robots[f][0], About: &model.Subject{Robots: robots[f], Component: f.component},
		})
	}
	return out
}

// heldProblems reports the held rollouts, unless the node warns about them.
func heldProblems(s *model.Status) (out []model.Warning) {
	for _, r := range s.Open() {
		if r.StatusValue() == order.Held && !s.Warns("rollout_held") {
			out = append(out, model.Warning{Code: "rollout_held", Text: r.Text, Next: rolloutHint(&order.Rollout{ID: r.ID, Status: order.Held})})
		}
	}
	return out
}

// caveats lists the facts that need no action, but rule out the claim that the swarm is healthy.
func (a *assessor) caveats(s *model.Status) (out []string) {
	for _, p := range model.Absences {
		if names := a.names(func(m *assessedMember) bool { return m.missed && m.Presence == p }); len(names) > 0 {
			out = append(out, nameList(names)+" "+string(p))
		}
	}
	seen := map[string]bool{"": true}
	for i := range a.members {
		switch caveat := a.members[i].caveat; {
		case seen[caveat]:
		case caveat == noReport && s.Self.RoleValue() == member.Robot && !s.Self.Voter:
			out, seen[caveat] = append(out, "the health of other robots is shown on the operator's laptop"), true
		default:
			out, seen[caveat] = append(out, caveat+" "+nameList(a.names(func(m *assessedMember) bool { return m.caveat == caveat }))), true
		}
	}
	switch {
	case s.Quorum.TakesTurns:
	case !s.Quorum.OK && s.IntermittentPower:
		return append(out, "no quorum")
	case !s.Quorum.OK:
		return append(out, "no quorum yet")
	case s.Quorum.Leader == "":
		return append(out, "no leader yet")
	}
	return out
}

func (a *assessor) headline(s *model.Status) (string, model.Verdict) {
	all := len(a.names(func(m *assessedMember) bool { return m.Robot }))
	online := len(a.names(func(m *assessedMember) bool { return m.Robot && m.Presence == model.PresenceOnline }))
	swarm, robots := "Swarm "+s.Swarm, fmt.Sprintf("%d of %s online", online, human.Count(all, "robot"))
	if all == 0 {
		robots = "no robots have joined"
	}
	switch open, caveats := s.Open(), a.caveats(s); {
	case !s.Joined && s.Swarm == "":
		return "This node has not joined a swarm", model.VerdictCaveat
	case !s.Joined && s.Self.ID == "":
		return "This node has not joined swarm " + s.Swarm + " yet", model.VerdictCaveat
	case !s.Joined:
		return fmt.Sprintf("This node (%s in swarm %s) is not ready yet", s.Self.ID, s.Swarm), model.VerdictCaveat
	case s.Halted:
		return swarm + " is frozen: no updates are installed" + a.problemsOtherThan("halted"), model.VerdictCaveat
	case s.Starting && len(a.Problems) == 0 && len(a.names(func(m *assessedMember) bool { return m.Robot && m.Presence == model.PresenceNotSeen })) > 0:
		return fmt.Sprintf("%s: this node has just started, and has found %d of %s so far", swarm, online, human.Count(all, "robot")), model.VerdictCaveat
	case s.Order == nil:
		return swarm + " is not bootstrapped yet: " + robots + a.problemsOtherThan("no_voters"), model.VerdictCaveat
	case len(a.Problems) > 0:
		if open = slices.DeleteFunc(open, func(r *model.RolloutView) bool { return r.StatusValue() == order.Held }); len(open) > 0 {
			swarm += describeActivity(open) + " and"
		}
		return swarm + " needs attention: " + human.Count(len(a.Problems), "problem"), model.VerdictProblem
	case len(open) > 0:
		return swarm + describeActivity(open) + ": " + robots, model.VerdictUpdating
	case len(caveats) > 0:
		return swarm + ": " + robots + "; " + strings.Join(caveats, "; "), model.VerdictCaveat
	case online < all:
		return swarm + ": " + robots, model.VerdictResting
	}
	return swarm + " is healthy: " + robots, model.VerdictHealthy
}

// describeActivity returns the part of a headline that names the rollouts, such as " is updating to
// app 1.2". Rollbacks are named only if there is no update.
func describeActivity(open []*model.RolloutView) string {
	var updates, rollbacks []string
	for _, r := range open {
		name := r.Component + " " + r.Release.String()
		if r.Component == fleetconfig.Component {
			name = fleetconfig.DescribeVersion(r.Release.String())
		}
		if r.StatusValue() == order.RollingOff {
			rollbacks = append(rollbacks, name)
		} else {
			updates = append(updates, name)
		}
	}
	if len(updates) == 0 {
		return " is rolling back " + nameList(rollbacks)
	}
	return " is updating to " + nameList(updates)
}

// problemsOtherThan returns the suffix for a headline that already states the warning with this code.
func (a *assessor) problemsOtherThan(code string) string {
	others := slices.DeleteFunc(slices.Clone(a.Problems), func(p model.HealthProblem) bool { return p.Code == code })
	if len(others) == 0 {
		return ""
	}
	return "; " + human.Count(len(others), "other problem")
}

// An assessedMember adds the facts from which the headline and the problems are derived.
type assessedMember struct {
	model.MemberHealth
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
func assessMember(s *model.Status, w *model.NodeView, warning *model.Warning) assessedMember {
	m := assessedMember{MemberHealth: model.MemberHealth{ID: w.ID, Presence: w.Presence(), Robot: w.RoleValue() == member.Robot && !w.Revoked}}
	if w.Revoked {
		return m
	}
	if m.Presence == model.PresenceNotSeen && s.Starting {
		m.Health, m.State = model.HealthUnknown, string(m.Presence)
		return m
	}
	if m.Presence != model.PresenceOnline {
		if m.missed = !s.MayBeOffline(w.Role); m.Robot && !m.missed { // how its power was cut does not matter
			m.Presence = model.PresenceOffline
		}
		m.Health, m.State = model.HealthOffline, string(m.Presence)
		return m
	}
	reports := reportsToAssess(s, w)
	if m.Robot && len(reports) == 0 {
		m.Health, m.State, m.caveat = model.HealthUnknown, string(model.HealthUnknown), noReport
	}
	for i := range reports {
		r := &reports[i]
		if state := failingState(r); state != "" {
			m.failures = append(m.failures, failure{r.Component, state, r.ProgramCause})
		}
		if health, state, caveat := assessReport(s, r, w.TargetOf(r.Component)); moreUrgent(health, m.Health) {
			m.Health, m.State, m.caveat, m.Component = health, state, caveat, r.Component
		}
	}
	if warning != nil && moreUrgent(model.HealthWarning, m.Health) {
		m.Health, m.State, m.Component, m.Warning = model.HealthWarning, string(model.HealthWarning), "", warning.Text
	}
	return m
}

func moreUrgent(h, other model.Health) bool {
	return other == "" || slices.Index(model.Healths, h) < slices.Index(model.Healths, other)
}

// reportsToAssess returns a member's reports. The local status replaces this robot's own reports until
// it has sent one, and on an older agent, whose reports lack the state of the program.
func reportsToAssess(s *model.Status, w *model.NodeView) (out []model.ReportView) {
	if len(w.Reports) > 0 && w.Reports[0].Announced { // it shows nothing about health
		return nil
	}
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

// assessReport assesses one component of a robot that is online. target is nil if it is unknown.
func assessReport(s *model.Status, r *model.ReportView, target *model.Target) (health model.Health, state, caveat string) {
	active := lists.First(s.Components, func(c model.SwarmComponent) bool { return c.Name == r.Component }).Active
	blocked := func(q model.ReleaseName) bool { return q.Digest == r.Release.Digest }
	stillWanted := rolledBack(r) && r.Release.Counter >= active.Ref().Counter && !slices.ContainsFunc(s.Quarantine, blocked)
	switch phase, failing := r.PhaseValue(), failingState(r); {
	case failing != "":
		return model.HealthFailing, string(failing), "program failing on"
	case stillWanted && !returnedToActive(r, active.Ref().Digest):
		if r.Cause().Code == cause.ManualRollback {
			return model.HealthWarning, "rolled back", "manual rollback on"
		}
		return model.HealthWarning, "update failed", "update failed on"
	case r.Program == member.ProgramStopped:
		return model.HealthWarning, string(r.Program), "program stopped on"
	case phase == member.Trial:
		return model.HealthUpdating, string(model.HealthUpdating), "health check in progress on"
	case updating(r):
		return model.HealthUpdating, string(model.HealthUpdating), "update in progress on"
	case r.Program == member.ProgramStarting:
		return model.HealthUpdating, string(r.Program), "program starting on"
	case r.Program == member.ProgramNone && r.Component != fleetconfig.Component && active != nil:
		return model.HealthWarning, "no release", "no release of " + r.Component + " is installed on"
	case target != nil && target.Pending:
		return model.HealthWarning, "update pending", "update pending on"
	case r.Component == fleetconfig.Component, r.Program == member.ProgramRunning, r.Program == member.ProgramNone:
		if target != nil && assign.Rule(target.Rule) == assign.Pinned {
			return model.HealthHealthy, "pinned", ""
		}
		return model.HealthHealthy, string(model.HealthHealthy), ""
	}
	return model.HealthUnknown, string(model.HealthUnknown), "program state unknown on" // or a state of a newer build
}

// updating reports whether the robot is working on an update or a rollback, and not waiting for its turn.
func updating(r *model.ReportView) bool {
	switch r.PhaseValue() {
	case member.Fetching, member.Staging, member.Armed, member.Trial, member.Reverting:
		return true
	}
	return false
}
