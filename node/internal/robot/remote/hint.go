package remote

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// refusalCodes holds the refusals that have a hint of their own.
var refusalCodes = map[component.Refusal]cause.Code{
	component.ErrStoppedLocally:  cause.CommandAfterLocalStop,
	component.ErrStoppedRemotely: cause.CommandAfterRemoteStop,
	component.ErrSwitching:       cause.CommandDuringUpdate,
	component.ErrLocked:          cause.CommandLocked,
	component.ErrNoPermit:        cause.CommandNotPermitted,
	component.ErrHook:            cause.CommandRefusedByHook,
}

// deriveHint returns the next step after the receipt r for the command c, which came in the response a.
// Operators copy hints into their shells, so the robot can only select one of this node's own texts.
func deriveHint(c *control.Command, robot string, r *control.Receipt, a *response) string {
	start := func(sole bool) string { return model.StartCommand(robot, c.Component, sole) }
	code, sole := a.Cause, a.Sole
	if a.Format < causeFormat {
		code, sole = legacy.CommandRefusal(r.Next, robot, start)
	}
	switch {
	case r.Outcome == control.Failed:
		return "starling logs " + robot
	case r.Outcome == control.Done && c.Action == control.Stop:
		return start(sole)
	case r.Outcome == control.Done:
		return ""
	}
	return legacy.CommandHint(code, robot, start(sole))
}
