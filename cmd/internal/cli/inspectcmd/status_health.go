package inspectcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A swarmHealth is the assessment behind the first line of "starling status".
//
// The node's warnings are not enough for it. The node warns about an offline robot only after a
// delay, and never about a robot that was shut down or a program that was stopped manually.
type swarmHealth struct {
	status *node.Status
	// problems holds the node's warnings, followed by the problems that they do not cover.
	problems []node.Warning
	// caveats need no action, but rule out the claim that the swarm is healthy.
	caveats []string

	online int      // the number of robots that are online
	absent []string // the other robots, such as "offline: r4, r5"
	// relayed names the robots and base stations that are online through relays, and metered those
	// on a metered link.
	relayed, metered []string
	// stopped describes each program on another robot that a person has stopped.
	stopped []string
}

// assess combines a status with the node's list of members.
func assess(s *node.Status, members []node.NodeView) *swarmHealth {
	h := &swarmHealth{status: s, problems: slices.Clone(s.Warnings)}
	if !s.Joined {
		return h
	}
	members = slices.DeleteFunc(slices.Clone(members), func(m node.NodeView) bool { return m.Revoked || m.RoleValue() == member.Operator })
	h.checkPresence(members)
	h.checkPrograms(members)
	h.checkInstalled(members)
	for _, r := range s.Open() {
		if r.StatusValue() == order.Held && !h.warns("rollout_held") {
			h.addProblem(r.Text, fmt.Sprintf("to continue: starling rollout resume %d; to roll back: starling rollout rollback %[1]d", r.ID))
		}
	}
	if !s.Quorum.OK && s.IntermittentPower {
		h.caveats = append(h.caveats, "no quorum")
	} else if !s.Quorum.OK {
		h.caveats = append(h.caveats, "no quorum yet")
	} else if s.Quorum.Leader == "" {
		h.caveats = append(h.caveats, "no leader yet")
	}
	return h
}

// warns reports whether the node has a warning with one of the codes.
func (h *swarmHealth) warns(codes ...string) bool {
	return slices.ContainsFunc(h.status.Warnings, func(w node.Warning) bool { return slices.Contains(codes, w.Code) })
}

// warnsAbout reports whether a warning with one of the codes has all the names as its subjects. A
// warning has the form "SUMMARY: CAUSE; also affected: MEMBERS". Names in the cause are ignored.
func (h *swarmHealth) warnsAbout(names []string, codes ...string) bool {
	return slices.ContainsFunc(h.status.Warnings, func(w node.Warning) bool {
		text, others, _ := strings.Cut(w.Text, "; also affected: ")
		summary, _, _ := strings.Cut(text, ": ")
		words := strings.Fields(strings.ReplaceAll(summary+" "+others, ",", " "))
		return slices.Contains(codes, w.Code) && !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(words, name) })
	})
}

func (h *swarmHealth) addProblem(text, hint string) {
	h.problems = append(h.problems, node.Warning{Text: text, Next: hint})
}

// A presence is a member's connectivity, in the words of the output.
type presence string

const (
	online        presence = "online"
	offline       presence = "offline"
	notSeen       presence = "not seen yet"
	notResponding presence = "not responding"
	shutDown      presence = "shut down"
)

func presenceOf(m *node.NodeView) presence {
	switch {
	case m.Self:
		return online
	case m.Goodbye || m.Leaving || m.StateValue() == gossip.Left:
		return shutDown
	case m.StateValue() == gossip.Alive:
		return online
	case m.StateValue() == gossip.Suspect:
		return notResponding
	case m.StateValue() == gossip.Dead:
		return offline
	}
	return notSeen
}

// checkPresence counts the robots, and records the robots and base stations that are not online.
func (h *swarmHealth) checkPresence(members []node.NodeView) {
	all, robots := map[presence][]string{}, map[presence][]string{}
	for i := range members {
		m := &members[i]
		p := presenceOf(m)
		if p == online && m.Relayed {
			h.relayed = append(h.relayed, string(m.ID))
		}
		if p == online && m.Metered {
			h.metered = append(h.metered, string(m.ID))
		}
		if p != online && h.status.MayBeOffline(m.Role) { // how and when it went offline does not matter
			p = offline
		} else {
			all[p] = append(all[p], string(m.ID))
		}
		if m.RoleValue() == member.Robot {
			robots[p] = append(robots[p], string(m.ID))
		}
	}
	h.online = len(robots[online])
	for _, p := range []presence{offline, notSeen, notResponding, shutDown} {
		if len(robots[p]) > 0 {
			h.absent = append(h.absent, string(p)+": "+nameList(robots[p]))
		}
		if len(all[p]) > 0 {
			h.caveats = append(h.caveats, nameList(all[p])+" "+string(p))
		}
	}
	names := slices.DeleteFunc(all[offline], func(name string) bool { return h.warnsAbout([]string{name}, "silent") })
	// These warnings mean that this node is cut off, so the other members may well be online.
	if len(names) > 0 && !h.warns("alone", "no_network", "no_relay", "revoked", "turned_away") {
		verb := " is offline"
		if len(names) > 1 {
			verb = " are offline"
		}
		h.addProblem(nameList(names)+verb, "check the power and the network connection (starling doctor "+names[0]+"); for the last known state, run: starling node show "+names[0])
	}
}

// A programFailure describes a failing program. Robots with equal failures share one problem.
type programFailure struct {
	component string
	state     member.ProgramState
	cause     string // empty if unknown
}

func (f programFailure) describe(robots []string) string {
	text := fmt.Sprintf("%s is %s on %s", f.component, f.state, nameList(robots))
	if f.cause != "" {
		text += ": " + f.cause
	}
	return text
}

// checkPrograms records the programs that are not known to run, on this robot and on the robots that
// are online.
func (h *swarmHealth) checkPrograms(members []node.NodeView) {
	s := h.status
	byState := map[member.ProgramState][]string{}
	var failures []programFailure // in the order of their first occurrence
	failing := map[programFailure][]string{}
	add := func(robot member.ID, f programFailure) {
		name := string(robot)
		if !slices.Contains(byState[f.state], name) {
			byState[f.state] = append(byState[f.state], name)
		}
		if f.state.Failing() && !h.warnsAbout([]string{name, f.component}, "program_down", "keeps_ending", "ill", "both_fail") {
			if failing[f] == nil {
				failures = append(failures, f)
			}
			failing[f] = append(failing[f], name)
		}
	}
	for i := range s.Here {
		c := &s.Here[i]
		state := c.Program
		if c.Stopped != "" && !state.Failing() {
			state = member.ProgramStopped
		}
		add(s.Self.ID, programFailure{c.Name, state, c.ProgramCause})
	}
	var unreported, updating []string
	for i := range members {
		m := &members[i]
		if m.Self || m.RoleValue() != member.Robot || presenceOf(m) != online {
			continue
		}
		if len(m.Reports) == 0 {
			unreported = append(unreported, string(m.ID))
		}
		for j := range m.Reports {
			r := &m.Reports[j]
			add(m.ID, programFailure{r.Component, r.Program, r.ProgramCause})
			if r.Program == member.ProgramStopped {
				h.stopped = append(h.stopped, fmt.Sprintf("%s: %s %s", r.Component, m.ID, cmp.Or(r.DescribeProblem(), r.Describe())))
			}
		}
		if slices.ContainsFunc(m.Reports, func(r node.ReportView) bool { return r.PhaseValue() == member.Trial }) {
			updating = append(updating, string(m.ID))
		}
	}
	for _, f := range failures {
		h.addProblem(f.describe(failing[f]), "find the cause with: starling logs "+failing[f][0])
	}
	caveat := func(text string, names []string) {
		if len(names) > 0 {
			h.caveats = append(h.caveats, text+nameList(names))
		}
	}
	caveat("health check in progress on ", updating)
	caveat("program stopped on ", byState[member.ProgramStopped])
	caveat("program starting on ", byState[member.ProgramStarting])
	caveat("program state unknown on ", append(byState[member.ProgramUnknown], byState[""]...)) // older agents send no state
	if len(unreported) > 0 && s.Self.RoleValue() == member.Robot && !s.Self.Voter {
		h.caveats = append(h.caveats, "the health of other robots is shown on the operator's laptop")
	} else {
		caveat("no health report from ", unreported)
	}
}

// checkInstalled records the online robots that have no release of a component, although the swarm has
// an active release of it.
func (h *swarmHealth) checkInstalled(members []node.NodeView) {
	s := h.status
	for _, comp := range s.Components {
		var names []string
		if slices.ContainsFunc(s.Here, func(c node.ComponentView) bool { return c.Name == comp.Name && c.Program == member.ProgramNone }) {
			names = append(names, string(s.Self.ID))
		}
		missing := func(r node.ReportView) bool { return r.Component == comp.Name && r.Program == member.ProgramNone }
		for i := range members {
			if m := &members[i]; !m.Self && presenceOf(m) == online && slices.ContainsFunc(m.Reports, missing) {
				names = append(names, string(m.ID))
			}
		}
		if comp.Active != nil && len(names) > 0 && comp.Name != fleetconfig.Component {
			h.caveats = append(h.caveats, "no release of "+comp.Name+" is installed on "+nameList(names))
		}
	}
}

// headline returns the first line of the output, and its color or "".
func (h *swarmHealth) headline() (text, color string) {
	s := h.status
	swarm, robots := "Swarm "+s.Swarm, fmt.Sprintf("%d of %s online", h.online, cli.Plural(s.Members.Robots, "robot"))
	if s.Members.Robots == 0 {
		robots = "no robots have joined"
	}
	open := s.Open()
	switch {
	case !s.Joined && s.Swarm == "":
		return "This node has not joined a swarm", cli.Yellow
	case !s.Joined && s.Self.ID == "":
		return "This node has not joined swarm " + s.Swarm + " yet", cli.Yellow
	case !s.Joined:
		return fmt.Sprintf("This node (%s in swarm %s) is not ready yet", s.Self.ID, s.Swarm), cli.Yellow
	case s.Halted:
		return swarm + " is frozen: no updates are installed" + h.problemsOtherThan("halted"), cli.Yellow
	case s.Order == nil:
		return swarm + " is not bootstrapped yet: " + robots + h.problemsOtherThan("no_voters"), cli.Yellow
	case len(h.problems) > 0:
		if open = slices.DeleteFunc(open, func(r *node.RolloutView) bool { return r.StatusValue() == order.Held }); len(open) > 0 {
			swarm += describeActivity(open) + " and"
		}
		return swarm + " needs attention: " + cli.Plural(len(h.problems), "problem"), cli.Red
	case len(open) > 0:
		return swarm + describeActivity(open) + ": " + robots, ""
	case len(h.caveats) == 0 && h.online != s.Members.Robots && s.IntermittentPower:
		return swarm + ": " + robots, ""
	case len(h.caveats) > 0 || h.online != s.Members.Robots:
		return swarm + ": " + strings.Join(append([]string{robots}, h.caveats...), "; "), cli.Yellow
	}
	return swarm + " is healthy: " + robots, cli.Green
}

// describeActivity returns the part of a headline that names the rollouts, such as " is updating to
// app 1.2". Rollbacks are named only if there is no update.
func describeActivity(open []*node.RolloutView) string {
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
func (h *swarmHealth) problemsOtherThan(code string) string {
	n := len(h.problems)
	if h.warns(code) {
		n--
	}
	if n == 0 {
		return ""
	}
	return "; " + cli.Plural(n, "other problem")
}

func nameList(names []string) string { return human.JoinFirst(names, maxNamed, ", ") }
