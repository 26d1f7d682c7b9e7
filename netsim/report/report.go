package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/netsim/internal/format"
)

// ReportSchema identifies the JSON format of a Report. The version increases when a key changes its
// meaning or is removed.
const ReportSchema = "starling.netsim/v1"

// A Report is the result of one run. Unless noted otherwise, times are seconds of virtual time
// since the start of the run.
type Report struct {
	Schema   string `json:"schema"`
	Scenario string `json:"scenario"`
	Seed     uint64 `json:"seed"`
	// Died is the error if the simulation process or a node in it crashed. The fields below are
	// then unknown. It is empty in a report that netsim.Run returns.
	Died string `json:"died,omitempty"`
	// Replay is the command that repeats this run, if the caller has set it.
	Replay string `json:"replay,omitempty"`
	// Exact is true if the same scenario and seed reproduce this run. Otherwise Loose lists the
	// sources of nondeterminism.
	Exact bool     `json:"exact"`
	Loose []string `json:"loose,omitempty"`
	// Digest is a hash of every packet, stream segment and note.
	Digest  string  `json:"digest"`
	Virtual float64 `json:"virtual_seconds"`
	Wall    float64 `json:"wall_seconds"`          // real time, including process startup
	CPU     float64 `json:"cpu_seconds,omitempty"` // user and system time of the process
	Memory  int64   `json:"peak_rss_bytes,omitempty"`
	Nodes   int     `json:"nodes"`
	Robots  int     `json:"robots"`
	// Answers summarizes in sentences when each rollout completed, which robots are missing, and
	// how long the operator was needed.
	Answers []string  `json:"answers"`
	Seeding []Seeding `json:"seeding"`
	// Tried holds the results of alternative scenarios, if the caller has run any. See
	// Alternatives.
	Tried []Tried `json:"tried,omitempty"`
	// Verdicts has one entry per invariant. Violations lists the violated invariants, and Unmet the
	// failed expectations. Both are empty if the run passed.
	Verdicts   []Verdict `json:"verdicts"`
	Violations []Breach  `json:"violations"`
	Unmet      []string  `json:"unmet"`
	// Completed is when the last robot committed each release, by release name. It omits releases
	// that did not reach all their robots. Completion has the details.
	Completed  map[string]float64 `json:"completed_at"`
	Completion []Completion       `json:"completion"`
	// Bytes is the total sent by all machines, including headers, by traffic class.
	Bytes map[string]uint64 `json:"bytes"`
	// Uplinks has one entry for each site. AirtimeUse is nil if no machine used a shared radio.
	Uplinks    []Uplink    `json:"uplinks,omitempty"`
	AirtimeUse *AirtimeUse `json:"airtime_use,omitempty"`
	Freezes    []Freeze    `json:"freezes,omitempty"`
	// Warnings is empty unless the scenario records warnings.
	Warnings []Warning `json:"warnings,omitempty"`
	// Rest is the traffic in the last minutes of a long run, by role.
	Rest         []Stretch `json:"rest,omitempty"`
	OutOfService int       `json:"max_out_of_service"`
	// SeedSent is the number of image copies that the operators uploaded, by release name.
	SeedSent map[string]float64 `json:"seed_sent"`
	Rollouts []RolloutResult    `json:"rollouts"`
	Behind   []Left             `json:"left_behind"` // robots that run another release at the end
	Hints    []string           `json:"hints"`       // suggested changes
	// Untold describes the story steps that were not completed, and Idle the faults and settings
	// that had no effect. The run proves nothing about these.
	Untold []string `json:"untold"`
	Idle   []string `json:"idle"`
	// Reached lists what the run has exercised, by kind: each "invariant" whose precondition arose, each
	// "step" that succeeded, each "fault" that hit a machine, and each "guard" of the nodes that acted.
	Reached map[string][]string `json:"reached,omitempty"`

	Leaders  []Leadership `json:"leaders"`
	Voters   []Electorate `json:"voters"`
	Cells    []Cell       `json:"airtime"`
	Machines []Machine    `json:"machines"`
	Faults   []Trouble    `json:"faults"`
	Outages  []Outage     `json:"outages"`
	Curve    []CurvePoint `json:"curve"` // one point whenever the count of a release changes
	Switches []Switch     `json:"switches"`
	Samples  []Sample     `json:"samples"`
}

// A Breach is a violation of an invariant.
type Breach struct {
	Invariant string   `json:"invariant"`
	At        float64  `json:"at"`
	Detail    string   `json:"detail"`
	Trace     []Moment `json:"trace,omitempty"` // the preceding events, oldest first
}

// A Moment is a Note with its time in seconds.
type Moment struct {
	At      float64 `json:"at"`
	Machine string  `json:"machine"`
	Kind    string  `json:"kind"`
	Text    string  `json:"text"`
}

// A Leadership names the leader from a given time on. The name is empty while there is no leader or
// more than one.
type Leadership struct {
	From   float64 `json:"from"`
	Leader string  `json:"leader"`
}

// An Electorate lists the voters from a given time on.
type Electorate struct {
	From   float64  `json:"from"`
	Voters []string `json:"voters"`
}

// A Cell is the airtime used in one radio cell.
type Cell struct {
	Radio string  `json:"radio"`
	X     int     `json:"x"`
	Y     int     `json:"y"`
	Busy  float64 `json:"busy"`      // utilization over the whole run
	Peak  float64 `json:"busiest"`   // highest utilization in any 5 s
	Full  float64 `json:"saturated"` // seconds spent saturated
}

// A Machine is a simulated computer with its traffic counters.
type Machine struct {
	Name     string            `json:"name"`
	Model    string            `json:"model,omitempty"` // empty unless it is a robot
	Sent     map[string]uint64 `json:"sent"`            // bytes by traffic class
	Received map[string]uint64 `json:"received"`        // like Sent
	Metered  bool              `json:"metered,omitempty"`
	// PerMonth is the bytes that the machine would send and receive in 30 days, at its rate in the
	// period of Report.Rest. It is zero if the run has no such period.
	PerMonth uint64 `json:"bytes_per_month,omitempty"`
}

// A Trouble is an injected fault with its start and end. To is the end of the run if the fault
// never ended.
type Trouble struct {
	From float64 `json:"from"`
	To   float64 `json:"to"`
	Text string  `json:"text"`
}

// OK reports whether the run finished without a violation or an unmet expectation.
func (r *Report) OK() bool { return r.Died == "" && len(r.Violations) == 0 && len(r.Unmet) == 0 }

// Kind classifies a failure without the details that vary between runs. It names the first violated
// invariant or the first unmet expectation, and is empty if the run passed.
func (r *Report) Kind() string {
	switch {
	case r.Died != "":
		return r.Died
	case len(r.Violations) > 0:
		return "violates " + r.Violations[0].Invariant
	case len(r.Unmet) > 0:
		word, _, _ := strings.Cut(r.Unmet[0], ":")
		return "does not meet " + word
	}
	return ""
}

// End is like Kind, but for an unmet expectation it adds the final status of each rollout and the
// number of unfinished story steps. Two runs failed in the same way only if End returns the same
// text for both. The text is empty if the run passed.
func (r *Report) End() string {
	if r.Died != "" || len(r.Violations) > 0 || len(r.Unmet) == 0 {
		return r.Kind()
	}
	end := r.Kind()
	for _, x := range r.Rollouts {
		end += fmt.Sprintf("; %s is %s", x.Release, terms.Status(x.Status))
	}
	if n := len(r.Untold); n > 0 {
		end += fmt.Sprintf("; story steps not completed: %d", n)
	}
	return end
}

// Why describes the first failure in one sentence. It is empty if the run passed.
func (r *Report) Why() string {
	switch {
	case r.Died != "":
		return "the simulation crashed: " + r.Died
	case len(r.Violations) > 0:
		v := r.Violations[0]
		return v.Invariant + " at " + format.Seconds(v.At) + ": " + v.Detail
	case len(r.Unmet) > 0:
		return "expectation not met: " + r.Unmet[0]
	}
	return ""
}

// faultSpans pairs the start and end of each fault in the event log.
func faultSpans(notes []Note) []Trouble {
	list, end := []Trouble{}, 0.0
	for _, n := range notes {
		end = max(end, n.At.Seconds())
		switch n.Kind {
		case "fault":
			list = append(list, Trouble{n.At.Seconds(), -1, n.Text})
		case "fault-over":
			i := slices.IndexFunc(list, func(t Trouble) bool { return t.To < 0 && t.Text == n.Text })
			if i >= 0 {
				list[i].To = n.At.Seconds()
			}
		}
	}
	for i := range list {
		if list[i].To < 0 {
			list[i].To = end
		}
	}
	return list
}

// A Note is an entry in the event log of a run.
type Note struct {
	At      time.Duration `json:"at"` // since the start of the run
	Machine string        `json:"machine"`
	Kind    string        `json:"kind"` // "activate", "commit", "order", "fault", …
	Text    string        `json:"text"`
	// About is set for the kinds that Subject lists. Programs read it instead of Text.
	About *Subject `json:"about,omitempty"`
}

// A Subject holds the facts of a Note. The note's kind decides which fields are set:
//
//	fault, fault-over  Action, Machines
//	groups             Groups
//	step, gave-up      Action, Release, Reason
//	order              Rollout, Release, Progress, Machines (the open batch), Reason
//	phase              Phase, Release (only the version)
//	halt               Frozen, Reason
type Subject struct {
	Action   string     `json:"action,omitempty"` // the key in the scenario, such as "power_cut" or "ship"
	Machines []string   `json:"machines,omitempty"`
	Groups   [][]string `json:"groups,omitempty"`
	Rollout  uint64     `json:"rollout,omitempty"`
	Release  string     `json:"release,omitempty"`
	Progress string     `json:"progress,omitempty"` // the status and the stage, for display
	Phase    string     `json:"phase,omitempty"`
	Frozen   bool       `json:"frozen,omitempty"`
	Reason   string     `json:"reason,omitempty"`
}

// A Left describes a robot that does not run the expected release at the end of the run.
type Left struct {
	Robot   string `json:"robot"`
	Release string `json:"release"` // the release that it should run
	Runs    string `json:"runs"`    // empty if nothing runs
	Why     string `json:"why"`     // the reason according to ground truth
	Says    string `json:"says"`    // the explanation of its own node; empty if it is off
	// Fetched is the downloaded share of the image, while the download is in progress.
	Fetched float64 `json:"fetched,omitempty"`
}

// WhyNotSwitched is the value of Left.Why if the simulator knows no specific reason why the robot
// has not switched. The node's own explanation, Left.Says, may be more specific.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
const WhyNotSwitched = "not updated yet"

// WhyOff is the value of Left.Why for a robot that is switched off.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
const WhyOff = "offline"
