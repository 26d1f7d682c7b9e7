package nodecmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// ReplaceResult is the output of "starling node replace".
type ReplaceResult struct {
	Schema     string            `json:"schema"`
	Node       member.ID         `json:"node"`
	WasRevoked bool              `json:"was_revoked"` // the node was revoked before this command
	Invite     enroll.Invitation `json:"invite"`
	Withdrawn  []string          `json:"withdrawn"` // IDs of earlier invites for this name
	Unpinned   []string          `json:"unpinned"`  // components whose pins do not pass to the new computer
	// Begin is the command that re-bootstraps the swarm. It is set only if the revocation leaves no
	// quorum.
	Begin string `json:"begin,omitempty"`
}

func nodeReplace(c *cli.Env) *cobra.Command {
	o := enroll.InviteOptions{Uses: 1}
	cmd := &cobra.Command{
		Use:   "replace NODE",
		Short: "Replace a robot's computer, keeping its name and labels",
		Long: `Revoke a robot's computer, unless it is already revoked, and write an invite for
its replacement. The computer that joins with this invite gets the robot's name,
labels and role, regardless of its hostname. The old computer is then listed as
NODE.old.

In all other respects the replacement is a new member: it has no pins, and it
installs the active release. If the old computer was a voter, the swarm chooses
a new voter. When the replacement has joined, give it its secrets with
"starling config apply".

If you run the command again before the replacement has joined, it cancels the
earlier invite and writes a new invite.`,
		Example: `  starling node replace r07
  starling node replace r07 -o /media/usb/r07.json --expires 30d
  starling node replace r07 --text --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runReplace(cmd.Context(), c, member.ID(args[0]), o)
		},
	}
	o.DeliveryFlags(cmd)
	return cmd
}

func runReplace(ctx context.Context, c *cli.Env, id member.ID, o enroll.InviteOptions) error {
	q, err := o.Request()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	old, err := cl.Node(ctx, id)
	if err != nil {
		return err
	}
	if old.RoleValue() == member.Operator {
		return problem.New(api.Refused, "to replace a laptop, restore a file from starling key backup on the new laptop, which also revokes the old laptop: starling restore FILE",
			"cannot replace %s with an invite: it is an operator's laptop", id)
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	out := ReplaceResult{Schema: "starling.replaced/v1", Node: id, Unpinned: []string{}}
	if out.Begin, err = rebootstrapCommand(ctx, cl, s, old); err != nil {
		return err
	}
	if !old.Revoked {
		if err := c.Confirm(replaceQuestion(old, out.Begin != "")); err != nil {
			return err
		}
	}
	r, err := cl.Replace(ctx, id, node.ReplaceRequest{Seconds: q.Seconds, Addresses: q.Addresses})
	if err != nil {
		return err
	}
	out.WasRevoked, out.Withdrawn = r.Revoked == nil, r.Withdrawn
	for _, k := range slices.Sorted(maps.Keys(old.Labels)) {
		if component, ok := strings.CutPrefix(k, member.PinLabel("")); ok {
			out.Unpinned = append(out.Unpinned, component)
		}
	}
	var unwritten error
	out.Invite, unwritten = o.Write(r.Invite)
	intervene.SkipRevoked(ctx, c, id)
	if unwritten != nil {
		return problem.New(api.Failed, "starling node replace "+string(id)+" -o FILE (or --text to print the invite)", "%s is revoked, but the invite for its replacement could not be written: %v", id, unwritten)
	}
	return c.Result(out, func() { printReplaced(c, &out, r.Revoked, enroll.MayHaveSecrets(ctx, cl)) })
}

func replaceQuestion(old *node.NodeView, last bool) string {
	text := fmt.Sprintf("Permanently revoke the computer of %s and invite a replacement?", old.ID)
	if last {
		text = "Without this voter the swarm loses its quorum and must be re-bootstrapped. " + text
	}
	if old.StateValue() == gossip.Alive {
		text = string(old.ID) + " is online. " + text
	}
	return text
}

// rebootstrapCommand returns the command that re-bootstraps the swarm, or "" if no re-bootstrap is
// needed. A re-bootstrap is needed if the member to replace (old) is a voter and the other voters
// are fewer than a quorum. Those voters can then neither replace that member nor admit a new
// member.
func rebootstrapCommand(ctx context.Context, cl *api.Client, s *node.Status, old *node.NodeView) (string, error) {
	if s.Order == nil || !old.Voter {
		return "", nil
	}
	all, err := cl.Nodes(ctx)
	if err != nil {
		return "", err
	}
	left := lists.Count(all.Nodes, func(w node.NodeView) bool { return w.Voter && !w.Revoked && w.Index != old.Index })
	if left >= s.Quorum.Need {
		return "", nil
	}
	return fmt.Sprintf("starling bootstrap --voters %d --after %d", max(left, 1), s.Order.Generation), nil
}

func printReplaced(c *cli.Env, out *ReplaceResult, r *node.Revocation, secrets bool) {
	say := c.Print
	if out.Invite.Text != "" { // standard output is reserved for the text invite
		say = c.Note
	}
	switch {
	case r == nil:
		say("%s was already revoked", out.Node)
	case out.Begin != "":
		say("%s is revoked", out.Node)
	default:
		say("%s", r.Text)
	}
	if out.Begin != "" {
		say("too few voters remain to admit the replacement; re-bootstrap the swarm first: %s", out.Begin)
	}
	for _, id := range out.Withdrawn {
		say("the earlier invite %s is canceled", id)
	}
	for _, component := range out.Unpinned {
		say("the pin of %s is removed: the new computer installs the active release", component)
	}
	if secrets {
		say("the old computer can still decrypt its secrets; to list those that you should rotate, run: starling status")
	}
	say("the computer that joins with this invite becomes %s", out.Node)
	enroll.PrintInvite(c, &out.Invite, secrets)
}
