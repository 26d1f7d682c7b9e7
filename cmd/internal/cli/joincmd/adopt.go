package joincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/api"
)

// NewAdopt returns "starling adopt".
func NewAdopt(c *cli.Env) *cobra.Command {
	var component string
	var undo bool
	cmd := &cobra.Command{
		Use:   "adopt UNIT",
		Short: "Make the program that a systemd unit runs here what this robot goes back to",
		Long: `Have Starling look after the program that drives this robot today. It goes on running;
the first release that you ship takes its place in the same unit, and when a release
fails, the robot goes back to it. So there are never two programs on one set of wheels.

The unit keeps everything but what it starts, and where: the file run of the release
whose turn it is, in that release's folder. Its own file stays as it is; the change is in
/etc/systemd/system/UNIT.d/90-starling.conf.

With --undo the unit starts its own program again, and releases are not installed on
this robot until a unit is adopted.`,
		Example: `  starling adopt nav.service
  sudo starling adopt nav.service --component nav --json
  starling adopt nav.service --undo`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.Machine.UID != 0 {
				return asRoot(cmd.Context(), c)
			}
			return runAdopt(cmd.Context(), c, args[0], component, undo)
		},
	}
	cmd.Flags().StringVar(&component, "component", "", "which component's releases take its place (default the only one, or app)")
	cmd.Flags().BoolVar(&undo, "undo", false, "give the unit its own program back")
	return cmd
}

// asRoot runs the command line again through sudo. This resembles systemctl, which prompts for
// authorization when it needs root.
func asRoot(ctx context.Context, c *cli.Env) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	sudo, err := exec.LookPath("sudo")
	if err != nil {
		return problem.New(api.Refused, "as root: "+c.CommandLine, "this changes the system's services, which only root may")
	}
	c.Note("this changes the system's services: sudo %s", c.CommandLine)
	cmd := exec.CommandContext(ctx, sudo, append([]string{"--", self}, c.Args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.In, c.Out, c.Err
	var exit *exec.ExitError
	if err := cmd.Run(); errors.As(err, &exit) {
		return problem.ExitStatus(exit.ExitCode())
	} else if err != nil {
		return fmt.Errorf("sudo: %w", err)
	}
	return nil
}

// AdoptResult is the output of "starling adopt".
type AdoptResult struct {
	Schema    string `json:"schema"`
	Unit      string `json:"unit"`
	Component string `json:"component"`
	Config    string `json:"config"`
	Undone    bool   `json:"undone"` // the unit runs its original program again
}

func runAdopt(ctx context.Context, c *cli.Env, unit, component string, undo bool) error {
	m := c.Machine
	if err := m.CheckCanChange(c.CommandLine); err != nil {
		return err
	}
	if safefile.Missing(m.Path(setup.ConfigFile)) {
		return problem.New(api.Usage, "sudo starling join FILE --service --adopt "+human.ShellQuote(unit), "no node runs here as a service: there is no %s", setup.ConfigFile)
	}
	out := &AdoptResult{"starling.adopt/v1", setup.UnitName(unit), component, m.Path(setup.ConfigFile), undo}
	if undo {
		var err error
		if out.Component, err = m.Unadopt(ctx, out.Unit); err != nil {
			return err
		}
		return c.Result(out, func() {
			c.Print("%s runs its own program again; no release is installed on this robot", out.Unit)
			c.Hint("to take it back: starling adopt %s", human.ShellQuote(out.Unit))
		})
	}
	var err error
	if out.Component, err = m.Adopt(ctx, out.Unit, component); err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("%s goes on running, and is what this robot goes back to when a release fails", out.Unit)
		c.Hint("on the operator's laptop, when all robots have joined: %s; to undo this: starling adopt %s --undo", firstShip, human.ShellQuote(out.Unit))
	})
}
