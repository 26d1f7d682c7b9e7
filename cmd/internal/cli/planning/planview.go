package planning

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// Result is the output of "starling rollout plan".
type Result struct {
	Schema        string                  `json:"schema"`
	Swarm         string                  `json:"swarm"`
	Component     string                  `json:"component"`
	Release       string                  `json:"release"`
	From          string                  `json:"from"`
	Plan          *rollout.Plan           `json:"plan"`
	Digest        string                  `json:"digest"`
	Robots        int                     `json:"robots"`
	Canaries      []string                `json:"canaries"`
	NotApplicable []string                `json:"not_applicable"`
	Apart         []string                `json:"apart"`    // robots that the plan excludes
	Together      []string                `json:"together"` // robots that switch simultaneously
	BatchSize     int                     `json:"batch_size"`
	Stages        []stageView             `json:"stages"`
	Seconds       int64                   `json:"earliest_seconds"`
	WorkingDays   int                     `json:"earliest_working_days,omitempty"` // in days of 8 hours, if only working time counts
	Bytes         uint64                  `json:"bytes"`                           // total size of all robots' images
	Build         *buildverify.Change     `json:"build,omitempty"`
	Cost          operator.Cost           `json:"cost"`
	Packages      []operator.PackageGroup `json:"package_groups,omitempty"`
	Warnings      []string                `json:"warnings"`
}

type stageView struct {
	Stage         string   `json:"stage"`
	Wave          uint8    `json:"wave,omitempty"`
	Robots        []string `json:"robots"`
	Batches       int      `json:"batches"`
	Largest       int      `json:"largest_batch"`
	MayFail       int      `json:"may_fail"`
	SoakSeconds   int64    `json:"soak_seconds"`
	ExposeSeconds int64    `json:"exposure_seconds"`
	OpensSeconds  int64    `json:"opens_seconds"` // after the start, at the earliest
	EndsSeconds   int64    `json:"ends_seconds"`
}

func (p *Plan) view(v *operator.Operator) *Result {
	names := func(s member.Set) []string { return append([]string{}, v.Roster.Names(s)...) }
	out := &Result{
		Schema: "starling.plan/v1", Swarm: p.Plan.Swarm, Component: p.Plan.Component, Release: p.Plan.Release.Version, From: p.Plan.From.Version,
		Plan: p.Plan, Digest: p.Plan.Seal().Digest().String(), Robots: p.Preview.Robots, Canaries: names(p.Preview.Canaries),
		NotApplicable: names(p.Preview.NotApplicable), Apart: names(p.Preview.Apart), Together: names(p.Plan.Choice.Together), BatchSize: p.Preview.BatchSize, Stages: []stageView{}, Bytes: p.bytes(v), Cost: p.Cost,
		Seconds: int64(p.Preview.Earliest / time.Second), Warnings: p.allWarnings(v), Build: p.Built, Packages: p.Packages,
	}
	if p.Plan.Choice.InUse {
		out.WorkingDays = workingDays(p.Preview.Earliest)
	}
	for _, s := range p.Preview.Stages {
		out.Stages = append(out.Stages, stageView{
			Stage: s.Stage.String(), Wave: s.Wave, Robots: names(s.Robots), Batches: s.Batches, Largest: s.Largest, MayFail: s.Limit,
			SoakSeconds: int64(s.Soak / time.Second), ExposeSeconds: int64(s.Exposure / time.Second),
			OpensSeconds: int64(s.Opens / time.Second), EndsSeconds: int64(s.Ends / time.Second),
		})
	}
	return out
}

// bytes returns the total size of the images that all robots would install, ignoring deltas.
func (p *Plan) bytes(v *operator.Operator) uint64 {
	var sum uint64
	for _, m := range v.Roster.Robots() {
		if w := p.Release.For(m.Labels); w != nil && !p.Preview.Apart.Has(int(m.Index)) {
			sum += w.Bytes
		}
	}
	return sum
}

// formatConcurrency describes the largest number of robots that switch to the release at once. This
// number can be lower than the plan's batch size, because a stage may have fewer robots and because
// voters switch one at a time.
func formatConcurrency(p *rollout.Preview) string {
	most := 0
	for _, s := range p.Stages {
		most = max(most, s.Largest)
	}
	if most <= 1 {
		return "one at a time"
	}
	return fmt.Sprintf("up to %d at a time", most)
}

// deadlineWarning returns a warning if the plan's install deadline is shorter than its silence
// deadline, which limits how long a robot may be unresponsive. With such a plan, a robot that stops
// responding during its switch is deferred before it counts as failed. The rollout can then
// continue without that robot.
// From rollout.RecoveryLevel on, the rollout waits for it.
func deadlineWarning(p *rollout.Plan, o *node.OrderView) string {
	if p.InstallDeadlineSeconds >= p.SilenceDeadlineSeconds || o == nil || o.Level >= feature.ArmedUntilLost {
		return ""
	}
	return fmt.Sprintf("a robot that stops responding during its update may be deferred after %s (--install-deadline), before it counts as failed after %s (--silence-deadline); to catch this failure, set --install-deadline to at least --silence-deadline",
		human.FormatDuration(time.Duration(p.InstallDeadlineSeconds)*time.Second), human.FormatDuration(time.Duration(p.SilenceDeadlineSeconds)*time.Second))
}

// formatMetrics describes the metrics that a plan watches.
func formatMetrics(p *rollout.Plan) string {
	all := lists.Map(p.Metrics, func(w rollout.Watch) string { return w.String() })
	return strings.Join(all, ", ") + " (compared after each soak; a regression holds the rollout)"
}
