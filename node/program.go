package node

import (
	"context"
	"fmt"
)

// A ProgramRequest is a person's word on a component's program. A program that is a systemd
// unit can be stopped and started with systemctl as well.
type ProgramRequest struct {
	Component string `json:"component"` // empty is the only one
	Action    string `json:"action"`    // "stop" or "start"
}

// SetProgram stops a component's program, or starts it again. It returns when nothing of the
// program runs, or when it is being started. A program that was stopped stays so, over
// restarts of this process, until it is started or the machine is booted.
func (n *Node) SetProgram(ctx context.Context, q ProgramRequest) (*ComponentView, error) {
	r, err := n.component(q.Component)
	if err != nil {
		return nil, err
	}
	if r.IsSelf() {
		return nil, fmt.Errorf("%w: %s holds this node itself: %s its service with systemctl", ErrRequest, r.Name(), q.Action)
	}
	select {
	case <-r.Taking():
	default:
		return nil, ErrNotReady
	}
	switch q.Action {
	case "stop":
		err = r.Stop(ctx, len(n.components) == 1)
	case "start":
		err = r.Start(ctx)
	default:
		err = fmt.Errorf(`%w: action %q: want "stop" or "start"`, ErrRequest, q.Action)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range n.here() {
		if c.Name == r.Name() {
			return &c, nil
		}
	}
	return nil, ErrNotReady
}
