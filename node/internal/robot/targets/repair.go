package targets

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// withRepair replaces the retry state c of a component that keeps its release, if that release has modified
// files or is being repaired.
func withRepair(c model.RetryComponent, r *component.Runner, robot member.ID) model.RetryComponent {
	running := r.Repairer().Running() // first, because a repair ends after it has updated the status
	s := r.DetailedStatus()
	if !running && len(s.Modified) == 0 {
		return c
	}
	c = model.RetryComponent{State: model.RetryUpdating, Release: s.Committed.Version, Phase: model.RepairPhase}
	if running {
		return c
	}
	c.State, c.Reason = model.RetryFailed, "modified or damaged files: "+human.JoinFirst(s.Modified, wording.MaxNamed, ", ")
	c.Next = fmt.Sprintf("find the cause with: starling logs %[1]s; then run: starling node retry %[1]s", robot)
	err := r.Repairer().Check()
	switch {
	case errors.Is(err, component.ErrOwnProcess):
		c.State, c.Next = model.RetryRefused, "ship the same files with a new --version"
	case err != nil:
		c.State, c.Next = model.RetryRefused, fmt.Sprintf("when the program may restart, run: starling node retry %s", robot)
	default:
		err = r.Repairer().Failure()
	}
	if err != nil {
		c.Reason = fmt.Sprintf("%v; %s", err, c.Reason)
	}
	return c
}
