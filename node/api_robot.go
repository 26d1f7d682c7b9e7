package node

import (
	"context"
)

// Gate is how the interlock of a component stands; an empty name is the only one.
func (n *Node) Gate(component string) (*GateView, error) { return n.programs.Gate(component) }

// SetGate carries it out and returns how the gate stands. Errors wrap
// install.ErrGateMode, install.ErrLease or ErrRequest.
func (n *Node) SetGate(q GateRequest) (*GateView, error) { return n.programs.SetGate(q) }

// Rollback sends this robot's component back one step, by hand: it needs no key, no swarm
// and no network. It returns how the component stands when the machine has heard it, or
// ErrNotReady while the robot belongs to no swarm: then nothing is installed.
func (n *Node) Rollback(ctx context.Context, component, reason string) (*ComponentView, error) {
	return n.programs.Rollback(ctx, component, reason)
}

// Conditions is how they stand now.
func (n *Node) Conditions() *Conditions { return n.transfer.Conditions() }

// SetConditions takes the application's word. Errors wrap ErrRequest.
func (n *Node) SetConditions(q ConditionsRequest) (*Conditions, error) {
	return n.transfer.SetConditions(q)
}

// SetProgram stops a component's program, or starts it again. It returns when nothing of the
// program runs, or when it is being started. A program that was stopped stays so, over
// restarts of this process, until it is started or the machine is booted.
func (n *Node) SetProgram(ctx context.Context, q ProgramRequest) (*ComponentView, error) {
	return n.programs.SetProgram(ctx, q)
}
