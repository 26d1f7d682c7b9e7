// Package voterscmd implements "starling voters", which shows and chooses the swarm's voters.
package voterscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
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
	case q.TakesTurns:
		c.Print("No quorum is needed in this development swarm: %s", q.Text)
		return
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

const auto = "auto"

func newSet(c *cli.Env) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "set NODE|laptop|auto…",
		Short: "Choose the voters, even without a quorum",
		Long: `Choose the voters. The choice lasts until you change it. The command needs no
quorum, and a rollout in progress continues under the new voters.

  auto      Starling chooses base stations and robots that are usually on, and
            replaces them as they come and go. This is the default.
  laptop    This laptop votes alone. Use it if few robots are on at a time.
            Nothing advances while the laptop is offline.
  NODE…     1 to 7 members. With 4 voters the quorum is 3, and one voter may be
            offline or compromised.

The previous voters follow the new ones as soon as they meet any member that
knows of the change. If they have no quorum now, this laptop continues from the
newest decision that an online member knows, and prompts for confirmation.`,
		Example: `  starling voters set laptop
  starling voters set base-1 r03 r04 r09
  starling voters set auto`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return set(cmd.Context(), c, args, dryRun) },
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the consequences without changing anything")
	return cmd
}

func set(ctx context.Context, c *cli.Env, args []string, dryRun bool) error {
	words := strings.FieldsFunc(strings.Join(args, ","), func(r rune) bool { return r == ',' || r == ' ' })
	names := lists.Map(words, func(name string) member.ID { return member.ID(name) })
	switch {
	case len(names) == 0, len(names) > 1 && slices.Contains(names, auto):
		return problem.New(api.Usage, "to list the members, run: starling node ls", "expected either auto or the names of members")
	case names[0] == auto:
		names = nil
	}
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	out, err := v.Client.SetVoters(ctx, node.VotersRequest{Names: names, DryRun: true})
	if err != nil {
		return err
	}
	risks := describeRisks(out, v.Status)
	for _, text := range risks {
		c.Warn("%s", text)
	}
	if out.Changed && !dryRun {
		if len(risks) > 0 {
			if err := c.Confirm("Change the voters?"); err != nil {
				return err
			}
		}
		if out, err = v.SetVoters(ctx, names); err != nil {
			return err
		}
	}
	return c.Result(out, func() {
		c.Print("%s", describeVoters(out, v.Status.Self.ID))
		for _, r := range v.Status.Open() {
			if out.Carried && r.StatusValue() != order.RollingOff {
				c.Print("Rollout %d (%s %s) continues under the new voters.", r.ID, r.Component, &r.Release)
			}
		}
		if dryRun {
			c.Print("Dry run: nothing was changed.")
		} else if !out.Changed {
			c.Print("Nothing was changed: the swarm has these voters already.")
		}
	})
}

// describeVoters states the voters and what the choice means.
func describeVoters(out *node.VotersChange, self member.ID) string {
	names := cli.JoinIDs(out.Voters)
	switch {
	case !out.Fixed && len(out.Laptops) > 0:
		return fmt.Sprintf("Starling chooses the voters, starting with %s. Keep the laptop on until robots have replaced it.", names)
	case !out.Fixed:
		return fmt.Sprintf("Starling chooses the voters, starting with %s. Nothing advances while most of them are off.", names)
	case len(out.Voters) == 1 && out.Voters[0] == self:
		return "This laptop is the only voter. Nothing advances while it is offline; robots keep running, and can still roll back."
	case len(out.Voters) == 1:
		return fmt.Sprintf("%s is the only voter. Nothing advances while it is offline, and no other member checks its decisions.", names)
	}
	return fmt.Sprintf("The voters are %s. Nothing advances unless %d of them are online, and offline voters are not replaced.", names, out.Need)
}

// describeRisks lists what the user should know before the change.
func describeRisks(out *node.VotersChange, s *node.Status) (risks []string) {
	if !out.Changed {
		return nil
	}
	if out.KnownUntil != nil {
		risks = append(risks, fmt.Sprintf("the current voters have no quorum; anything that they decided after %s is lost", out.KnownUntil.Local().Format(time.DateTime)))
	}
	quorum := len(out.Voters)-len(out.Offline) >= out.Need
	if !quorum {
		risks = append(risks, fmt.Sprintf("the new voters have no quorum (offline: %s); keep this laptop on until they have one", cli.JoinIDs(out.Offline)))
	}
	if !out.Carried && s.Rollout != nil && s.Order.Level >= feature.CarriedState {
		risks = append(risks, "no online member has the voters' whole state; partial rollouts and fallback releases that this laptop has missed are dropped")
	}
	if len(out.Outdated) > 0 {
		risks = append(risks, fmt.Sprintf("voters with an older Starling may replace offline voters despite this choice; update Starling on %s", cli.JoinIDs(out.Outdated)))
	}
	for _, r := range s.Open() {
		switch {
		case out.Carried, r.StatusValue() == order.RollingOff: // the release is blocked, so the rollback goes on
		case r.StatusValue() == order.Running && quorum:
			risks = append(risks, fmt.Sprintf("rollout %d (%s %s) starts again under a new number; updated robots keep the release", r.ID, r.Component, &r.Release))
		default:
			risks = append(risks, fmt.Sprintf("rollout %d (%s %s) ends; updated robots keep the release until you start it again or roll it back", r.ID, r.Component, &r.Release))
		}
	}
	return risks
}
