package invariant

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// A robotResult is the real outcome of a release on one robot of a stage.
type robotResult struct {
	robot string
	// held is the longest time for which the release stayed committed. The robot's own count of
	// healthy seconds is never higher.
	held      time.Duration
	activated bool // the robot activated the release
	reverted  bool // the robot has rolled it back
	present   bool // the robot is running and in the roster
	late      bool // the stage does not wait for the robot: it is deferred, or had its turn in the final soak
}

// reportDelay is how long a health report may take to reach the leader. A robot that committed more
// recently may still be counted in its previous state.
const reportDelay = 5 * time.Second

// gateNotMet compares the robots' real results in a stage with the stage's gate g. It describes why
// the results cannot have met the gate, or returns "" if they can have. The argument robots is the
// number of robots in the stage.
func gateNotMet(g rollout.Gate, robots int, results []robotResult) string {
	soak := time.Duration(g.SoakSeconds) * time.Second
	var bad, soaked, took int
	var sum time.Duration
	for _, t := range results {
		if !t.activated {
			continue // deferred
		}
		took++
		sum += t.held
		switch {
		case t.held >= soak && (t.held > 0 || !t.reverted):
			soaked++
		case t.reverted:
			bad++
		case t.late:
		case t.present && t.held >= reportDelay:
			return fmt.Sprintf("%s has soaked for only %s of the required %s", t.robot, t.held, soak)
		default:
			bad++ // still on trial as far as the leader knows, or offline; at best it counts as lost
		}
	}
	switch limit := g.Limit(robots); {
	case bad > limit && bad > 0 && soaked == 0, bad-offlineCount(results) > limit:
		return fmt.Sprintf("%d of %d robots did not keep the release, but the failure limit is %d", bad, took, limit)
	case sum < time.Duration(g.ExposureSeconds)*time.Second:
		return fmt.Sprintf("the robots ran the release for only %s of the required %d s in total", sum, g.ExposureSeconds)
	}
	return ""
}

// offlineCount counts the robots that activated the release and are now offline. The checker cannot
// tell whether the swarm treats such a robot as cleanly shut down or as lost.
func offlineCount(results []robotResult) int {
	return lists.Count(results, func(t robotResult) bool { return t.activated && !t.present && !t.reverted })
}

// gateOf returns the gate of a stage, and false if the stage has none.
func gateOf(p *rollout.Plan, stage order.Stage) (rollout.Gate, bool) {
	switch stage {
	case order.Canary:
		return p.CanaryGate, true
	case order.Wave:
		return p.WaveGate, true
	case order.Soak:
		return p.SoakGate, true
	}
	return rollout.Gate{}, false
}
