// Package voterscmd implements "starling voters", which shows and chooses the swarm's voters.
package voterscmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Result is the output of "starling voters".
type Result struct {
	Schema string      `json:"schema"`
	Quorum node.Quorum `json:"quorum"`
}

// New returns "starling voters".
func New(c *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "voters",
		Short: "Show or choose the members that agree on rollouts",
		Long: `Show the voters, why they vote, and whether a quorum of them is online. A rollout
starts and advances only while there is a quorum.`,
		Example: `  starling voters
  starling voters set laptop`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			s, err := cl.Status(ctx)
			if err != nil {
				return err
			}
			all, err := cl.Nodes(ctx)
			if err != nil {
				return err
			}
			return c.Result(Result{Schema: "starling.voters/v1", Quorum: s.Quorum}, func() { printVoters(c, &s.Quorum, all.Nodes) })
		}),
	}
	cmd.AddCommand(newSet(c))
	return cmd
}

func printVoters(c *cli.Env, q *node.Quorum, nodes []node.NodeView) {
	rows := [][]string{{"VOTER", "STATE", "WHY"}}
	for _, w := range slices.SortedFunc(slices.Values(q.Voters), func(a, b node.Voter) int { return cmp.Compare(a.ID, b.ID) }) {
		state, role := "offline", ""
		if w.Alive {
			state = "online"
		}
		if w.Alive && w.Leader && q.OK {
			state = "online, leader"
		}
		if i := slices.IndexFunc(nodes, func(n node.NodeView) bool { return n.Index == w.Index && !n.Revoked }); i >= 0 {
			role = nodes[i].Role
		}
		rows = append(rows, []string{string(w.ID), state, reason(q.Fixed, role)})
	}
	if len(q.Voters) > 0 {
		c.Table(rows)
	}
	switch {
	case q.OK:
		c.Print("Quorum: yes (%d of %s online, %d needed)", q.Alive, human.Count(len(q.Voters), "voter"), q.Need)
	case len(q.Voters) == 0:
		c.Print("No voters yet: %s", q.Text)
	default:
		c.Print("Quorum: no (%d of %s online, %d needed)", q.Alive, human.Count(len(q.Voters), "voter"), q.Need)
	}
	if !q.OK {
		c.Hint("switch on the missing voters, or choose others on the operator's laptop: starling voters set laptop")
	}
}

// reason explains why a member with the given role votes. The role of a revoked member is "".
func reason(fixed bool, role string) string {
	switch {
	case role == "":
		return "revoked; waiting for a replacement"
	case fixed:
		return "chosen by the operator"
	case role == member.Base.String():
		return "auto: base stations are preferred"
	case role == member.Operator.String():
		return "auto: too few robots were online"
	}
	return "auto: it was online when a voter was needed"
}
