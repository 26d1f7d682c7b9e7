package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
)

// Gate returns the state of a component's update lock. The name may be empty if the robot has only
// one component.
func (n *Node) Gate(component string) (*GateView, error) { return n.programs.Gate(component) }

// SetGate applies a request to a component's update lock and returns the new state. Errors wrap
// install.ErrGateMode, install.ErrLease or ErrRequest.
func (n *Node) SetGate(q GateRequest) (*GateView, error) { return n.programs.SetGate(q) }

// Rollback manually rolls a component of this robot back by one release. It needs no key, quorum or
// network. It returns the state of the component once the previous release has passed its trial, and an
// error if that fails. It does not wait if the program is stopped, or if the rollback has no trial. It
// returns ErrNotReady while the robot belongs to no swarm, because nothing is installed then.
func (n *Node) Rollback(ctx context.Context, component, reason string) (*ComponentView, error) {
	return n.programs.Rollback(ctx, component, reason)
}

// Conditions returns the current state of the download conditions; see Config.OnlyWhen.
func (n *Node) Conditions() *Conditions { return n.transfer.Conditions() }

// SetConditions lets the application report whether download conditions hold, and returns their new
// state. Errors wrap ErrRequest.
func (n *Node) SetConditions(q ConditionsRequest) (*Conditions, error) {
	return n.transfer.SetConditions(q)
}

// SetProgram stops or starts the program of a component. It returns when all of the program's
// processes have exited, or when the program is starting. A stopped program stays stopped, even if
// this process restarts, until it is started again or the machine reboots. The action
// "restart" returns when the program runs again and passes its probes.
func (n *Node) SetProgram(ctx context.Context, q ProgramRequest) (*ComponentView, error) {
	return n.programs.SetProgram(ctx, q)
}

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

// Retry makes a robot try the active release again after it has failed there. An empty component
// selects all components that have failed. The retry is a normal update with a full trial, and Retry
// returns once it has begun. An operator's node may name any robot; other nodes only themselves.
// Errors wrap ErrNotReady, ErrNoMember, ErrNotOperator, ErrRequest, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Retry(ctx context.Context, id member.ID, component string) (*RetryStatus, error) {
	return n.retrier.Retry(ctx, id, component)
}

// RetryStatus is like Retry, but only requests the robot's state.
func (n *Node) RetryStatus(ctx context.Context, id member.ID, component string) (*RetryStatus, error) {
	return n.retrier.Status(ctx, id, component)
}

// Variables returns the variables of a robot's programs, and where each comes from. It never returns the
// value of a secret. An empty id selects this machine, and only an operator's node may name another.
// Errors wrap ErrNotReady, ErrNoMember, ErrNotOperator, ErrRequest, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Variables(ctx context.Context, id member.ID) (*Variables, error) {
	return n.settings.Variables(ctx, id)
}
