package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// inviteOptions are the flags of invite.
type inviteOptions struct {
	model, site, role string
	labels            []string
	uses              int
	expires           string
	addrs             []string
	noVote, text      bool
	out               string
}

func (c *cli) inviteCommand() *cobra.Command {
	var o inviteOptions
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Write an invite that lets robots into the swarm",
		Long: `Write an invite. Whoever holds it can join until it expires or is used up: carry the
file on a stick or over ssh, and keep it private. With --text it is one line instead,
to paste into a terminal on the robot, or to type. The labels in it are what the
robots will have; releases and plans choose robots by them.`,
		Example: `  starling invite --model mk1 -o invite.json
  starling invite --uses 6 --text
  starling invite --role base --at 192.168.4.1:7947`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.invite(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.model, "model", "", "label model of the robots")
	f.StringVar(&o.site, "site", "", "label site of the robots")
	f.StringVar(&o.role, "role", "", "label role of the robots, such as hil for those of a bench; base is a machine without a program")
	f.StringArrayVar(&o.labels, "label", nil, "another label, `KEY=VALUE`; may be repeated")
	f.IntVar(&o.uses, "uses", 1, "how many robots may use it")
	f.BoolVar(&o.noVote, "not-deciding", false, "these robots never decide for the swarm, for machines that are rarely on")
	o.carryFlags(cmd)
	cmd.AddCommand(c.inviteLs(), c.inviteRm())
	formerly(cmd, map[string]string{"no-vote": "not-deciding"})
	return cmd
}

// carryFlags say how an invite gets to its robots, and they to this node.
func (o *inviteOptions) carryFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.expires, "expires", "7d", "how long it counts, up to 30d")
	f.StringArrayVar(&o.addrs, "at", nil, "`HOST:PORT` at which robots reach this node; may be repeated (default what it knows of itself)")
	f.BoolVar(&o.text, "text", false, "print it as one line of text, and write no file unless -o names one")
	f.StringVarP(&o.out, "out", "o", "", "the `file` to write (default invite.json, or invite-ID.json if there is one)")
}

func (o *inviteOptions) request() (node.InviteRequest, error) {
	q := node.InviteRequest{Labels: map[string]string{}, Uses: o.uses, NoVote: o.noVote, Addresses: o.addrs}
	life, err := durationFlag("--expires", o.expires)
	if err != nil {
		return q, err
	}
	if life < time.Second {
		return q, usageError(fmt.Sprintf("--expires %q: want a time such as 1h or 7d", o.expires))
	}
	q.Seconds = int64(life / time.Second)
	if o.uses < 1 {
		return q, usageError(fmt.Sprintf("--uses %d: want 1 or more", o.uses))
	}
	if o.role == "base" {
		q.Role = "base"
	}
	var lists []string
	for _, l := range []string{"model=" + o.model, "site=" + o.site, "role=" + o.role} {
		if _, value, _ := strings.Cut(l, "="); value != "" && l != "role=base" {
			lists = append(lists, l)
		}
	}
	if q.Labels, err = human.Labels(append(lists, o.labels...)...); err != nil {
		return q, usageError("--label " + err.Error())
	}
	for _, key := range slices.Sorted(maps.Keys(q.Labels)) {
		if q.Labels[key] == "" {
			return q, usageError(fmt.Sprintf("--label %q: want KEY=VALUE", key+"="))
		}
	}
	return q, nil
}

func (c *cli) invite(ctx context.Context, o inviteOptions) error {
	q, err := o.request()
	if err != nil {
		return err
	}
	if err := o.checkOut(); err != nil {
		return err
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	i, err := cl.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.handOut(i)
	if err != nil {
		return err
	}
	return c.answer(out, func() { c.sayInvite(&out) })
}

// checkOut refuses a file that cannot be written, before there is an invite that nobody gets.
func (o *inviteOptions) checkOut() error {
	if o.out == "" {
		return nil
	}
	if _, err := os.Lstat(o.out); err == nil {
		return problem(api.Refused, "choose another name with -o", "%s is there already", o.out)
	}
	if _, err := os.Stat(filepath.Dir(o.out)); err != nil {
		return fmt.Errorf("write the invite: %w", err)
	}
	return nil
}

// handOut makes a file of an invite, or a line of text, or both.
func (o *inviteOptions) handOut(i *join.Invite) (out invitation, err error) {
	out = invitation{
		Schema: "starling.invite/v1", File: o.out, ID: i.ID, Swarm: i.Swarm, Addrs: i.Addrs, Labels: i.Labels, Expires: i.Expires, Uses: i.Uses,
	}
	if o.text {
		if out.Text, err = i.Text(); err != nil {
			return out, err
		}
	} else if out.File == "" {
		if out.File = "invite.json"; !missing(out.File) { // an earlier one, which may still let robots in
			out.File = "invite-" + i.ID + ".json"
		}
	}
	if out.File != "" {
		if err := writeNew(out.File, i.Encode()); err != nil {
			return out, fmt.Errorf("write the invite: %w", err)
		}
	}
	return out, nil
}

// An invitation is what invite has written.
type invitation struct {
	Schema  string            `json:"schema"`
	File    string            `json:"file"`
	Text    string            `json:"text,omitempty"` // with --text: as secret as the file
	ID      string            `json:"id"`
	Swarm   string            `json:"swarm"`
	Addrs   []string          `json:"addresses"`
	Labels  map[string]string `json:"labels"`
	Expires time.Time         `json:"expires"`
	Uses    int               `json:"uses"`
}

// sayInvite prints the line of text alone on standard output, so that it can be piped.
func (c *cli) sayInvite(i *invitation) {
	say, what, how := c.say, i.File, human.ShellQuote(i.File)
	if i.Text != "" {
		c.say("%s", i.Text)
		say, what, how = c.note, "this line", "LINE"
	}
	say("%s lets %d robot(s) into %s until %s", what, i.Uses, i.Swarm, i.Expires.Local().Format("2006-01-02 15:04"))
	say("they ask %s, labels: %s", strings.Join(i.Addrs, " or "), orDash(human.FormatLabels(i.Labels)))
	if i.Text != "" {
		say("→ on the robot: sudo starling join %s --service", how)
	} else {
		c.next("carry it to the robot, and there: sudo starling join %s --service", how)
	}
}

// writeNew writes a private file that is not there yet, whole and to the disk, for it may be on a stick
// that is pulled out next; or none.
func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return durable.SyncDir(filepath.Dir(path))
}

func (c *cli) beginCommand() *cobra.Command {
	var voters int
	var after uint32
	var renew bool
	cmd := &cobra.Command{
		Use:   "begin",
		Short: "Start a swarm of fewer than four robots",
		Long: `Start the swarm with fewer than four robots. Four is usual: they decide for the others,
three of them must be on, and one may fail or lie. With 1 or 2 deciding robots all must be
on, and none may lie. The operator's node is one of them while robots are missing. More
robots join them by themselves later.

With --after, start the swarm anew with the robots that are here: when too many deciding
robots are gone for good, or a part of the swarm has moved away. starling status shows the
number of the last start. What was decided stays; a rollout under way is over. Robots that
hear of the new start take no more orders from before it, so be sure that the old deciding
robots do not come back to another half.

With --renew, start it anew with the same deciding robots, when starling status asks for
it: 128 times another robot can become one of them, and machines that were revoked keep
their places until the next start. Nothing else changes.`,
		Example: `  starling begin --deciding 1
  starling begin --deciding 4 --after 1
  starling begin --renew`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cl, err := c.client()
			if err != nil {
				return err
			}
			defer cl.Close()
			var out *api.Outcome
			if renew {
				out, err = cl.Renew(cmd.Context())
			} else if after > 0 {
				if err := c.endsInVain(cmd.Context(), cl); err != nil {
					return err
				}
				out, err = cl.BeginAnew(cmd.Context(), after, voters)
			} else {
				out, err = cl.Begin(cmd.Context(), voters)
			}
			if err != nil {
				return err
			}
			return c.answer(out, func() { c.say("%s", out.Text); c.next("starling status") })
		},
	}
	cmd.Flags().IntVar(&voters, "deciding", 3, "how many robots decide for the swarm, 1 to 7")
	cmd.Flags().Uint32Var(&after, "after", 0, "start the swarm anew, after its start with this `number`")
	cmd.Flags().BoolVar(&renew, "renew", false, "start the swarm anew with the same deciding robots")
	cmd.MarkFlagsMutuallyExclusive("renew", "after")
	cmd.MarkFlagsMutuallyExclusive("renew", "deciding")
	formerly(cmd, map[string]string{"voters": "deciding"})
	return cmd
}

// endsInVain asks a person at a terminal who ends a generation that can decide: that takes a
// rollout under way with it.
func (c *cli) endsInVain(ctx context.Context, cl *api.Client) error {
	if _, ok := c.terminal(); !ok {
		return nil
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	if !s.Quorum.OK || s.Alarm != "" {
		return nil
	}
	return c.confirm(s.Quorum.Text + ", so nothing needs a new start. Start the swarm anew all the same, and end a rollout that is under way?")
}
