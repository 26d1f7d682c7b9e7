package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

type (
	// ProgramTicket lets an operator send one command to a robot within the next few seconds.
	ProgramTicket = model.ProgramTicket
	// ProgramResult is the result of a remote restart, stop or start.
	ProgramResult = model.ProgramResult
)

// The schemas of ProgramTicket and ProgramResult.
const (
	ProgramTicketSchema = model.ProgramTicketSchema
	ProgramResultSchema = model.ProgramResultSchema
)

// ProgramTicket requests the ticket for a control.Command from a robot. An empty component selects
// the robot's only component. It works only on an operator's node. Errors wrap ErrNotReady,
// ErrNoMember, ErrNotOperator, ErrRequest, ErrNotSpoken or ErrNoAnswer.
func (n *Node) ProgramTicket(ctx context.Context, id member.ID, component string) (*ProgramTicket, error) {
	return n.commander.Ticket(ctx, id, component)
}

// ControlProgram sends a signed control.Command to a robot, and waits for the result. A refusal or a
// failure on the robot is a result and not an error. If ctx ends first, the robot continues.
func (n *Node) ControlProgram(ctx context.Context, id member.ID, signed []byte) (*ProgramResult, error) {
	return n.commander.Send(ctx, id, signed)
}
