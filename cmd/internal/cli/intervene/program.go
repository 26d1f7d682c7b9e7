package intervene

import (
	"context"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

// ControlProgram restarts, stops or starts a program on another robot, and prints the result.
func ControlProgram(ctx context.Context, c *cli.Env, q operator.ProgramRequest) error {
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	result, err := v.ControlProgram(ctx, q)
	if err != nil {
		return err
	}
	return c.Result(result, func() {
		c.Print("%s", result.Text)
		if result.Next != "" {
			c.Hint("%s", result.Next)
		}
	})
}
