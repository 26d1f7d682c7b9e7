package operatorcmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/operator"
)

// NewOperator returns "starling operator".
func NewOperator(c *cli.Env) *cobra.Command {
	return cli.Group("operator", "Add and remove operators, each with their own key and laptop",
		operatorInvite(c), operatorLs(c), operatorRm(c), operatorJoin(c), operatorAccept(c), operatorCredential(c))
}

// laptopsOf returns the members that belong to the named person. It omits robots and revoked
// members.
func laptopsOf(r *member.Roster, name string) []member.Member {
	return lists.Filter(r.Members, func(m member.Member) bool {
		return !m.Revoked && m.Role != member.Robot && m.Labels[operator.PersonLabel] == name
	})
}

func operatorRm(c *cli.Env) *cobra.Command {
	var stolen bool
	var after []string
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a person with all their keys and laptops",
		Long: `Remove all keys of a person, including an owner key, and revoke that person's
laptops and spare nodes. Their invites stop working. The command then lists what
remains to do, such as changing secrets, or removing the person from other swarms.

The swarm is re-bootstrapped with the same voters. The person's revocations and
rollbacks stay in force. With --stolen, those that this laptop does not know are
discarded; that also works after the removal.

If NAME is a CI credential, the command revokes it, and keeps its release key. To
remove a single key, run "starling key rm ROLE NAME".` + keychange.DraftHelp,
		Example: `  starling operator rm ana
  starling operator rm ana --stolen
  starling operator rm ana --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return keychange.RemovePerson(cmd.Context(), c, args[0], stolen, after)
		},
	}
	keychange.StolenFlag(cmd, &stolen)
	cmd.Flags().StringArrayVar(&after, "after", nil, "if a stolen key has the role release, withdraw only what it has signed after this `RELEASE` of its component (can be repeated)")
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
