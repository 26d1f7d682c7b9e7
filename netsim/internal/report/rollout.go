package report

import (
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A RolloutResult is how one rollout went.
type RolloutResult struct {
	ID       uint64   `json:"id"`
	Release  string   `json:"release"`
	Status   string   `json:"status"`
	Stage    string   `json:"stage"`
	Reason   string   `json:"reason"`
	Touched  []string `json:"touched"`  // robots that ever ran the release
	Canaries []string `json:"canaries"` // in the order in which they were opened
	Steps    []Step   `json:"steps"`
	// Without are the robots that the release is for and that have not committed it in the end.
	Without []Left `json:"without"`
	// Restarted are the robots whose node was started again between the command and their commit: they had crashed, or were off.
	Restarted []string `json:"restarted,omitempty"`
	// Armed are the robots that were ready to switch before their turn had ended: from then on the silence deadline counts.
	Armed []string `json:"armed,omitempty"`
	// Unwanted says that the scenario expects the release to come back.
	Unwanted bool `json:"unwanted,omitempty"`
	// Asked is when the operator gave the command, and Flags are the times in which its plan differs from
	// the defaults of starling rollout start.
	Asked float64 `json:"asked"`
	Flags string  `json:"flags,omitempty"`

	plan *rollout.Plan // nil unless this run's operators made it
}

// The names of statuses and stages as they appear in a report.
var (
	statusRunning   = order.Running.String()
	statusHeld      = order.Held.String()
	statusDone      = order.Finished.String()
	statusReverting = order.RollingOff.String()
	statusReverted  = order.Reverted.String()
	statusAborted   = order.Aborted.String()
	stageCanary     = order.Canary.String()
	stageWave       = order.Wave.String()
)

// A Step is how a rollout stands from a time on.
type Step struct {
	At     float64  `json:"at"`
	Status string   `json:"status"`
	Stage  string   `json:"stage"`
	Open   []string `json:"open"` // robots that may switch
	Reason string   `json:"reason,omitempty"`
}

// What a Switch is.
const (
	Activated = "activated"
	Committed = "committed"
	WentBack  = "back" // to Release
)

// A Switch is a payload that changed its release, as it really happened.
type Switch struct {
	At      float64 `json:"at"`
	Robot   string  `json:"robot"`
	Release string  `json:"release"`
	Did     string  `json:"did"` // Activated, Committed or WentBack
}

// restarted are the robots whose node was started again between the command of x and their commit.
func (r *Report) restarted(x *RolloutResult, f Facts) (names []string) {
	committed, operators := map[string]float64{}, f.Scenario.Who(scenario.Term{Key: scenario.Operators})
	for _, s := range r.firstCommits(x) {
		committed[s.Robot] = s.At
	}
	for _, n := range f.Notes {
		at, has := committed[n.Machine]
		if n.Kind == "boot" && n.At.Seconds() >= x.began() && (!has || n.At.Seconds() <= at) && !slices.Contains(operators, n.Machine) {
			names = append(names, n.Machine)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// rolloutOf is the last rollout of a release, or nil.
func (r *Report) rolloutOf(release string) *RolloutResult {
	for i := range slices.Backward(r.Rollouts) {
		if r.Rollouts[i].Release == release {
			return &r.Rollouts[i]
		}
	}
	return nil
}

// began is when the rollout started.
func (x *RolloutResult) began() float64 {
	if x.Asked > 0 || len(x.Steps) == 0 {
		return x.Asked
	}
	return x.Steps[0].At
}

// ended is when the rollout came to its last status.
func (x *RolloutResult) ended() float64 {
	end := x.began()
	for i := 1; i < len(x.Steps); i++ {
		if x.Steps[i].Status != x.Steps[i-1].Status {
			end = x.Steps[i].At
		}
	}
	return end
}
