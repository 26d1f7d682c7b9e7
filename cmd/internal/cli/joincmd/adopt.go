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
		Short: "Let Starling manage the systemd unit of an existing program",
		Long: `Let Starling manage the systemd unit that runs this robot's existing program.
The program keeps running. The first release that you ship replaces it in the
same unit, so two programs never control the robot at once. If that release
fails, the robot rolls back to the adopted program.

Only the unit's command and working directory change: the unit starts the file
"run" in the directory of the current release. The unit file is not modified.
The override is in /etc/systemd/system/UNIT.d/90-starling.conf.

With --undo, the unit runs its original program again. This robot then installs
no releases until a unit is adopted.`,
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
	cmd.Flags().StringVar(&component, "component", "", "`name` of the component whose releases replace the program (default the only component, or app)")
	cmd.Flags().BoolVar(&undo, "undo", false, "restore the unit's original program")
	return cmd
}

// asRoot runs the command line again through sudo. This resembles systemctl, which prompts for
// authorization when it needs root.
func asRoot(ctx context.Context, c *cli.Env) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the starling executable: %w", err)
	}
	sudo, err := exec.LookPath("sudo")
	if err != nil {
		return problem.New(api.Refused, "run as root: "+c.CommandLine, "changing systemd services requires root")
	}
	c.Note("changing systemd services requires root, running: sudo %s", c.CommandLine)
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
		return problem.New(api.Usage, "sudo starling join FILE --service --adopt "+human.ShellQuote(unit), "Starling is not installed as a service on this machine: %s does not exist", setup.ConfigFile)
	}
	out := &AdoptResult{"starling.adopt/v1", setup.UnitName(unit), component, m.Path(setup.ConfigFile), undo}
	if undo {
		var err error
		if out.Component, err = m.Unadopt(ctx, out.Unit); err != nil {
			return err
		}
		return c.Result(out, func() {
			c.Print("%s runs its original program again. This robot installs no releases until a unit is adopted.", out.Unit)
			c.Hint("to adopt the unit again, run: starling adopt %s", human.ShellQuote(out.Unit))
		})
	}
	var err error
	if out.Component, err = m.Adopt(ctx, out.Unit, component); err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("Adopted %s. Its program keeps running, and is the rollback target if the first release fails.", out.Unit)
		c.Hint(firstShip)
		c.Hint("to undo the adoption, run: starling adopt %s --undo", human.ShellQuote(out.Unit))
	})
}
