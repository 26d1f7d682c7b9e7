package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
)

// A ProgramRequest describes a remote restart, stop, start or rollback, or a change of the update lock.
type ProgramRequest struct {
	Robot     member.ID
	Component string // may be empty if the robot has only one component
	Action    control.Action
	// Seconds and Reason are required for control.Permit. control.Rollback may have a Reason.
	Seconds uint32
	Reason  string
	// To is the version for control.Rollback: the robot's previous release, or the active release. Empty means
	// the previous release.
	To string
}

// ControlProgram restarts, stops, starts or rolls back the program of one robot. It needs no quorum. It
// returns when the program has exited, when it runs and passes its probes, or when a rollback has passed
// its trial. If the robot refuses or the program fails, the error is an *api.Problem with the reason. It
// also grants and releases an operator's permit on the program's update lock.
func (v *Operator) ControlProgram(ctx context.Context, q ProgramRequest) (*node.ProgramResult, error) {
	robot := v.Roster.ByID(q.Robot)
	if robot == nil {
		return nil, v.unknownRobot(q.Robot)
	}
	key, err := v.signer() // first, because a ticket expires during a passphrase prompt
	if err != nil {
		return nil, err
	}
	ticket, err := v.Client.ProgramTicket(ctx, q.Robot, q.Component)
	if err != nil {
		return nil, err
	}
	command := control.Command{Action: q.Action, Robot: robot.Key, Component: ticket.Component, Ticket: ticket.Ticket, Created: time.Now().Unix(), Seconds: q.Seconds, Reason: q.Reason, To: q.To}
	sealed, err := command.Seal(v.Status.Swarm)
	if err != nil {
		return nil, problem(api.Usage, "", "nothing was changed: %v", err)
	}
	signed, err := signEnvelope(sealed, key)
	if err != nil {
		return nil, err
	}
	result, err := v.Client.ControlProgram(ctx, q.Robot, signed)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ended(ctx, "stopped waiting; %s may still carry out the %s of %s", q.Robot, q.Action, command.Component)
	case err != nil:
		return nil, err
	case result.Outcome == control.Refused:
		return nil, problem(api.Refused, result.Next, "%s", result.Text)
	case result.Outcome == control.Pending:
		return nil, problem(api.Missing, result.Next, "%s", result.Text)
	case result.Outcome != control.Done:
		return nil, problem(api.Failed, result.Next, "%s", result.Text)
	}
	return result, nil
}

func (v *Operator) unknownRobot(id member.ID) error {
	names := lists.Map(v.Roster.Robots(), func(m member.Member) string { return string(m.ID) })
	text := fmt.Sprintf("swarm %s has no robot %q", v.Status.Swarm, id)
	if near := human.Nearest(string(id), names); near != "" {
		text += "; did you mean " + near + "?"
	}
	return problem(api.Usage, "starling node ls", "%s", text)
}
