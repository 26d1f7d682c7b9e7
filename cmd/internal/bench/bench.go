package bench

import (
	"context"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	updater "github.com/starling-swarm/starling/node/update"
)

// The texts that a bench run writes into the reason field of plans and intents (operator commands).
// Later runs parse them, including runs of other Starling versions, so they must not change.
const (
	ReasonRollback = "a bench run forces the way back" // used after all bench robots have committed the release
	// ReasonRestart means that the bench stage must be repeated.
	ReasonRestart = "a bench run begins anew"
	// ReasonOver is the reason for pausing a rollout after its bench stage.
	ReasonOver = "the bench run is over; resume to go on"

	markFirst  = "bench run, first install"
	markSecond = "bench run, second install" // used after the rollback has been observed
	markHolds  = ", held afterwards"
)

// MaxReason is the maximum length of the reason of a plan or an intent, in bytes.
const MaxReason = 200

// Mark is the progress of a bench run, as encoded in the reason of a plan.
type Mark struct {
	// Second means that the rollback has been observed.
	Second bool
	// Holds means that the rollout is to be paused after the bench stage.
	Holds bool
	// Reason is the operator's own reason.
	Reason string
}

// String encodes m as the text that is stored in a plan's Reason field.
func (m Mark) String() string {
	text := map[bool]string{false: markFirst, true: markSecond}[m.Second]
	if m.Holds {
		text += markHolds
	}
	return Truncate(strings.TrimSuffix(text+"; "+m.Reason, "; "), MaxReason)
}

// MarkOf returns the progress of a bench run, which is encoded in the plan's Reason field. It is
// the inverse of Mark.String.
func MarkOf(p *rollout.Plan) (m Mark) {
	rest, first := strings.CutPrefix(p.Reason, markFirst)
	if rest, m.Second = strings.CutPrefix(rest, markSecond); !first && !m.Second {
		return Mark{Reason: p.Reason}
	}
	rest, m.Holds = strings.CutPrefix(rest, markHolds)
	m.Reason = strings.TrimPrefix(rest, "; ")
	return m
}

// RolledBack reports whether a bench run has rolled back the rollout r, with the intention of
// restarting the rollout.
func RolledBack(r *node.RolloutView) bool {
	why, operator := strings.CutPrefix(r.Reason, "rolled back by the operator: ")
	return operator && (strings.HasPrefix(why, ReasonRollback) || strings.HasPrefix(why, ReasonRestart))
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
	asOlderAgentsSay := order.HIL.String() + " report by "
	return strings.HasPrefix(r.Reason, "bench result by ") || strings.HasPrefix(r.Reason, asOlderAgentsSay) || strings.Contains(r.Reason, ReasonOver)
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

// Truncate returns at most the first n bytes of s, without splitting a character.
func Truncate(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
