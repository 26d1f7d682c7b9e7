package node

import (
	"context"
)

// Gate returns the state of a component's update lock. The name may be empty if the robot has only
// one component.
func (n *Node) Gate(component string) (*GateView, error) { return n.programs.Gate(component) }

// SetGate applies a request to a component's update lock and returns the new state. Errors wrap
// install.ErrGateMode, install.ErrLease or ErrRequest.
func (n *Node) SetGate(q GateRequest) (*GateView, error) { return n.programs.SetGate(q) }

// Rollback manually rolls a component of this robot back by one release. It needs no key, quorum or
// network. It returns the state of the component once the updater has received the request. It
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
