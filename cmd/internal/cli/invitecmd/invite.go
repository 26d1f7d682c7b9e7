package invitecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
)

// NewInvite returns "starling invite".
func NewInvite(c *cli.Env) *cobra.Command {
	var o enroll.InviteOptions
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Create an invite that lets robots join the swarm",
		Long: `Create an invite. Anyone who has it can join the swarm until it expires or is
used up, so keep it secret. Copy the file to the robot over SSH or on a USB
drive. With --text, the invite is one line to paste or type on the robot.

Robots that join get the invite's labels. Releases and rollout plans use labels
to select robots.`,
		Example: `  starling invite --model mk1 -o invite.json
  starling invite --uses 6 --text
  starling invite --role base --at 192.168.4.1:7947`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runInvite(cmd.Context(), c, o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.Model, "model", "", "set the robots' label \"model\" to this `value`")
	f.StringVar(&o.Site, "site", "", "set the robots' label \"site\" to this `value`")
	f.StringVar(&o.Role, "role", "", "set the robots' label \"role\" to this `value`, such as \"hil\" for bench robots; the value \"base\" invites a base station, which runs no program")
	f.StringArrayVar(&o.Labels, "label", nil, "set another label, as `KEY=VALUE` (can be repeated)")
	f.IntVar(&o.Uses, "uses", 1, "`number` of robots that may use the invite")
	f.BoolVar(&o.NoVote, "no-vote", false, "never make these robots voters (for robots that are rarely online)")
	o.DeliveryFlags(cmd)
	cmd.AddCommand(inviteLs(c), inviteRm(c))
	cli.AliasFlags(cmd, map[string]string{"not-deciding": "no-vote"})
	return cmd
}

func runInvite(ctx context.Context, c *cli.Env, o enroll.InviteOptions) error {
	q, err := o.Request()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	i, err := cl.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.Write(i)
	if err != nil {
		return err
	}
	return c.Result(out, func() { enroll.PrintInvite(c, &out) })
}
