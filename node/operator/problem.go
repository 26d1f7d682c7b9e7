package operator

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

func problem(code api.Code, hint, format string, args ...any) error {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: hint}
}

// listRobots formats a set of robots for an error.
func listRobots(r *member.Roster, set member.Set) string {
	return human.JoinFirst(r.Names(set), 8, " ")
}

// ended returns the error for a wait that ended because ctx is done. The formatted message should
// describe the state in which the interrupted wait leaves the operation.
func ended(ctx context.Context, format string, args ...any) error {
	p := api.ProblemOf(ctx.Err())
	return problem(p.Code, p.Next, format, args...)
}
