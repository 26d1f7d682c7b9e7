package recovercmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// defaultVoters is the number of voters after a recovery, if enough robots are online.
const defaultVoters = 4

type recoverOptions struct {
	gone, moved, dryRun bool
	confirm             string
}

// RecoverResult is the output of "starling recover", also with --dry-run.
type RecoverResult struct {
	Schema   string      `json:"schema"`
	Here     []member.ID `json:"here"`
	Away     []member.ID `json:"away"`
	Revoked  bool        `json:"revoked"` // the members in Away are revoked
	Deciding []member.ID `json:"deciding"`
	Ends     []uint64    `json:"ends"` // IDs of the rollouts that the recovery ends
	Done     bool        `json:"done"`

	voters []order.Voter
}

// NewRecover returns "starling recover".
func NewRecover(c *cli.Env) *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover from a permanent loss of quorum, or split the swarm",
		Long: `Re-bootstrap the swarm with the robots that are online now. The command asks
what has happened, shows its plan, and requires you to type the swarm's name.

Programs keep running. The swarm state is kept as far as this node knows it. Any
rollout in progress ends.

If the voters are only switched off, use "starling voters set" instead.

Use --gone if too many voters are permanently lost. Other robots become voters.
A lost member that returns later follows the new voters.

Use --moved if a part of the swarm moves away permanently. All members that are
offline now are revoked, so that the two parts can never merge. Run the same
command in the other part, from a different operator's laptop.`,
		Example: `  starling recover
  starling recover --gone --dry-run
  starling recover --moved --confirm orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRecover(cmd.Context(), c, o) },
	}
	f := cmd.Flags()
	f.BoolVar(&o.gone, "gone", false, "replace voters that are permanently lost")
	f.BoolVar(&o.moved, "moved", false, "split the swarm permanently, and revoke all offline members")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the recovery plan without changing anything")
	f.StringVar(&o.confirm, "confirm", "", "confirm with the swarm's `name` instead of at a prompt (--yes is not sufficient)")
	cmd.MarkFlagsMutuallyExclusive("gone", "moved")
	return cmd
}

func runRecover(ctx context.Context, c *cli.Env, o recoverOptions) error {
	a, err := keychange.Begin(ctx, c, false)
	if err != nil {
		return err
	}
	v := a.Operator
	if err := v.CheckBootstrapped(); err != nil {
		return err
	}
	if err := promptForScenario(c, v, &o); err != nil {
		return err
	}
	nodes, err := v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	r, err := planRecovery(v, nodes.Nodes, o.moved)
	if err != nil {
		return err
	}
	if !c.JSON {
		printRecovery(c, v, r)
	}
	if o.dryRun {
		return c.Result(r, func() { c.Print("Dry run: nothing was changed.") })
	}
	if err := confirmName(c, swarmdir.ShortName(v.Status.Swarm), v.Status.Swarm, o.confirm); err != nil {
		return err
	}
	key, err := c.Keys().Open(a.Home, trust.RoleOperator)
	if err != nil {
		return err
	}
	if err := keychange.CheckOperatorKey(v, key); err != nil {
		return err
	}
	own := a.OwnNodeKey()
	next := node.Successors{Trust: v.Trust, Voters: r.voters, Reason: "recovered by the operator", Keys: []ed25519.PrivateKey{key}, Node: own, Members: func(all []member.Member) {
		for i, m := range all {
			all[i].Revoked = m.Revoked || r.Revoked && slices.Contains(r.Away, m.ID) && m.Key != own
		}
	}}
	if err := v.Rebootstrap(ctx, next, false); err != nil {
		return a.ExplainConflict(ctx, err)
	}
	r.Done = true
	return c.Result(r, func() {
		c.Print("The swarm is re-bootstrapping with the new voters.")
		c.Hint("to check the result, run: starling status")
	})
}

func promptForScenario(c *cli.Env, v *operator.Operator, o *recoverOptions) error {
	if o.gone || o.moved {
		return nil
	}
	answer, err := c.AskOptional(v.Status.Quorum.Text + ".\nIf the voters are only switched off, run instead: starling voters set laptop\nWhat has happened?\n  1  Too many voters are permanently lost\n  2  A part of the swarm is moving away permanently\nEnter 1 or 2: ")
	if o.gone, o.moved = answer == "1", answer == "2"; err == nil && !o.gone && !o.moved {
		return problem.New(api.Usage, "add --gone if voters are permanently lost, or --moved if a part of the swarm is moving away; if the voters are only switched off, run: starling voters set laptop", "nothing was changed: no recovery scenario was selected")
	}
	return err
}

// planRecovery selects the new voters among the online robots, preferring current voters.
func planRecovery(v *operator.Operator, nodes []node.NodeView, moved bool) (*RecoverResult, error) {
	r := &RecoverResult{Schema: "starling.recovery/v1", Here: []member.ID{}, Away: []member.ID{}, Revoked: moved, Ends: []uint64{}}
	var current, others []order.Voter
	for _, n := range nodes {
		m := v.Roster.At(n.Index)
		switch here := n.Self || n.Online(); {
		case m == nil || m.Labels[node.SpareLabel] != "":
			continue
		case !here:
			r.Away = append(r.Away, n.ID)
			continue
		case m.Role == member.Operator || m.NoVote || n.Relayed:
		case n.Voter:
			current = append(current, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		default:
			others = append(others, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
		r.Here = append(r.Here, n.ID)
	}
	r.voters = append(current, others...)
	r.voters = r.voters[:min(len(r.voters), defaultVoters)]
	slices.SortFunc(r.voters, func(a, b order.Voter) int { return int(a.Member) - int(b.Member) })
	r.Deciding = lists.Map(r.voters, func(s order.Voter) member.ID { return member.ID(s.Server) })
	slices.Sort(r.Here)
	slices.Sort(r.Away)
	slices.Sort(r.Deciding)
	for _, o := range v.Status.Open() {
		r.Ends = append(r.Ends, o.ID)
	}
	switch {
	case len(r.voters) == 0 && slices.ContainsFunc(nodes, func(n node.NodeView) bool { return n.Relayed && !n.Self }):
		return nil, problem.New(api.Refused, "switch on a robot or base station that accepts connections, and wait until it is online in: starling node ls", "cannot recover: the members that are online are relayed or not allowed to vote")
	case len(r.voters) == 0:
		return nil, problem.New(api.Refused, "power on some robots, and wait until they are online in: starling node ls; or run: starling voters set laptop", "cannot recover: no robot that is allowed to vote is online")
	case !moved && v.Status.Quorum.OK && v.Status.Alarm == "":
		return nil, problem.New(api.Refused, "to remove a single robot that is permanently lost, run: starling node revoke NAME", "no recovery is needed: %s", v.Status.Quorum.Text)
	case moved && len(r.Away) == 0:
		return nil, problem.New(api.Refused, "run the command again after the other part has left. To remove single members, run: starling node revoke NAME", "cannot split the swarm: all members are still online")
	}
	return r, nil
}

func printRecovery(c *cli.Env, v *operator.Operator, r *RecoverResult) {
	away := "stay members, and follow the new voters if they return"
	if r.Revoked {
		away = "REVOKED, and need a new invite to join again"
	}
	rows := [][]string{{"GROUP", "AFTER RECOVERY", "MEMBERS"}, {"online", "stay members", cli.JoinIDs(r.Here)}}
	if len(r.Away) > 0 {
		rows = append(rows, []string{"offline", away, cli.JoinIDs(r.Away)})
	}
	quorum := fmt.Sprintf("quorum: %d of %s", order.Quorum(len(r.Deciding)), human.Count(len(r.Deciding), "voter"))
	c.Table(append(rows, []string{"new voters", quorum, cli.JoinIDs(r.Deciding)}))
	for _, o := range v.Status.Open() {
		c.Print("The recovery will %s.", keychange.DescribeEnd(v, o))
	}
}

// confirmName requires the user to confirm by giving the swarm's name. If the parameter given is
// empty, it prompts for the name.
func confirmName(c *cli.Env, name, swarm, given string) (err error) {
	if given == "" {
		f, ok := c.Terminal()
		if !ok {
			return problem.New(api.Usage, "add --confirm "+name, "nothing was changed: confirmation is required, but there is no terminal")
		}
		if given, err = c.ReadLine(f, fmt.Sprintf("To confirm, type the swarm's name (%s): ", name)); err != nil {
			return err
		}
	}
	if given = strings.TrimSpace(given); given != name && given != swarm {
		return problem.New(api.Usage, "to check which swarm you are connected to, run: starling status", "nothing was changed: the swarm's name is %s, not %q", name, given)
	}
	return nil
}
