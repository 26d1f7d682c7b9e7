package operatorcmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// NewOperator returns "starling operator".
func NewOperator(c *cli.Env) *cobra.Command {
	return cli.Group("operator", "Add and remove operators, each with their own key and laptop",
		operatorInvite(c), operatorLs(c), operatorRm(c), operatorJoin(c), operatorAccept(c), operatorCredential(c))
}

func operatorInvite(c *cli.Env) *cobra.Command {
	o := enroll.InviteOptions{Role: "base", Uses: 1, NoVote: true}
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Invite a colleague to become an operator",
		Long: `Create an invite for a new operator. Adding an operator takes three steps, and
no private key leaves a laptop:

  1. You run:   starling operator invite ana
  2. Ana runs:  starling operator join ana.invite
  3. You run:   starling operator accept ana KEY

Step 2 generates Ana's key and prints the command for step 3, which needs the
owner key. Until step 3, Ana's laptop is a read-only member of the swarm.`,
		Example: `  starling operator invite ana
  starling operator invite ana --text
  starling operator invite ana --expires 1d -o /media/stick/ana.invite`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return inviteOperator(cmd.Context(), c, args[0], o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.Expires, "expires", "7d", "`duration` for which the invite is valid, at most 366d")
	f.StringArrayVar(&o.Addrs, "at", nil, "`HOST:PORT` at which the other laptop can reach this node; can be repeated (default: the detected addresses)")
	f.BoolVar(&o.Text, "text", false, "print the invite as one line of text instead of writing a file")
	f.StringVarP(&o.Out, "out", "o", "", "write the invite to `file` (default NAME.invite)")
	return cmd
}

func inviteOperator(ctx context.Context, c *cli.Env, name string, o enroll.InviteOptions) error {
	if err := keystore.CheckName(name); err != nil {
		return err
	}
	if o.Out == "" && !o.Text {
		o.Out = name + ".invite"
	}
	o.Labels = []string{operator.PersonLabel + "=" + name}
	q, err := o.Request()
	if err != nil {
		return err
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	p := keystore.PeopleOf(v.Trust, v.Roster)
	if _, is := p.Find(p.Operator, name); is {
		return problem.New(api.Refused, `to replace a lost laptop, use "starling restore". To invite this person again, first run: starling operator rm `+name, "%s is already an operator", name)
	}
	if nodes := laptopsOf(v.Roster, name); len(nodes) > 0 {
		return problem.New(api.Refused, `to finish, run "starling operator accept `+name+` KEY". To start over, run: starling node revoke `+string(nodes[0].ID), "a laptop of %s has already joined as member %s", name, nodes[0].ID)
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
	})
}

// laptopsOf returns the members that belong to the named person. It omits robots and revoked
// members.
func laptopsOf(r *member.Roster, name string) []member.Member {
	return lists.Filter(r.Members, func(m member.Member) bool {
		return !m.Revoked && m.Role != member.Robot && m.Labels[operator.PersonLabel] == name
	})
}

// JoinResult is the output of "starling operator join".
type JoinResult struct {
	Schema string       `json:"schema"`
	Swarm  string       `json:"swarm"`
	Dir    string       `json:"dir"`
	Name   string       `json:"name"`
	Key    envelope.Key `json:"key"`
}

func operatorJoin(c *cli.Env) *cobra.Command {
	var links setup.Network
	cmd := &cobra.Command{
		Use:   "join FILE | TEXT | -",
		Short: "Join a swarm as an operator, using an invite",
		Long: `Generate an operator key on this laptop, protected by your own passphrase, and
join the swarm. Then print the command that an owner must run to authorize the
key.

To print that command again, repeat this command.`,
		Example: `  starling operator join ana.invite
  starling operator join ana.invite --dir ./orchard
  starling operator join ana.invite --passphrase-file secret.txt --json`,
		Args:        cobra.MinimumNArgs(1),
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return joinOperator(cmd.Context(), c, args, links) },
	}
	cli.NetworkFlags(&links, cmd)
	profile := cmd.Flags().Lookup("profile")
	profile.Usage, profile.DefValue, links.Profile = profile.Usage+" (default: the profile in the invite)", "", ""
	return cmd
}

func joinOperator(ctx context.Context, c *cli.Env, args []string, links setup.Network) error {
	i, _, err := enroll.ReadInvite(c, args)
	if err != nil {
		return err
	}
	name := i.Labels[operator.PersonLabel]
	if !enroll.IsForOperator(i) {
		return problem.New(api.Usage, "ask an operator to run: starling operator invite NAME", "this invite is for robots, not for operators")
	}
	h, err := invitedHome(c, i, name, links)
	if err != nil {
		return err
	}
	if _, err := node.SwarmOf(h.Path("node")); err != nil {
		err := h.OnFreePorts(func(env []string, started func() error) error {
			cfg, err := config.Load(h.Path(swarmdir.OperatorFile), env)
			if err != nil {
				return err
			}
			if _, err := enroll.Join(ctx, c, cfg, i, false); err != nil {
				return err
			}
			return started()
		})
		if err != nil {
			return err
		}
	}
	key, err := keystore.PublicKey(h.KeyFile(trust.RoleOperator))
	if err != nil {
		return err
	}
	return c.Result(JoinResult{"starling.operator/v1", i.Swarm, string(h), name, key}, func() {
		c.Print("This laptop has joined swarm %s, but its key is not authorized yet.\nSend this command to an owner, over a channel that proves your identity. It contains no secrets:", i.Swarm)
		c.Print("  starling operator accept %s %s", name, keystore.FormatKey(key))
		c.Hint("to start this laptop's node, run: starling agent --detach%s", c.DirFlag(h))
	})
}

// invitedHome creates the swarm directory of an invited operator, or returns the directory of an
// earlier attempt.
func invitedHome(c *cli.Env, i *join.Invite, name string, links setup.Network) (swarmdir.Dir, error) {
	h, err := c.HomeFor(swarmdir.ShortName(i.Swarm))
	if err != nil {
		return "", err
	}
	if cfg, err := config.Load(h.Path(swarmdir.OperatorFile), h.NodeEnv()); err == nil && cfg.Swarm == i.Swarm && cfg.Name == name {
		return h, nil
	}
	if h, err = c.NewHome(swarmdir.ShortName(i.Swarm)); err != nil {
		return "", err
	}
	links.Profile = cmp.Or(links.Profile, i.Profile)
	text, err := links.YAML()
	if err != nil {
		return "", err
	}
	p, err := c.Keys().NewPassphrase()
	if err != nil {
		return "", err
	}
	return h, h.Create(func(half swarmdir.Dir) error {
		if _, err := keystore.Generate(half.KeyFile(trust.RoleOperator), trust.RoleOperator, p); err != nil {
			return err
		}
		return half.WriteOperatorConfig(i.Swarm, name, text)
	})
}

func operatorAccept(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "accept NAME KEY",
		Short: "Authorize the key of an invited operator",
		Long: `Make a colleague an operator. Use the command that "starling operator join"
printed on the colleague's laptop.

The key can then start and stop rollouts, and invite and revoke members. It
cannot sign releases.` + keychange.DraftHelp,
		Example: `  starling operator accept ana 3f9a…
  starling operator accept ana 3f9a… --yes
  starling operator accept ana 3f9a… --yes --json`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.AddKey(cmd.Context(), c, trust.RoleOperator, args[0], args[1:])
		},
	}
}

func operatorRm(c *cli.Env) *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove an operator and revoke their laptops",
		Long: `Remove an operator's key from every role, and revoke that person's laptops and
spare nodes. Their invites stop working. The swarm is re-bootstrapped with the
same voters. Their revocations and rollbacks stay in force. With --stolen, those
that this laptop does not know are discarded; that also works after the removal.

This also revokes the CI credential named NAME. An owner key or a release key of
that name stays valid. To remove it, run "starling key rm ROLE NAME".` + keychange.DraftHelp,
		Example: `  starling operator rm ana
  starling operator rm ana --stolen
  starling operator rm ana --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.RemoveKey(cmd.Context(), c, trust.RoleOperator, args[0], stolen, nil)
		},
	}
	keychange.StolenFlag(cmd, &stolen)
	return cmd
}

// OperatorList is the output of "starling operator ls".
type OperatorList struct {
	Schema    string           `json:"schema"`
	Operators []listedOperator `json:"operators"`
}

type listedOperator struct {
	Name    string      `json:"name"`
	Roles   []string    `json:"roles"` // empty if the person has joined but is not accepted yet
	Laptops []member.ID `json:"laptops"`
}

func operatorLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the swarm's people with their roles and laptops",
		Example: `  starling operator ls
  starling operator ls --json
  starling operator ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: cli.WithOperator(c, func(ctx context.Context, v *operator.Operator, _ []string) error {
			out := OperatorList{"starling.operators/v1", operatorsOf(keystore.PeopleOf(v.Trust, v.Roster), v.Roster)}
			return c.Result(out, func() {
				rows := [][]string{{"NAME", "ROLES", "LAPTOPS"}}
				for _, o := range out.Operators {
					roles := cmp.Or(strings.Join(o.Roles, " "), "none (waiting for \"starling operator accept\")")
					rows = append(rows, []string{o.Name, roles, cli.OrDash(cli.JoinIDs(o.Laptops))})
				}
				c.Table(rows)
			})
		}),
	}
}

func operatorsOf(p *keystore.People, roster *member.Roster) []listedOperator {
	by := map[string]*listedOperator{}
	of := func(name string) *listedOperator {
		if by[name] == nil {
			by[name] = &listedOperator{Name: name, Roles: []string{}, Laptops: []member.ID{}}
		}
		return by[name]
	}
	for _, r := range keystore.Roles {
		for _, name := range p.Names(r.Keys(&p.Keyring).Keys) {
			of(name).Roles = append(of(name).Roles, r.Name)
		}
	}
	for _, m := range roster.Members {
		name := m.Labels[operator.PersonLabel]
		if name == "" && m.Role == member.Operator && len(p.Operator) == 1 {
			name = p.Name(p.Operator[0])
		}
		if name != "" && !m.Revoked && m.Role != member.Robot {
			of(name).Laptops = append(of(name).Laptops, m.ID)
		}
	}
	return lists.Map(slices.Sorted(maps.Keys(by)), func(name string) listedOperator { return *by[name] })
}
