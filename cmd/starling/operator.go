package main

import (
	"cmp"
	"context"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

func (c *cli) operatorCommand() *cobra.Command {
	return group("operator", "Let colleagues run the swarm, each with keys and a laptop of their own",
		c.operatorInvite(), c.operatorLs(), c.operatorRm(), c.operatorJoin(), c.operatorAccept())
}

func (c *cli) operatorInvite() *cobra.Command {
	o := inviteOptions{role: "base", uses: 1, noVote: true}
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Invite a colleague",
		Long: `Write an invite for a colleague. It takes three steps, and no secret key leaves a laptop:

  here:    starling operator invite ana
  there:   starling operator join ana.invite    makes her key, and prints a line
  here:    starling operator accept ana KEY     that line; it takes the owner's key

Until then her laptop is a member that can look, and do nothing.`,
		Example: `  starling operator invite ana
  starling operator invite ana --text
  starling operator invite ana --expires 1d -o /media/stick/ana.invite`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return c.inviteOperator(cmd.Context(), args[0], o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.expires, "expires", "7d", "how long it counts, up to 30d")
	f.StringArrayVar(&o.addrs, "at", nil, "`HOST:PORT` at which the other laptop reaches this node; may be repeated (default what it knows of itself)")
	f.BoolVar(&o.text, "text", false, "print it as one line of text, and write no file")
	f.StringVarP(&o.out, "out", "o", "", "the `file` to write (default NAME.invite)")
	return cmd
}

func (c *cli) inviteOperator(ctx context.Context, name string, o inviteOptions) error {
	if err := personName(name); err != nil {
		return err
	}
	if o.out == "" && !o.text {
		o.out = name + ".invite"
	}
	if err := o.checkOut(); err != nil {
		return err
	}
	o.labels = []string{operator.PersonLabel + "=" + name}
	q, err := o.request()
	if err != nil {
		return err
	}
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	p := peopleOf(v.Trust, v.Roster)
	if _, is := p.find(p.Operator, name); is {
		return problem(api.Refused, "for a laptop that is lost: starling restore; or: starling operator rm "+name+", and this again", "%s is an operator already", name)
	}
	if nodes := laptopsOf(v.Roster, name); len(nodes) > 0 {
		return problem(api.Refused, "starling operator accept "+name+" KEY; or to begin again: starling node revoke "+string(nodes[0].ID), "a laptop of %s has joined already, as %s", name, nodes[0].ID)
	}
	i, err := v.Client.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.handOut(i)
	if err != nil {
		return err
	}
	return c.answer(out, func() {
		c.say("It lets one laptop in until %s, while the agent here runs. On that of %s:", i.Expires.Local().Format("2006-01-02 15:04"), name)
		c.say("  starling operator join %s", cmp.Or(out.Text, human.ShellQuote(out.File)))
	})
}

// laptopsOf are the members that are a person's.
func laptopsOf(r *member.Roster, name string) (all []member.Member) {
	for _, m := range r.Members {
		if !m.Revoked && m.Role != member.Robot && m.Labels[operator.PersonLabel] == name {
			all = append(all, m)
		}
	}
	return all
}

// joinedOperator is what operator join did.
type joinedOperator struct {
	Schema string       `json:"schema"`
	Swarm  string       `json:"swarm"`
	Dir    string       `json:"dir"`
	Name   string       `json:"name"`
	Key    envelope.Key `json:"key"`
}

func (c *cli) operatorJoin() *cobra.Command {
	var links linkOptions
	cmd := &cobra.Command{
		Use:   "join FILE | TEXT | -",
		Short: "Follow an invite for a colleague, on your own laptop",
		Long: `Make an operator's key on this laptop, under a passphrase of your own, join the swarm, and
print the line with which an owner makes that key count. Typed again, it prints the line again.`,
		Example: `  starling operator join ana.invite
  starling operator join ana.invite --dir ./orchard
  starling operator join ana.invite --passphrase-file secret.txt --json`,
		Args:        cobra.MinimumNArgs(1),
		Annotations: endless,
		RunE:        func(cmd *cobra.Command, args []string) error { return c.joinOperator(cmd.Context(), args, links) },
	}
	links.flags(cmd)
	profile := cmd.Flags().Lookup("profile")
	profile.Usage, profile.DefValue, links.profile = profile.Usage+" (default what the invite names)", "", ""
	return cmd
}

func (c *cli) joinOperator(ctx context.Context, args []string, links linkOptions) error {
	i, _, err := c.invited(args)
	if err != nil {
		return err
	}
	name := i.Labels[operator.PersonLabel]
	if !forOperator(i) {
		return problem(api.Usage, "ask for one from: starling operator invite NAME", "this invite is for robots")
	}
	h, err := c.invitedHome(i, name, links)
	if err != nil {
		return err
	}
	if _, err := node.SwarmOf(h.path("node")); err != nil {
		cfg, err := config.Load(h.path(operatorFile), os.Environ())
		if err != nil {
			return err
		}
		if _, err := c.joinOnce(ctx, cfg, i, false); err != nil {
			return err
		}
	}
	key, err := publicKey(h.keyFile(operatorRole))
	if err != nil {
		return err
	}
	return c.answer(joinedOperator{"starling.operator/v1", i.Swarm, string(h), name, key}, func() {
		c.say("This laptop has joined %s. Send this line back, by a way that shows it is yours; it holds no secret:", i.Swarm)
		c.say("  starling operator accept %s %s", name, keyText(key))
		c.next("starling agent%s", c.dirFlag(h))
	})
}

// forOperator reports whether an invite is one of starling operator invite.
func forOperator(i *join.Invite) bool {
	return i.Labels[operator.PersonLabel] != "" && i.Role == member.Base && i.NoVote && i.Uses == 1
}

// invitedHome makes the home of a colleague, or finds that of an earlier try.
func (c *cli) invitedHome(i *join.Invite, name string, links linkOptions) (home, error) {
	h, err := c.homeFor(shortName(i.Swarm))
	if err != nil {
		return "", err
	}
	if cfg, err := config.Load(h.path(operatorFile), os.Environ()); err == nil && cfg.Swarm == i.Swarm && cfg.Name == name {
		return h, nil
	}
	if h, err = c.newHome(shortName(i.Swarm)); err != nil {
		return "", err
	}
	if links.profile == "" {
		links.profile = i.Profile
	}
	text, err := links.yaml()
	if err != nil {
		return "", err
	}
	p, err := c.newPassphrase()
	if err != nil {
		return "", err
	}
	return h, h.createWhole(func(half home) error {
		if _, err := newKey(half.keyFile(operatorRole), trust.RoleOperator, p); err != nil {
			return err
		}
		return half.writeOperator(i.Swarm, name, text)
	})
}

func (c *cli) operatorAccept() *cobra.Command {
	return &cobra.Command{
		Use:   "accept NAME KEY",
		Short: "Make the key of a colleague count who has joined",
		Long: `Make a colleague an operator, by the line that starling operator join has printed there. From
then on that key starts and stops rollouts, invites and revokes. It signs no release.` + draftHelp,
		Example: `  starling operator accept ana 3f9a…
  starling operator accept ana 3f9a… --yes
  starling operator accept ana 3f9a… --yes --json`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.addKey(cmd.Context(), operatorRole, args[0], args[1:])
		},
	}
}

func (c *cli) operatorRm() *cobra.Command {
	var stolen bool
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Take a colleague's operator's key out, and revoke that person's laptops",
		Long: `Take an operator's key out of every role, and revoke that person's laptops and spare nodes;
their invites let nobody in. The swarm starts anew, with the same deciding robots. An owner's
key of the same person stays: starling key rm owner NAME.` + draftHelp,
		Example: `  starling operator rm ana
  starling operator rm ana --stolen
  starling operator rm ana --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.removeKey(cmd.Context(), operatorRole, args[0], stolen)
		},
	}
	stolenFlag(cmd, &stolen)
	return cmd
}

// listedOperators is what operator ls shows.
type listedOperators struct {
	Schema    string           `json:"schema"`
	Operators []listedOperator `json:"operators"`
}

type listedOperator struct {
	Name    string      `json:"name"`
	Roles   []string    `json:"roles"` // none: has joined, and is not accepted yet
	Laptops []member.ID `json:"laptops"`
}

func (c *cli) operatorLs() *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the people of the swarm, their roles and their laptops",
		Example: `  starling operator ls
  starling operator ls --json
  starling operator ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := c.look(cmd.Context())
			if err != nil {
				return err
			}
			defer v.Client.Close()
			out := listedOperators{"starling.operators/v1", operatorsOf(peopleOf(v.Trust, v.Roster), v.Roster)}
			return c.answer(out, func() {
				rows := [][]string{{"NAME", "ROLES", "LAPTOPS"}}
				for _, o := range out.Operators {
					roles := strings.Join(o.Roles, " ")
					if roles == "" {
						roles = "none: waits for starling operator accept"
					}
					rows = append(rows, []string{o.Name, roles, orDash(idWords(o.Laptops))})
				}
				c.table(rows)
			})
		},
	}
}

func operatorsOf(p *people, roster *member.Roster) (all []listedOperator) {
	by := map[string]*listedOperator{}
	of := func(name string) *listedOperator {
		if by[name] == nil {
			by[name] = &listedOperator{Name: name, Roles: []string{}, Laptops: []member.ID{}}
		}
		return by[name]
	}
	for _, r := range keyRoles {
		for _, name := range p.names(r.keys(&p.Keyring).Keys) {
			of(name).Roles = append(of(name).Roles, r.name)
		}
	}
	for _, m := range roster.Members {
		name := m.Labels[operator.PersonLabel]
		if name == "" && m.Role == member.Operator && len(p.Operator) == 1 {
			name = p.name(p.Operator[0])
		}
		if name != "" && !m.Revoked && m.Role != member.Robot {
			of(name).Laptops = append(of(name).Laptops, m.ID)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(by)) {
		all = append(all, *by[name])
	}
	return all
}
