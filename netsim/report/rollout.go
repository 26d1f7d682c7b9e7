package report

import (
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A RolloutResult describes how one rollout went.
type RolloutResult struct {
	ID       uint64   `json:"id"`
	Release  string   `json:"release"`
	Status   string   `json:"status"`
	Stage    string   `json:"stage"`
	Reason   string   `json:"reason"`
	Touched  []string `json:"touched"`  // robots that ever ran the release
	Canaries []string `json:"canaries"` // in the order in which their batches opened
	Steps    []Step   `json:"steps"`
	// Without lists the targeted robots that have not committed the release at the end.
	Without []Left `json:"without"`
	// Restarted lists the robots whose node restarted between the command and their commit, after a
	// crash or an outage.
	Restarted []string `json:"restarted,omitempty"`
	// Armed lists the robots that were ready to switch before their batch closed. From then on the
	// silence deadline applies to them.
	Armed []string `json:"armed,omitempty"`
	// Unwanted is true if the scenario expects the release to be rolled back.
	Unwanted bool `json:"unwanted,omitempty"`
	// Asked is when the operator gave the command. Flags lists the settings in which the plan
	// differs from the defaults of "starling rollout start".
	Asked float64 `json:"asked"`
	Flags string  `json:"flags,omitempty"`

	plan *rollout.Plan // nil unless an operator of this run signed it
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

// A Step is the state of a rollout from a given time on.
type Step struct {
	At     float64  `json:"at"`
	Status string   `json:"status"`
	Stage  string   `json:"stage"`
	Open   []string `json:"open"` // robots in the open batch
	Reason string   `json:"reason,omitempty"`
}

// The values of Switch.Did.
const (
	Activated = "activated"
	Committed = "committed"
	WentBack  = "back" // rolled back to Switch.Release
)

// A Switch is a change of a payload's release, according to ground truth.
type Switch struct {
	At      float64 `json:"at"`
	Robot   string  `json:"robot"`
	Release string  `json:"release"`
	Did     string  `json:"did"` // Activated, Committed or WentBack
}

// restarted returns the robots whose node restarted between the operator's command and their
// commit. It computes RolloutResult.Restarted.
func (r *Report) restarted(x *RolloutResult, f Facts) (names []string) {
	committed, operators := r.firstSwitches(x, Committed), f.Scenario.Who(scenario.Term{Key: scenario.Operators})
	for _, n := range f.Notes {
		at, has := committed[n.Machine]
		if n.Kind == "boot" && n.At.Seconds() >= x.began() && (!has || n.At.Seconds() <= at) && !slices.Contains(operators, n.Machine) {
			names = append(names, n.Machine)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// rolloutOf returns the last rollout of a release, or nil.
func (r *Report) rolloutOf(release string) *RolloutResult {
	for i := range slices.Backward(r.Rollouts) {
		if r.Rollouts[i].Release == release {
			return &r.Rollouts[i]
		}
	}
	return nil
}

// began returns the time of the operator's command. If that time is unknown, it returns the time of
// the rollout's first recorded step.
func (x *RolloutResult) began() float64 {
	if x.Asked > 0 || len(x.Steps) == 0 {
		return x.Asked
	}
	return x.Steps[0].At
}

// ended returns when the rollout reached its last status.
func (x *RolloutResult) ended() float64 {
	end := x.began()
	for i := 1; i < len(x.Steps); i++ {
		if x.Steps[i].Status != x.Steps[i-1].Status {
			end = x.Steps[i].At
		}
	}
	return end
}
