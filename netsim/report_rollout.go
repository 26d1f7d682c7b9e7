package netsim

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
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

// A switchRecord is a switch before it is told.
type switchRecord struct {
	at      time.Duration
	robot   string
	release scenario.Ref
	did     string
}

// noteSwitch writes a switch down; the caller holds mu.
func (t *groundTruth) noteSwitch(p *payload, did string, to manifest.Ref) {
	t.switchRecords = append(t.switchRecords, switchRecord{time.Since(Start), p.r.name, t.w.refOf(p.component, to.Version), did})
}

// switches are all so far, oldest first.
func (t *groundTruth) switches() []Switch {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := []Switch{}
	for _, a := range t.switchRecords {
		list = append(list, Switch{a.at.Seconds(), a.robot, string(a.release), a.did})
	}
	return list
}

// restarted are the robots whose node was started again between the command of x and their commit.
func (w *World) restarted(r *Report, x *RolloutResult) (names []string) {
	committed := map[string]float64{}
	for _, s := range r.arrivals(x) {
		committed[s.Robot] = s.At
	}
	for _, n := range w.truth.since(0) {
		at, has := committed[n.Machine]
		if n.Kind == "boot" && n.At.Seconds() >= x.began() && (!has || n.At.Seconds() <= at) && w.robotNamed(n.Machine) != nil {
			names = append(names, n.Machine)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// nameRobots puts names of robots for their numbers in a reason.
func (w *World) nameRobots(reason string) string {
	for _, m := range w.machines() {
		if v := m.lastView(); v != nil && v.Roster != nil {
			return rollout.Named(reason, v.Roster)
		}
	}
	return reason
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
