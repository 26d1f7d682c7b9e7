package robotcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// isLaptop reports whether a node can send commands to robots, and has no program that they could mean.
func isLaptop(s *node.Status) bool { return s.Self.RoleValue() == member.Operator && len(s.Here) == 0 }

// namesSeveral reports whether the arguments are a list of robots, such as "r1 r2" or "r1,r2".
func namesSeveral(args []string) bool {
	return len(args) > 1 || len(args) == 1 && strings.Contains(args[0], ",")
}

// controlSeveral sends a command to the robots that the arguments name, or that --only selects.
func controlSeveral(ctx context.Context, c *cli.Env, cl *api.Client, q operator.ProgramRequest, args []string, only string, batch int) error {
	text, what := only, "--only "
	if len(args) > 0 {
		text, what = strings.Join(args, ","), "list of robots "
	}
	selector, err := operator.ParseSelector(text)
	switch {
	case len(args) > 0 && only != "":
		return problem.Usage("name the robots or use --only, but not both")
	case slices.Contains(args, ""): // probably an unset shell variable
		return problem.Usage("the name of a robot is empty")
	case err != nil:
		return problem.Usage("invalid " + what + err.Error())
	case len(args) > 0 && len(selector.Labels) > 0:
		return problem.Usage("invalid " + what + text + ": expected names, and not labels")
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	if !isLaptop(s) {
		return problem.New(api.Usage, otherRobotHint, "this machine cannot control several robots, or several components at once")
	}
	return intervene.ControlPrograms(ctx, c, q, selector, batch)
}
