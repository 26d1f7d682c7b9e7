package invitecmd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// Options describe an invite and how it is delivered.
type Options struct {
	Role    string   // the role label; "base" invites a base station
	Labels  []string // further labels, as KEY=VALUE
	Uses    int      // how many machines may join
	NoVote  bool     // they never become voters
	Expires string   // a duration, such as "7d"
	Addrs   []string // where robots reach this node; empty uses its own addresses
	Text    bool     // print the invite as one line
	Out     string   // the file to write

	model, site string // labels
}

// NewInvite returns "starling invite".
func NewInvite(c *cli.Env) *cobra.Command {
	var o Options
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
		RunE: func(cmd *cobra.Command, _ []string) error { return runInvite(cmd.Context(), c, o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.model, "model", "", "label model of the robots")
	f.StringVar(&o.site, "site", "", "label site of the robots")
	f.StringVar(&o.Role, "role", "", "label role of the robots, such as hil for those of a bench; base is a machine without a program")
	f.StringArrayVar(&o.Labels, "label", nil, "another label, `KEY=VALUE`; may be repeated")
	f.IntVar(&o.Uses, "uses", 1, "how many robots may use it")
	f.BoolVar(&o.NoVote, "not-deciding", false, "these robots never decide for the swarm, for machines that are rarely on")
	o.DeliveryFlags(cmd)
	cmd.AddCommand(inviteLs(c), inviteRm(c))
	cli.AliasFlags(cmd, map[string]string{"no-vote": "not-deciding"})
	return cmd
}

// DeliveryFlags defines the flags that control how the invite is delivered to robots, and how
// robots connect to this node.
func (o *Options) DeliveryFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.Expires, "expires", "7d", "how long it counts, up to 30d")
	f.StringArrayVar(&o.Addrs, "at", nil, "`HOST:PORT` at which robots reach this node; may be repeated (default what it knows of itself)")
	f.BoolVar(&o.Text, "text", false, "print it as one line of text, and write no file unless -o names one")
	f.StringVarP(&o.Out, "out", "o", "", "the `file` to write (default invite.json, or invite-ID.json if there is one)")
}

// Request validates the options and returns the request for the agent.
func (o *Options) Request() (node.InviteRequest, error) {
	q := node.InviteRequest{Labels: map[string]string{}, Uses: o.Uses, NoVote: o.NoVote, Addresses: o.Addrs}
	life, err := cli.ParseDuration("--expires", o.Expires)
	if err != nil {
		return q, err
	}
	if life < time.Second {
		return q, problem.Usage(fmt.Sprintf("--expires %q: want a time such as 1h or 7d", o.Expires))
	}
	q.Seconds = int64(life / time.Second)
	if o.Uses < 1 {
		return q, problem.Usage(fmt.Sprintf("--uses %d: want 1 or more", o.Uses))
	}
	if o.Role == "base" {
		q.Role = "base"
	}
	var lists []string
	for _, l := range []string{"model=" + o.model, "site=" + o.site, "role=" + o.Role} {
		if _, value, _ := strings.Cut(l, "="); value != "" && l != "role=base" {
			lists = append(lists, l)
		}
	}
	if q.Labels, err = human.Labels(append(lists, o.Labels...)...); err != nil {
		return q, problem.Usage("--label " + err.Error())
	}
	for _, key := range slices.Sorted(maps.Keys(q.Labels)) {
		if q.Labels[key] == "" {
			return q, problem.Usage(fmt.Sprintf("--label %q: want KEY=VALUE", key+"="))
		}
	}
	return q, nil
}

func runInvite(ctx context.Context, c *cli.Env, o Options) error {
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
	i, err := cl.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.Write(i)
	if err != nil {
		return err
	}
	return c.Result(out, func() { Print(c, &out) })
}

// CheckOutput returns an error if the output file cannot be written. Call it first, so that no
// invite is created that cannot be saved.
func (o *Options) CheckOutput() error {
	if o.Out == "" {
		return nil
	}
	if _, err := os.Lstat(o.Out); err == nil {
		return problem.New(api.Refused, "choose another name with -o", "%s is there already", o.Out)
	}
	if _, err := os.Stat(filepath.Dir(o.Out)); err != nil {
		return fmt.Errorf("write the invite: %w", err)
	}
	return nil
}

// Write turns an invite into a file, a line of text, or both.
func (o *Options) Write(i *join.Invite) (out Invitation, err error) {
	out = Invitation{
		Schema: "starling.invite/v1", File: o.Out, ID: i.ID, Swarm: i.Swarm, Addrs: i.Addrs, Labels: i.Labels, Expires: i.Expires, Uses: i.Uses,
	}
	if o.Text {
		if out.Text, err = i.Text(); err != nil {
			return out, err
		}
	} else if out.File == "" {
		if out.File = "invite.json"; !safefile.Missing(out.File) { // keep an earlier invite, which may still be valid
			out.File = "invite-" + i.ID + ".json"
		}
	}
	if out.File != "" {
		if err := safefile.Create(out.File, i.Encode()); err != nil {
			return out, fmt.Errorf("write the invite: %w", err)
		}
	}
	return out, nil
}

// Invitation describes an invite that has been written.
type Invitation struct {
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

// Print describes an invite. A text invite is the only thing written to standard output, so that it
// can be piped.
func Print(c *cli.Env, i *Invitation) {
	say, what, how := c.Print, i.File, human.ShellQuote(i.File)
	if i.Text != "" {
		c.Print("%s", i.Text)
		say, what, how = c.Note, "this line", "LINE"
	}
	say("%s lets %d robot(s) into %s until %s", what, i.Uses, i.Swarm, i.Expires.Local().Format("2006-01-02 15:04"))
	say("they ask %s, labels: %s", strings.Join(i.Addrs, " or "), cli.OrDash(human.FormatLabels(i.Labels)))
	if i.Text != "" {
		say("hint: on the robot: sudo starling join %s --service", how)
	} else {
		c.Hint("carry it to the robot, and there: sudo starling join %s --service", how)
	}
}

// IsForOperator reports whether i was created by "starling operator invite".
func IsForOperator(i *join.Invite) bool {
	return i.Labels[operator.PersonLabel] != "" && i.Role == member.Base && i.NoVote && i.Uses == 1
}
