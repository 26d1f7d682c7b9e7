package nodecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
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
its previous release, first run on the robot: starling rollback --local`,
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
			return Pin(cmd.Context(), c, member.ID(args[0]), component, p, clear)
		},
	}
	cmd.Flags().StringVar(&until, "until", "", "remove the pin on this `DATE`, such as 2027-10-01 (default: keep it until --clear)")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the pin, shown with the robot's status")
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component to pin")
	cmd.Flags().BoolVar(&clear, "clear", false, "remove the pin")
	return cmd
}

// Pin pins a robot to the release of a component that it runs. If clear is set, it removes the pin.
func Pin(ctx context.Context, c *cli.Env, id member.ID, component string, p member.Pin, clear bool) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	w, err := cl.Node(ctx, id)
	if err != nil {
		return err
	}
	if clear {
		return setPin(ctx, c, cl, id, component, "", fmt.Sprintf("%s is no longer pinned", id))
	}
	runs := ""
	for _, r := range w.Reports {
		if r.Component == component && r.Running != nil && (component != fleetconfig.Component || r.Running.Counter > 0) {
			runs = r.Running.Version
		}
	}
	switch {
	case runs == "":
		return problem.New(api.Refused, "starling node show "+string(id), "cannot pin %s: it has not reported a release of %s", id, component)
	case p.Version != "" && p.Version != runs:
		return problem.New(api.Refused, fmt.Sprintf("to use the previous release, first run on the robot: starling rollback --local; to pin the current release: starling pin %s", id),
			"cannot pin %s to %s: it runs %s %s, and a pin does not change the release", id, p.Version, component, runs)
	}
	p.Version = runs
	if label := p.Label(); len(label) > 64 {
		return problem.Usage(fmt.Sprintf("invalid --reason: too long by %s", cli.Plural(len(label)-64, "byte")))
	}
	if operator.MayIgnorePins(w) {
		c.Note("warning: %s runs an older version of Starling that may not support pins; until you update Starling there, %s may still install new releases", id, id)
	}
	return setPin(ctx, c, cl, id, component, p.Label(), fmt.Sprintf("%s is %s", id, p))
}

func setPin(ctx context.Context, c *cli.Env, cl *api.Client, id member.ID, component, label, text string) error {
	out, err := cl.SetLabels(ctx, id, map[string]string{member.PinLabel(component): label})
	if err != nil {
		return err
	}
	out.Text = text
	return c.Result(out, func() { c.Print("%s", text) })
}
