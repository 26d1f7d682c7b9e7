// Package bench reads the progress of a bench run from its plan and its rollout, so that any machine
// can resume or follow the run.
package bench

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	updater "github.com/starling-swarm/starling/node/update"
)

// MaxReason is the maximum length of the reason of a plan or an intent, in bytes.
const MaxReason = 200

// PlanReason returns the reason of a plan that records the progress m.
func PlanReason(m legacy.BenchMark) string { return human.Clip(m.String(), MaxReason) }

// MarkOf returns the progress that a bench run has recorded in a plan.
func MarkOf(p *rollout.Plan) legacy.BenchMark { return legacy.ParseBenchMark(p.Reason) }

// RolledBack reports whether a bench run has rolled back the rollout r, with the intention of
// restarting the rollout.
func RolledBack(r *node.RolloutView) bool {
	return r.Code() == cause.RolloutBenchRollback || r.Code() == cause.RolloutBenchRestart
}

// restartTime is how long a bench run may take to start its rollout again.
const restartTime = 90 * time.Second

// AwaitRestart waits for a bench run to restart the ended rollout r, and returns the ID of the new
// rollout. It returns 0 if no restart is expected, or if none happens in time.
func AwaitRestart(ctx context.Context, cl *api.Client, r *node.RolloutView) uint64 {
	if !r.Final || !RolledBack(r) {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, RollbackTime+restartTime)
	defer cancel()
	for s, err := range cl.Watch(ctx) {
		if err != nil {
			break // treat r as the latest rollout
		}
		for _, next := range s.Open() {
			if next.ID > r.ID && next.Release.Digest == r.Release.Digest {
				return next.ID
			} else if next.ID > r.ID && next.Component == r.Component {
				return 0
			}
		}
	}
	return 0
}

// IsHeld reports whether a rollout is held because of a failed bench result or after a successful
// bench run.
func IsHeld(r *node.RolloutView) bool {
	return r.Code() == cause.RolloutBenchFailed || r.Code() == cause.RolloutBenchOver
}

const (
	// ReportLag is how long a robot's failure report must persist after the swarm has stopped waiting
	// for the robot. Until its next report arrives, the failure may belong to the previous attempt.
	ReportLag = 2 * time.Second
	// ReportGrace is how long robots' reports may take to reach this machine after reaching the
	// voters.
	ReportGrace = 30 * time.Second
	// RollbackTime is the maximum time for the previous release to pass its trial after a rollback.
	RollbackTime = updater.DefaultHealthyDeadline + ReportGrace
)
