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
	"github.com/starling-swarm/starling/node/internal/model"
)

// An Assessment is the health of a swarm. Commands, the web page and Prometheus only display it.
type Assessment struct {
	Headline string // such as "Swarm orchard needs attention: 1 problem"
	Verdict  Verdict
	// Problems holds the node's warnings, and the problems that they do not cover yet: the node warns
	// about an offline robot only after a delay.
	Problems []HealthProblem
	Members  []MemberHealth // in the order of the list of members
}

// A Verdict classifies the headline of an Assessment.
type Verdict string

// The verdicts.
const (
	VerdictHealthy  Verdict = "healthy"
	VerdictUpdating Verdict = "updating"
	VerdictResting  Verdict = "resting" // robots with intermittent power are offline, and all others are healthy
	VerdictCaveat   Verdict = "caveat"  // no problem is known, but the swarm is not known to be healthy
	VerdictProblem  Verdict = "problem"
)

// Assess assesses a swarm from a node's status and its list of members. It uses only these two API
// documents, so that a command can assess the responses of an older agent.
func Assess(s *model.Status, nodes []model.NodeView) *Assessment {
	a := &Assessment{Members: make([]MemberHealth, len(nodes))}
	warned := warningsByRobot(s.Warnings)
	for i := range nodes {
		a.Members[i] = assessMember(s, &nodes[i], warned[string(nodes[i].ID)])
	}
	all := slices.Clone(s.Warnings)
	if s.Joined {
		all = slices.Concat(all, a.offlineProblem(s), a.programProblems(s), heldProblems(s))
	}
	a.Problems = foldConsequences(all)
	a.Headline, a.Verdict = a.headline(s)
	return a
}

// names returns the names of the members that satisfy the predicate.
func (a *Assessment) names(such func(*MemberHealth) bool) (out []string) {
	for i := range a.Members {
		if m := &a.Members[i]; such(m) {
			out = append(out, string(m.ID))
		}
	}
	return out
}

// Robots returns the names of the unrevoked robots with the given health.
func (a *Assessment) Robots(h Health) []string {
	return a.names(func(m *MemberHealth) bool { return m.robot && m.Health == h })
}

// DescribeHealth counts the robots by their health, as in "1 failing, 4 healthy".
func (a *Assessment) DescribeHealth() string {
	var parts []string
	for _, h := range Healths {
		if n := len(a.Robots(h)); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, h))
		}
	}
	return strings.Join(parts, ", ")
}

// absences lists the presences of members that are not online.
var absences = []model.Presence{model.Offline, model.NotSeen, model.NotResponding, model.ShutDown}

// DescribePresence counts the robots that are online and names the others, as in "2 of 3 online;
// offline: r3".
func (a *Assessment) DescribePresence() string {
	online, all := a.countRobots()
	text := fmt.Sprintf("%d of %d online", online, all)
	for _, p := range absences {
		if names := a.names(func(m *MemberHealth) bool { return m.robot && m.Presence == p }); len(names) > 0 {
			text += fmt.Sprintf("; %s: %s", p, nameList(names))
		}
	}
	return text
}

func (a *Assessment) countRobots() (online, all int) {
	all = len(a.names(func(m *MemberHealth) bool { return m.robot }))
	return all - len(a.Robots(HealthOffline)), all
}

// offlineProblem reports the members that should be online, unless the node's warnings name them.
func (a *Assessment) offlineProblem(s *model.Status) []model.Warning {
	names := a.names(func(m *MemberHealth) bool {
		return m.missed && m.Presence == model.Offline && !slices.ContainsFunc(s.Warnings, func(w model.Warning) bool {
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
func (a *Assessment) programProblems(s *model.Status) (out []model.Warning) {
	var failures []failure
	robots := map[failure][]string{}
	for i := range a.Members {
		m := &a.Members[i]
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
func (a *Assessment) caveats(s *model.Status) (out []string) {
	for _, p := range absences {
		if names := a.names(func(m *MemberHealth) bool { return m.missed && m.Presence == p }); len(names) > 0 {
			out = append(out, nameList(names)+" "+string(p))
		}
	}
	seen := map[string]bool{"": true}
	for i := range a.Members {
		switch caveat := a.Members[i].caveat; {
		case seen[caveat]:
		case caveat == noReport && s.Self.RoleValue() == member.Robot && !s.Self.Voter:
			out, seen[caveat] = append(out, "the health of other robots is shown on the operator's laptop"), true
		default:
			out, seen[caveat] = append(out, caveat+" "+nameList(a.names(func(m *MemberHealth) bool { return m.caveat == caveat }))), true
		}
	}
	switch {
	case !s.Quorum.OK && s.IntermittentPower:
		return append(out, "no quorum")
	case !s.Quorum.OK:
		return append(out, "no quorum yet")
	case s.Quorum.Leader == "":
		return append(out, "no leader yet")
	}
	return out
}

func (a *Assessment) headline(s *model.Status) (string, Verdict) {
	online, all := a.countRobots()
	swarm, robots := "Swarm "+s.Swarm, fmt.Sprintf("%d of %s online", online, human.Count(all, "robot"))
	if all == 0 {
		robots = "no robots have joined"
	}
	switch open, caveats := s.Open(), a.caveats(s); {
	case !s.Joined && s.Swarm == "":
		return "This node has not joined a swarm", VerdictCaveat
	case !s.Joined && s.Self.ID == "":
		return "This node has not joined swarm " + s.Swarm + " yet", VerdictCaveat
	case !s.Joined:
		return fmt.Sprintf("This node (%s in swarm %s) is not ready yet", s.Self.ID, s.Swarm), VerdictCaveat
	case s.Halted:
		return swarm + " is frozen: no updates are installed" + a.problemsOtherThan("halted"), VerdictCaveat
	case s.Order == nil:
		return swarm + " is not bootstrapped yet: " + robots + a.problemsOtherThan("no_voters"), VerdictCaveat
	case len(a.Problems) > 0:
		if open = slices.DeleteFunc(open, func(r *model.RolloutView) bool { return r.StatusValue() == order.Held }); len(open) > 0 {
			swarm += describeActivity(open) + " and"
		}
		return swarm + " needs attention: " + human.Count(len(a.Problems), "problem"), VerdictProblem
	case len(open) > 0:
		return swarm + describeActivity(open) + ": " + robots, VerdictUpdating
	case len(caveats) > 0:
		return swarm + ": " + robots + "; " + strings.Join(caveats, "; "), VerdictCaveat
	case online < all:
		return swarm + ": " + robots, VerdictResting
	}
	return swarm + " is healthy: " + robots, VerdictHealthy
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
func (a *Assessment) problemsOtherThan(code string) string {
	others := slices.DeleteFunc(slices.Clone(a.Problems), func(p HealthProblem) bool { return p.Code == code })
	if len(others) == 0 {
		return ""
	}
	return "; " + human.Count(len(others), "other problem")
}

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

// assessReport assesses one component of a robot that is online.
func assessReport(s *model.Status, r *model.ReportView) (health Health, state, caveat string) {
	active := lists.First(s.Components, func(c model.SwarmComponent) bool { return c.Name == r.Component }).Active
	blocked := func(q model.ReleaseName) bool { return q.Digest == r.Release.Digest }
	switch phase, failing := r.PhaseValue(), failingState(r); {
	case failing != "":
		return HealthFailing, string(failing), "program failing on"
	case rolledBack(r) && r.Release.Counter >= active.Ref().Counter && !slices.ContainsFunc(s.Quarantine, blocked): // the swarm still wants the release
		if r.Cause().Code == cause.ManualRollback {
			return HealthWarning, "rolled back", "manual rollback on"
		}
		return HealthWarning, "update failed", "update failed on"
	case r.Program == member.ProgramStopped:
		return HealthWarning, string(r.Program), "program stopped on"
	case phase == member.Trial:
		return HealthUpdating, string(HealthUpdating), "health check in progress on"
	case updating(r):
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

// updating reports whether the robot is working on an update or a rollback, and not waiting for its turn.
func updating(r *model.ReportView) bool {
	switch r.PhaseValue() {
	case member.Fetching, member.Staging, member.Armed, member.Trial, member.Reverting:
		return true
	}
	return false
}
