// Package format formats times, lists and rollout stages for the simulator's messages.
package format

import (
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
)

// Seconds prints seconds as people say them: 41.2 s, 12m05s, 3h20m.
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

// Progress is "running in wave 1", or "done".
func Progress(status, stage string) string {
	if stage == status {
		return status
	}
	return status + " in " + stage
}

func Stage(r *order.Rollout) string {
	if r.Stage == order.Wave {
		return fmt.Sprintf("wave %d", r.Wave)
	}
	return r.Stage.String()
}

func Reason(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// Names are the first few of names.
func Names(names []string) string {
	const few = 6
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few-1], ", "), len(names)-few+1)
	}
	return strings.Join(names, ", ")
}
