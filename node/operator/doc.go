// Package operator holds the operator's planning logic, which the starling command and the
// simulator share.
//
// A [Planner] decides which robots a rollout includes and in which order they update. It works on a
// [Swarm], which is a snapshot of what the operator's node knows, and does no I/O of its own.
// Errors that a user can correct are of type [*api.Problem], with a hint in terms of the command's
// flags.
package operator

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

func problem(code api.Code, hint, format string, args ...any) error {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: hint}
}

// listRobots formats a set of robots for an error.
func listRobots(r *member.Roster, set member.Set) string {
	return strings.Join(human.Shorten(r.Names(set), 8), " ")
}
