// Package doctor turns the measurements of "starling doctor" into findings with remedies. It has no
// I/O: the findings are a function of the measurements.
package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// Measurements is the input of Diagnose.
type Measurements struct {
	// Checkup comes from the node if that has joined, and otherwise from daemon.Checkup.
	Checkup *node.Checkup
	// Status is the node's status. If it is nil, Stopped explains why.
	Status  *node.Status
	Stopped *api.Problem
	// Named means that the user has named the member of the only path.
	Named bool
	// Invite is the invite whose addresses were tried, or nil. Trial means that the user has supplied
	// it to test the network before joining, so a missing node is expected.
	Invite *join.Invite
	Trial  bool
	Now    time.Time
	// OS is the runtime.GOOS of the machine that has measured, or empty if it is unknown.
	OS string
}

// LocalNetworkHint names the permission that macOS 15 and later requires of a launch agent. Without it,
// connections to the local subnet fail with "no route to host".
const LocalNetworkHint = "on macOS, allow starling in System Settings > Privacy & Security > Local Network"

// Joined reports whether the measurements come from a node that takes part in its swarm.
func (m *Measurements) Joined() bool { return m.Status != nil && m.Status.Joined }

// A Severity rates a finding.
type Severity string

// The severities. An Error prevents or endangers updates, and a Warning needs attention.
const (
	Error   Severity = "error"
	Warning Severity = "warning"
	Note    Severity = "note"
	Skipped Severity = "skipped" // the check was not possible
	OK      Severity = "ok"
)

var severities = []Severity{Error, Warning, Note, Skipped, OK}

// A Check is the subject of a finding.
type Check string

// The checks.
const (
	Node   Check = "node"
	Ports  Check = "ports"
	Relays Check = "relays"
	Voters Check = "voters"
	MTU    Check = "mtu"
	Links  Check = "links"
	Clock  Check = "clock"
	Disk   Check = "disk"
	Engine Check = "engine"
)

var checks = []Check{Node, Ports, Relays, Voters, MTU, Links, Clock, Disk, Engine}

// A Finding is one result. Equal results for several members are one Finding.
type Finding struct {
	Check    Check    `json:"check"`
	Severity Severity `json:"severity"`
	Code     string   `json:"code"` // stable, for scripts
	Members  []string `json:"members"`
	Text     string   `json:"text"`
	Hint     string   `json:"hint,omitempty"`
}

// names stands for the members of a finding in its text and hint. It is a control character, which
// text from a member never contains.
const names = "\x00"

// withNames fills in the members of a finding.
func withNames(template string, members []string) string {
	return strings.ReplaceAll(template, names, human.JoinFirst(members, maxNames, ", "))
}

// maxNames is how many members a text lists.
const maxNames = 8

// A report collects the findings for one set of measurements.
type report struct {
	*Measurements
	self     node.CheckupMember
	findings []Finding
}

// Diagnose returns the findings, sorted by check and then by severity.
func Diagnose(m *Measurements) []Finding {
	r := &report{Measurements: m, self: m.Checkup.Self}
	r.self.ID = cmp.Or(r.self.ID, "this machine")
	r.checkNode()
	if m.Joined() {
		r.checkPorts()
		r.checkRelays()
		r.checkVoters()
		r.checkLinks()
		r.checkOffsets()
	} else {
		r.checkInvite()
	}
	r.checkMTU()
	r.checkMachines()
	for i := range r.findings {
		f := &r.findings[i]
		f.Text, f.Hint = withNames(f.Text, f.Members), withNames(f.Hint, f.Members)
	}
	slices.SortStableFunc(r.findings, func(a, b Finding) int {
		return cmp.Or(slices.Index(checks, a.Check)-slices.Index(checks, b.Check), slices.Index(severities, a.Severity)-slices.Index(severities, b.Severity))
	})
	return r.findings
}

// add records a finding about a member, or adds the member to an equal finding.
func (r *report) add(c Check, s Severity, code string, about node.CheckupMember, hint, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	i := slices.IndexFunc(r.findings, func(f Finding) bool { return f.Severity == s && f.Text == text && f.Hint == hint })
	if i < 0 {
		i, r.findings = len(r.findings), append(r.findings, Finding{Check: c, Severity: s, Code: code, Text: text, Hint: hint})
	}
	r.findings[i].Members = lists.AppendNew(r.findings[i].Members, string(about.ID))
}

// Count returns the number of findings with a severity.
func Count(all []Finding, s Severity) int {
	return lists.Count(all, func(f Finding) bool { return f.Severity == s })
}
