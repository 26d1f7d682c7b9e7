package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

type (
	// RetryStatus lists a robot's components, each with the state of a retry of its active release.
	RetryStatus = model.RetryStatus
	// RetryComponent is one entry of a RetryStatus.
	RetryComponent = model.RetryComponent
	// RetryState describes whether a component can be retried, or how its retry is going.
	RetryState = model.RetryState
)

// RetrySchema is the schema of RetryStatus.
const RetrySchema = model.RetrySchema

// The states of a retry.
const (
	RetryFailed   = model.RetryFailed   // the release has failed on the robot, and can be retried
	RetryUpdating = model.RetryUpdating // the robot is preparing the release, or runs it on trial
	RetryWaiting  = model.RetryWaiting  // the update cannot proceed yet, and continues by itself
	RetryCurrent  = model.RetryCurrent  // the robot has committed the active release
	RetryRefused  = model.RetryRefused  // the robot may not switch to the release
)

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
