// Package format formats times, lists and rollout stages for the simulator's messages.
package format

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
)

// Seconds formats a duration in seconds as "41.2 s", "12m05s" or "3h20m".
func Seconds(seconds float64) string {
	if seconds < 100 {
		return fmt.Sprintf("%.1f s", seconds)
	}
	d := time.Duration(seconds * float64(time.Second)).Round(time.Second)
	if d < time.Hour {
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	}
	return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
}

// Progress combines a status and a stage, as in "running in wave 1" or "completed".
func Progress(status, stage string) string {
	if stage == status {
		return terms.Status(status)
	}
	return terms.StatusIn(status, stage)
}

// Stage names the stage of a rollout, including the number of a wave.
func Stage(r *order.Rollout) string {
	if r.Stage == order.Wave {
		return fmt.Sprintf("wave %d", r.Wave)
	}
	return r.Stage.String()
}

// Names joins names with commas. It abbreviates a long list with "and N more".
func Names(names []string) string {
	const few = 6
	if len(names) > few {
		return human.JoinFirst(names, few-1, ", ")
	}
	return strings.Join(names, ", ")
}
