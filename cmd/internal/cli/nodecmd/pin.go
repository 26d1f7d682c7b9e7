package nodecmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
)

// NewPin returns "starling pin".
func NewPin(c *cli.Env) *cobra.Command {
	var until, reason, component string
	var clear bool
	cmd := &cobra.Command{
		Use:   "pin ROBOT [VERSION]",
		Short: "Keep a robot on its current release during rollouts",
		Long: `Keep a robot on its current release. Rollouts skip a pinned robot and do not
wait for it. The robot catches up after the --until date, or after you remove
the pin with --clear. A pinned robot still rolls back if its release is rolled
back.

VERSION, if given, must be the version that the robot runs. To pin a robot to
its previous release, first run: starling rollback --only ROBOT`,
		Example: `  starling pin r07 --until 2027-10-01 --reason "customer's acceptance"
  starling pin r07 1.4
  starling pin r07 --clear`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			p := member.Pin{Reason: reason}
			if len(args) == 2 {
				p.Version = args[1]
			}
			if until != "" {
				var err error
				if p.Until, err = human.Date(until, time.Now()); err != nil {
					return problem.Usage("invalid --until " + err.Error())
				}
				if !p.Until.After(time.Now()) {
					return problem.Usage(fmt.Sprintf("invalid --until %q: expected a future date, such as %s", until, time.Now().AddDate(0, 3, 0).Format(time.DateOnly)))
				}
			}
			if clear && (len(args) == 2 || until != "" || reason != "") {
				return problem.Usage("--clear cannot be combined with VERSION, --until or --reason")
			}
			return intervene.Pin(cmd.Context(), c, member.ID(args[0]), component, p, clear)
		},
	}
	cmd.Flags().StringVar(&until, "until", "", "remove the pin on this `DATE`, such as 2027-10-01 (default: keep it until --clear)")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the pin, shown with the robot's status")
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component to pin")
	cmd.Flags().BoolVar(&clear, "clear", false, "remove the pin")
	return cmd
}
