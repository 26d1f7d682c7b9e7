package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
)

type (
	// Variables lists the variables of a robot's programs and their sources.
	Variables = model.Variables
	// ProgramVariables is one entry of Variables.
	ProgramVariables = model.ProgramVariables
)

// VariablesSchema is the schema of Variables.
const VariablesSchema = model.VariablesSchema

// Variables returns the variables of a robot's programs, and where each comes from. It never returns the
// value of a secret. An empty id selects this machine, and only an operator's node may name another.
// Errors wrap ErrNotReady, ErrNoMember, ErrNotOperator, ErrRequest, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Variables(ctx context.Context, id member.ID) (*Variables, error) {
	return n.settings.Variables(ctx, id)
}
