package recovercmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/keycmd"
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
		Short: "Go on with the robots that are here: deciding robots are gone, or the fleet was split",
		Long: `Start the swarm anew with the robots that this machine hears. It asks what has happened,
shows what it would do, and wants the swarm's name typed. What runs goes on, and what was
decided stays as far as this machine knows it; a rollout under way ends.

--gone: too many deciding robots are gone for good. Others take their places. Whoever comes
back after all follows the new ones.

--moved: a part of the fleet moves away for good. All that are not here are revoked, so that the
two parts never mix. The other part does the same, with an operator's laptop of its own.`,
		Example: `  starling recover
  starling recover --gone --dry-run
  starling recover --moved --confirm orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runRecover(cmd.Context(), c, o) },
	}
	f := cmd.Flags()
	f.BoolVar(&o.gone, "gone", false, "too many deciding robots are gone for good")
	f.BoolVar(&o.moved, "moved", false, "a part of the fleet moves away for good")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show what it would do")
	f.StringVar(&o.confirm, "confirm", "", "the swarm's `name`, in place of the question; --yes is not enough")
	cmd.MarkFlagsMutuallyExclusive("gone", "moved")
	return cmd
}

func runRecover(ctx context.Context, c *cli.Env, o recoverOptions) error {
	a, err := keycmd.BeginChange(ctx, c, false)
	if err != nil {
		return err
	}
	v := a.Operator
	defer v.Client.Close()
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
		return c.Result(r, func() { c.Print("nothing was done") })
	}
	if err := confirmName(c, swarmdir.ShortName(v.Status.Swarm), v.Status.Swarm, o.confirm); err != nil {
		return err
	}
	key, err := c.Keys().Open(a.Home, trust.RoleOperator)
	if err != nil {
		return err
	}
	if err := keycmd.CheckOperatorKey(v, key); err != nil {
		return err
	}
	own := a.OwnNodeKey()
	next := node.Successors{Trust: v.Trust, Voters: r.voters, Reason: "recovered by the operator", Keys: []ed25519.PrivateKey{key}, Members: func(all []member.Member) {
		for i, m := range all {
			all[i].Revoked = m.Revoked || r.Revoked && slices.Contains(r.Away, m.ID) && m.Key != own
		}
	}}
	if err := keycmd.Rebootstrap(ctx, v, next, false); err != nil {
		return a.ExplainConflict(ctx, err)
	}
	r.Done = true
	return c.Result(r, func() { c.Print("the swarm starts anew"); c.Hint("starling status") })
}

func promptForScenario(c *cli.Env, v *operator.Operator, o *recoverOptions) error {
	if o.gone || o.moved {
		return nil
	}
	answer, err := c.AskOptional(v.Status.Quorum.Text + ". What has happened?\n  1  too many deciding robots are gone for good\n  2  a part of the fleet moves away for good\n1 or 2? ")
	if o.gone, o.moved = answer == "1", answer == "2"; err == nil && !o.gone && !o.moved {
		return problem.New(api.Usage, "starling recover --gone, if deciding robots are gone for good; --moved, if a part of the fleet moves away", "nothing was done: say what has happened")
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
		case m.Role == member.Operator || m.NoVote:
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
	for _, s := range r.voters {
		r.Deciding = append(r.Deciding, member.ID(s.Server))
	}
	slices.Sort(r.Here)
	slices.Sort(r.Away)
	slices.Sort(r.Deciding)
	for _, o := range v.Status.Open() {
		r.Ends = append(r.Ends, o.ID)
	}
	switch {
	case len(r.voters) == 0:
		return nil, problem.New(api.Refused, "switch robots on, and wait until starling node ls shows them", "no robot that may decide is heard here")
	case !moved && v.Status.Quorum.OK && v.Status.Alarm == "":
		return nil, problem.New(api.Refused, "for one that is gone for good: starling node revoke NAME", "nothing needs a new start: %s", v.Status.Quorum.Text)
	case moved && len(r.Away) == 0:
		return nil, problem.New(api.Refused, "type it again when the others have left; or take single ones out: starling node revoke NAME", "all members are here")
	}
	return r, nil
}

func printRecovery(c *cli.Env, v *operator.Operator, r *RecoverResult) {
	away := "they follow if they come back"
	if r.Revoked {
		away = "they are REVOKED, and come back only with a new invite"
	}
	c.Print("here      %s", cli.JoinIDs(r.Here))
	if len(r.Away) > 0 {
		c.Print("not here  %s: %s", cli.JoinIDs(r.Away), away)
	}
	c.Print("deciding  %s: %d of them must be on", cli.JoinIDs(r.Deciding), order.Quorum(len(r.Deciding)))
	for _, o := range v.Status.Open() {
		c.Print("%s", keycmd.DescribeEnd(v, o))
	}
}

// confirmName requires the user to confirm by giving the swarm's name. If the parameter given is
// empty, it prompts for the name.
func confirmName(c *cli.Env, name, swarm, given string) (err error) {
	if given == "" {
		f, ok := c.Terminal()
		if !ok {
			return problem.New(api.Usage, "add --confirm "+name, "nothing was done: there is no terminal to ask on")
		}
		if given, err = c.ReadLine(f, fmt.Sprintf("To do this, type the swarm's name (%s): ", name)); err != nil {
			return err
		}
	}
	if given = strings.TrimSpace(given); given != name && given != swarm {
		return problem.New(api.Usage, "starling status says which swarm this is", "nothing was done: this swarm is %s, not %q", name, given)
	}
	return nil
}
