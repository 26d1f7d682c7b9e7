package operatorcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func operatorInvite(c *cli.Env) *cobra.Command {
	o := enroll.InviteOptions{Role: "base", Uses: 1, NoVote: true}
	var operatorOnly, wait bool
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Invite a colleague, who can then ship releases",
		Long: `Add a colleague with one command on each laptop. No private key leaves a laptop:

  1. You run:   starling operator invite ana
  2. Ana runs:  starling operator join ana.invite

On a terminal, your command waits until Ana has joined. It then shows the
fingerprints of her keys, which you compare with her screen and confirm with your
owner key. If you do not wait, confirm later with "starling operator accept ana".
Until then, Ana's laptop is a read-only member of the swarm.

Ana becomes an operator and an owner, so she can sign releases, and change keys
and secrets. With --operator-only, she controls rollouts but signs no releases.`,
		Example: `  starling operator invite ana
  starling operator invite ana --text --operator-only
  starling operator invite ana --expires 1d -o /media/stick/ana.invite`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			name, waits := args[0], shouldWait(c, cmd, wait)
			if o.Labels = []string{operator.PersonLabel + "=" + name}; operatorOnly {
				o.Labels = append(o.Labels, shipsLabel+"=no")
			}
			if err := inviteOperator(cmd.Context(), c, name, o, waits); err != nil || !waits {
				return err
			}
			return awaitAndAccept(cmd.Context(), c, name)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Expires, "expires", "7d", "`duration` for which the invite is valid, at most 366d")
	f.StringArrayVar(&o.Addrs, "at", nil, "`HOST:PORT` at which the other laptop can reach this node; can be repeated (default: the detected addresses)")
	f.BoolVar(&o.Text, "text", false, "print the invite as one line of text instead of writing a file")
	f.StringVarP(&o.Out, "out", "o", "", "write the invite to `file` (default NAME.invite)")
	f.BoolVar(&operatorOnly, "operator-only", false, "grant no owner key, so that an owner must sign the colleague's releases")
	f.BoolVar(&wait, "wait", false, "wait until the colleague has joined, and then confirm the keys (the default on a terminal, without --yes)")
	return cmd
}

// shipsLabel is set to "no" on the invite and the laptop of a person who is to get no owner key.
const shipsLabel = "ships"

// shouldWait returns the value of --wait, or its default. Without a person, nobody could compare the fingerprints.
func shouldWait(c *cli.Env, cmd *cobra.Command, flag bool) bool {
	if cmd.Flags().Changed("wait") {
		return flag
	}
	return cli.Attended(c) && !c.Yes
}

func inviteOperator(ctx context.Context, c *cli.Env, name string, o enroll.InviteOptions, waits bool) error {
	if err := keystore.CheckName(name); err != nil {
		return err
	}
	if o.Out == "" && !o.Text {
		o.Out = name + ".invite"
	}
	q, err := o.Request()
	if err != nil {
		return err
	}
	if _, err := c.Client(); err != nil { // it may prompt, which must not count towards the timeout
		return err
	}
	ctx, cancel := cli.WithDefaultTimeout(ctx, c, cli.CallTimeout)
	defer cancel()
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	p := keystore.PeopleOf(v.Trust, v.Roster)
	if _, is := p.Find(p.Operator, name); is {
		return problem.New(api.Refused, `to replace a lost laptop, use "starling restore". To invite this person again, first run: starling operator rm `+name, "%s is already an operator", name)
	}
	if nodes := laptopsOf(v.Roster, name); len(nodes) > 0 {
		return problem.New(api.Refused, `to finish, run "starling operator accept `+name+`". To start over, run: starling node revoke `+string(nodes[0].ID), "a laptop of %s has already joined as member %s", name, nodes[0].ID)
	}
	if m := v.Roster.ByID(member.ID(name)); m != nil && m.Role == member.Robot {
		return problem.New(api.Refused, "choose another name for the person", "%s is the name of a robot", name)
	}
	i, err := v.Client.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.Write(i)
	if err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("The invite admits one laptop and expires at %s. Keep this laptop's agent running.\nAsk %s to run:", i.Expires.Local().Format("2006-01-02 15:04"), name)
		c.Print("  starling operator join %s", cmp.Or(out.Text, human.ShellQuote(out.File)))
		if !waits {
			c.Hint("when %s has joined, confirm the keys: starling operator accept %[1]s", name)
		}
	})
}
