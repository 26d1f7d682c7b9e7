package nodecmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/invitecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/rolloutcmd"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// ReplaceResult is the output of "starling node replace".
type ReplaceResult struct {
	Schema     string               `json:"schema"`
	Node       member.ID            `json:"node"`
	WasRevoked bool                 `json:"was_revoked"` // the node was revoked before this command
	Invite     invitecmd.Invitation `json:"invite"`
	Withdrawn  []string             `json:"withdrawn"` // IDs of earlier invites for this name
	Unpinned   []string             `json:"unpinned"`  // components whose pins do not pass to the new computer
	// Begin is the command that re-bootstraps the swarm. It is set only if the revocation leaves no
	// quorum.
	Begin string `json:"begin,omitempty"`
}

func nodeReplace(c *cli.Env) *cobra.Command {
	o := invitecmd.Options{Uses: 1}
	cmd := &cobra.Command{
		Use:   "replace NODE",
		Short: "Put a new computer into a robot, which keeps its name and labels",
		Long: `Revoke a robot's computer, unless it is revoked, and write an invite for the next one. Whoever
joins with that has the robot's name, whatever its host is called, and its labels and role.
The old one is listed as NODE.old from then on.

In all else it is a new member: it has no pin, and gets the release that is active. If the
old one was a deciding robot, the swarm chooses who decides in its place. Typed again before
the new one has joined, it withdraws the invite and writes another.`,
		Example: `  starling node replace r07
  starling node replace r07 -o /media/stick/r07.json --expires 30d
  starling node replace r07 --text --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runReplace(cmd.Context(), c, member.ID(args[0]), o)
		},
	}
	o.DeliveryFlags(cmd)
	return cmd
}

func runReplace(ctx context.Context, c *cli.Env, id member.ID, o invitecmd.Options) error {
	q, err := o.Request()
	if err != nil {
		return err
	}
	if err := o.CheckOutput(); err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	old, err := cl.Node(ctx, id)
	if err != nil {
		return err
	}
	if old.Role == member.Operator.String() {
		return problem.New(api.Refused, "on the new laptop: starling restore FILE, which starling key backup wrote; that revokes the old one",
			"%s is an operator's node, whose place no invite gives", id)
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
		return problem.OlderAgent(err, "/v1/nodes/"+string(id)+"/replace")
	}
	out.WasRevoked, out.Withdrawn = r.Revoked == nil, r.Withdrawn
	for _, k := range slices.Sorted(maps.Keys(old.Labels)) {
		if component, ok := strings.CutPrefix(k, member.PinLabel("")); ok {
			out.Unpinned = append(out.Unpinned, component)
		}
	}
	var unwritten error
	out.Invite, unwritten = o.Write(r.Invite)
	if err := rolloutcmd.SkipRevoked(ctx, c, id); err != nil {
		c.Note("%s is revoked; a rollout may wait for it until its time is over: %v", id, err)
	}
	if unwritten != nil {
		return problem.New(api.Failed, "starling node replace "+string(id)+" -o FILE, or --text", "%s is revoked, and its invite is not written: %v", id, unwritten)
	}
	return c.Result(out, func() { printReplaced(c, &out, r.Revoked) })
}

func replaceQuestion(old *node.NodeView, last bool) string {
	text := fmt.Sprintf("Revoke the computer of %s for good, and invite another?", old.ID)
	if last {
		text = "Without it too few deciding robots are left, and the swarm must be started anew. " + text
	}
	if old.State == gossip.Alive.String() {
		text = string(old.ID) + " is on. " + text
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
	left := 0
	for _, w := range all.Nodes {
		if w.Voter && !w.Revoked && w.Index != old.Index {
			left++
		}
	}
	if left >= s.Quorum.Need {
		return "", nil
	}
	return fmt.Sprintf("starling begin --deciding %d --after %d", max(left, 1), s.Order.Generation), nil
}

func printReplaced(c *cli.Env, out *ReplaceResult, r *node.Revocation) {
	say := c.Print
	if out.Invite.Text != "" { // standard output is reserved for the text invite
		say = c.Note
	}
	switch {
	case r == nil:
		say("%s was revoked before", out.Node)
	case out.Begin != "":
		say("%s is revoked", out.Node)
	default:
		say("%s", r.Text)
	}
	if out.Begin != "" {
		say("too few deciding robots are left to let anybody in; first: %s", out.Begin)
	}
	for _, id := range out.Withdrawn {
		say("the earlier invite %s is withdrawn", id)
	}
	for _, component := range out.Unpinned {
		say("its pin of %s ends: the new computer gets the release that is active", component)
	}
	say("whoever joins with this invite is %s", out.Node)
	invitecmd.Print(c, &out.Invite)
}
