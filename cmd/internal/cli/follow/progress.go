package follow

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
)

// formatProgress returns the live progress line, such as
// "[###---------] 1/4 updated, wave 1, at least 2m left; downloading 42%, 410.0 KiB/s, 12s left".
// left is 0 if the remaining time is unknown, and download is nil if no robot is downloading.
func formatProgress(r *node.RolloutView, left time.Duration, download *downloadProgress) string {
	line := ""
	if n := r.Counts; n != nil && n.Robots > n.Apart {
		robots := n.Robots - n.Apart
		full := min(n.Committed, robots) * barWidth / robots
		line = fmt.Sprintf("[%s%s] %d/%d updated, ", strings.Repeat("#", full), strings.Repeat("-", barWidth-full), n.Committed, robots)
	}
	switch stage := terms.Stage(r.Stage, r.Wave); {
	case r.StatusValue() == order.RollingOff, r.StatusValue() == order.Reverted:
		line += "rolling back"
	case r.Final:
		line += "waiting for pending robots"
	case r.StatusValue() == order.Held:
		line += stage + ", waiting for rollout resume"
	default:
		line += stage
	}
	if left > 0 && download != nil {
		left = max(left, download.left)
	}
	if left >= time.Second {
		line += ", at least " + cli.FormatEstimate(left) + " left"
	}
	if download != nil {
		line += "; " + download.String()
	}
	return line
}

// soakLeft returns the soak time that a rollout still needs, which is a lower bound of its remaining
// time. It returns 0 if the rollout's stage is not among stages. waitLeft is the time until the end
// of the rollout's current wait, and is not positive if that is unknown.
func soakLeft(stages []node.CourseStage, r *node.RolloutView, waitLeft time.Duration) time.Duration {
	current := slices.IndexFunc(stages, func(s node.CourseStage) bool {
		return s.Stage == r.Stage && (s.StageValue() != order.Wave || s.Wave == r.Wave)
	})
	if current < 0 {
		return 0
	}
	left := max(waitLeft, 0)
	if len(r.Open) > 0 { // the stage's soak time has not started for the robots that are updating
		left = time.Duration(stages[current].SoakSeconds) * time.Second
	}
	for i := current + 1; i < len(stages); i++ {
		soak := soakOf(&stages[i])
		if stages[i].StageValue() == order.Soak { // it counts from each robot's commit
			soak = max(soak-soakOf(&stages[i-1]), 0)
		}
		left += soak
	}
	return left
}

// soakOf returns the shortest time in which the robots of a stage can meet its soak requirements.
func soakOf(s *node.CourseStage) time.Duration {
	return time.Duration(max(uint64(s.SoakSeconds), s.ExposureSeconds/uint64(max(len(s.Robots), 1)))) * time.Second
}
