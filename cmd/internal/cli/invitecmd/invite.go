package invitecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// NewInvite returns "starling invite".
func NewInvite(c *cli.Env) *cobra.Command {
	var o enroll.InviteOptions
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Create an invite that lets robots join the swarm",
		Long: `Create an invite. Anyone who has it can join the swarm until it expires or is
used up, so keep it secret. Copy the file to the robot over SSH or on a USB
drive. With --text, the invite is one line to paste or type on the robot.

Robots that join get the invite's labels. Releases and rollout plans use labels
to select robots.`,
		Example: `  starling invite --model mk1 -o invite.json
  starling invite --uses 6 --text
  starling invite --role base --at 192.168.4.1:7947`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runInvite(cmd.Context(), c, o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.Model, "model", "", "set the robots' label \"model\" to this `value`")
	f.StringVar(&o.Site, "site", "", "set the robots' label \"site\" to this `value`")
	f.StringVar(&o.Role, "role", "", "set the robots' label \"role\" to this `value`, such as \"hil\" for bench robots; the value \"base\" invites a base station, which runs no program")
	f.StringArrayVar(&o.Labels, "label", nil, "set another label, as `KEY=VALUE` (can be repeated)")
	f.IntVar(&o.Uses, "uses", 1, "`number` of robots that may use the invite")
	f.BoolVar(&o.NoVote, "no-vote", false, "never make these robots voters (for robots that are rarely online)")
	o.DeliveryFlags(cmd)
	cmd.AddCommand(inviteLs(c), inviteRm(c))
	cli.AliasFlags(cmd, map[string]string{"not-deciding": "no-vote"})
	return cmd
}

func runInvite(ctx context.Context, c *cli.Env, o enroll.InviteOptions) error {
	q, err := o.Request()
	if err != nil {
		return err
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	i, err := cl.Invite(ctx, q)
	if err != nil {
		return err
	}
	out, err := o.Write(i)
	if err != nil {
		return err
	}
	s, err := cl.Status(ctx)
	if err != nil {
		return err
	}
	return c.Result(out, func() {
		enroll.PrintInvite(c, &out, enroll.MayHaveSecrets(ctx, cl))
		if s.Members.Total == 1 && len(o.Addrs) == 0 && c.Ask == nil { // only another member could detect NAT, or relay a join
			c.Note("hint: %s", cli.WithSwarm(c, "if this laptop is behind NAT, as in WSL2 or a virtual machine, the first robot cannot reach it; while that robot waits, run here: starling node reach ROBOT_ADDRESS"))
		}
	})
}

// InviteList is the output of "starling invite ls" and "starling invite rm". It holds no secrets.
type InviteList struct {
	Schema  string         `json:"schema"`
	Invites []listedInvite `json:"invites"`
	Damaged []string       `json:"damaged"` // IDs of unreadable invites, which admit nobody
}

type listedInvite struct {
	ID       string            `json:"id"`
	State    string            `json:"state"` // "open", "used up", "expired", "withdrawn"
	Role     string            `json:"role"`
	Labels   map[string]string `json:"labels"`
	NoVote   bool              `json:"no_vote"`
	Replaces member.ID         `json:"replaces,omitempty"`
	Uses     int               `json:"uses"`
	Left     int               `json:"left"`
	UsedBy   []invitedRobot    `json:"used_by"`
	Expires  time.Time         `json:"expires"` // the time of expiry or cancellation
}

// An invitedRobot is a robot that has used an invite. Node is empty if the robot is not in the
// roster.
type invitedRobot struct {
	Node    member.ID `json:"node,omitempty"`
	Key     string    `json:"key"`
	Revoked bool      `json:"revoked"`
}

// ListSchema identifies an InviteList in JSON.
const ListSchema = "starling.invites/v1"

var inviteStates = map[join.Refusal]string{join.None: "open", join.UsedUp: "used up", join.ExpiredAt: "expired", join.Withdrawn: "withdrawn"}

func viewInvite(e *join.Entry, r *member.Roster) listedInvite {
	i, why := &e.Invite, e.Refusal(time.Now())
	out := listedInvite{
		ID: i.ID, State: inviteStates[why], Role: i.Role.String(), Labels: i.Labels, NoVote: i.NoVote, Replaces: e.Replaces,
		Uses: i.Uses, UsedBy: []invitedRobot{}, Expires: i.Expires,
	}
	if why == join.None {
		out.Left = i.Uses - len(e.Used)
	}
	for _, key := range e.Used {
		robot := invitedRobot{Key: key.Short()}
		if at := slices.IndexFunc(r.Members, func(m member.Member) bool { return m.Key == key }); at >= 0 {
			robot.Node, robot.Revoked = r.Members[at].ID, r.Members[at].Revoked
		}
		out.UsedBy = append(out.UsedBy, robot)
	}
	return out
}

// openInviteBook returns this laptop's invite store and its node's directory. The agent need not be
// running.
func openInviteBook(c *cli.Env) (*join.Book, string, error) {
	if c.Addr != "" {
		return nil, "", problem.New(api.Usage, "run the command on that laptop, without --addr", "cannot use --addr: invites are stored on the laptop that created them")
	}
	h, err := c.Home()
	if err != nil {
		return nil, "", err
	}
	if !safefile.Missing(h.Path(swarmdir.RobotFile)) && safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		return nil, "", problem.New(api.Refused, "on the operator's laptop, run: "+c.CommandLine, "this machine is a robot: invites are stored on the laptop that created them")
	}
	cfg, _, err := c.OwnNode()
	if err != nil {
		return nil, "", err
	}
	b, err := node.BookOf(cfg.Dir)
	return b, cfg.Dir, err
}

func inviteLs(c *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the valid invites that this laptop has created",
		Long: `List the valid invites that this laptop has created, and the robots that have
joined with each. Secrets are not shown. The agent does not need to be running.`,
		Example: `  starling invite ls
  starling invite ls --all
  starling invite ls --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return listInvites(c, all) },
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list expired, used-up and canceled invites")
	return cmd
}

func listInvites(c *cli.Env, all bool) error {
	b, dir, err := openInviteBook(c)
	if err != nil {
		return err
	}
	entries, damaged, err := b.List()
	if err != nil {
		return err
	}
	roster, err := node.RosterOf(dir)
	if err != nil {
		return err
	}
	out := InviteList{ListSchema, []listedInvite{}, append([]string{}, damaged...)}
	for _, e := range entries {
		if i := viewInvite(&e, roster); all || i.Left > 0 {
			out.Invites = append(out.Invites, i)
		}
	}
	slices.SortStableFunc(out.Invites, func(a, b listedInvite) int { return a.Expires.Compare(b.Expires) })
	return c.Result(out, func() {
		printInvites(c, out.Invites)
		for _, id := range damaged {
			c.Print("invite %s is damaged and cannot be used; to remove it, run: starling invite rm %[1]s", id)
		}
		if n := len(entries) - len(out.Invites); n > 0 {
			c.Hint("to include %s, run: starling invite ls --all", human.Count(n, "invalid invite"))
		}
	})
}

func printInvites(c *cli.Env, all []listedInvite) {
	if len(all) == 0 {
		c.Print("this laptop has no valid invites")
		return
	}
	rows := [][]string{{"INVITE", "USES LEFT", "EXPIRES", "USED BY", "DETAILS"}}
	for _, i := range all {
		left := i.State
		if i.Left > 0 {
			left = fmt.Sprintf("%d of %d", i.Left, i.Uses)
		}
		var who, what []string
		for _, r := range i.UsedBy {
			name := cmp.Or(string(r.Node), "key "+r.Key)
			if r.Revoked {
				name += " (revoked)"
			}
			who = append(who, name)
		}
		add := func(is bool, words string) {
			if is {
				what = append(what, words)
			}
		}
		add(i.Replaces != "", "replaces "+string(i.Replaces))
		add(i.Role != member.Robot.String(), i.Role)
		add(i.NoVote, "non-voter")
		add(len(i.Labels) > 0, human.FormatLabels(i.Labels))
		rows = append(rows, []string{i.ID, left, i.Expires.Local().Format("2006-01-02 15:04"), cli.OrDash(strings.Join(who, ", ")), cli.OrDash(strings.Join(what, ", "))})
	}
	c.Table(rows)
}

func inviteRm(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "rm INVITE…",
		Short: "Cancel invites, so that they can no longer be used",
		Long: `Cancel invites that this laptop has created. Specify each by its ID from
"starling invite ls", its file, or its line of text. This takes effect
immediately, whether or not the agent is running.

Robots that have already joined with the invite remain members, and are listed.
To remove a robot that is not yours, use "starling node revoke".`,
		Example: `  starling invite rm 549684869414
  starling invite rm invite.json
  starling invite rm 549684869414 invite.json --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return withdraw(cmd.Context(), c, args) },
	}
}

func withdraw(ctx context.Context, c *cli.Env, args []string) error {
	b, dir, err := openInviteBook(c)
	if err != nil {
		return err
	}
	entries, ids, err := b.List()
	if err != nil {
		return err
	}
	for _, e := range entries {
		ids = append(ids, e.Invite.ID)
	}
	var wanted []string
	for _, arg := range args {
		id, err := inviteID(arg, ids)
		if err != nil {
			return problem.New(api.Usage, "on the laptop that created the invite, run: starling invite ls --all", "%v; nothing was canceled", err)
		}
		wanted = lists.AppendNew(wanted, id)
	}
	out := InviteList{ListSchema, []listedInvite{}, []string{}}
	var gone []*join.Entry
	for _, id := range wanted {
		e, err := b.Withdraw(ctx, id, time.Now())
		switch {
		case err != nil:
			return fmt.Errorf("invite %s and the following invites were not canceled: %w", id, err)
		case e == nil:
			out.Damaged = append(out.Damaged, id)
		default:
			gone = append(gone, e)
		}
	}
	roster, err := node.RosterOf(dir) // read last, to include robots that joined just before the withdrawal
	if err != nil {
		return fmt.Errorf("canceled the invites, but cannot list the robots that joined with them: %w", err)
	}
	for _, e := range gone {
		out.Invites = append(out.Invites, viewInvite(e, roster))
	}
	return c.Result(out, func() { printWithdrawn(c, &out) })
}

// inviteID returns the ID of the invite that arg refers to. arg is an ID, the path of an invite
// file, or a text invite. It returns an error if the ID is not in ids.
func inviteID(arg string, ids []string) (string, error) {
	if slices.Contains(ids, arg) {
		return arg, nil
	}
	data, name := []byte(arg), "this line"
	switch f, err := os.Open(arg); {
	case err == nil:
		defer f.Close()
		if data, err = bounded.Read(f, arg, "an invite", join.MaxInviteBytes); err != nil {
			return "", err
		}
		name = arg
	case !enroll.LooksLikeFile(arg):
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%q is neither the ID of an invite on this laptop nor a file", arg)
	default:
		return "", err
	}
	i, err := join.Parse(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	if !slices.Contains(ids, i.ID) {
		return "", fmt.Errorf("%s is invite %q of swarm %q, which is not stored on this laptop", name, i.ID, i.Swarm)
	}
	return i.ID, nil
}

func printWithdrawn(c *cli.Env, out *InviteList) {
	anybody := false
	for _, i := range out.Invites {
		c.Print("canceled invite %s", i.ID)
		var stay []string
		for _, r := range i.UsedBy {
			if r.Node != "" && !r.Revoked {
				stay = append(stay, string(r.Node))
			}
		}
		if len(stay) > 0 {
			c.Print("robots that joined with this invite remain members: %s", strings.Join(stay, ", "))
			anybody = true
		}
	}
	for _, id := range out.Damaged {
		c.Print("removed the damaged invite %s; it is unknown which robots joined with it", id)
	}
	if anybody {
		c.Hint("to remove a robot that is not yours, run: starling node revoke NODE")
	}
}
