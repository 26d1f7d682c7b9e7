package nodecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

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
		Short: "Keep a robot on the release that it runs, whatever is rolled out",
		Long: `Keep a robot on the release that it runs. Rollouts pass it by and do not wait for it, and
it does not catch up before --until, or --clear. What is taken back it leaves all the same.

VERSION, if named, must be what it runs: to bring it back to an older one first, on the
robot: starling rollback --local`,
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
					return problem.Usage("--until " + err.Error())
				}
				if !p.Until.After(time.Now()) {
					return problem.Usage(fmt.Sprintf("--until %q: want a day to come, such as %s", until, time.Now().AddDate(0, 3, 0).Format(time.DateOnly)))
				}
			}
			if clear && (len(args) == 2 || until != "" || reason != "") {
				return problem.Usage("--clear takes the pin away; it takes nothing but the robot")
			}
			return runPin(cmd.Context(), c, member.ID(args[0]), component, p, clear)
		},
	}
	cmd.Flags().StringVar(&until, "until", "", "the `DAY` on which it ends, such as 2027-10-01 (default when it is cleared)")
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "which part of the robot's software")
	cmd.Flags().BoolVar(&clear, "clear", false, "let it go on with the others")
	return cmd
}

func runPin(ctx context.Context, c *cli.Env, id member.ID, component string, p member.Pin, clear bool) error {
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
		return setPin(ctx, c, cl, id, component, "", fmt.Sprintf("%s goes on with the others", id))
	}
	runs := ""
	for _, r := range w.Reports {
		if r.Component == component && r.Running != nil {
			runs = r.Running.Version
		}
	}
	switch {
	case runs == "":
		return problem.New(api.Refused, "starling node show "+string(id), "it is not known what %s runs of %s, so it cannot be kept on it", id, component)
	case p.Version != "" && p.Version != runs:
		return problem.New(api.Refused, fmt.Sprintf("on the robot, to go back one step first: starling rollback --local; to keep it on what it runs: starling pin %s", id),
			"%s runs %s %s, and a pin keeps a robot where it is", id, component, runs)
	}
	p.Version = runs
	if label := p.Label(); len(label) > 64 {
		return problem.Usage(fmt.Sprintf("--reason: %d bytes too long", len(label)-64))
	}
	if operator.MayIgnorePins(w) {
		c.Note("warning: starling on %s is older than this one and may not know pins: until it is updated there, %s may go on with the others", id, id)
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
