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
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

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
	Expires  time.Time         `json:"expires"` // the time of expiry or withdrawal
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
		return nil, "", problem.New(api.Usage, "the same without --addr, on that laptop", "invites are kept in the directory of the laptop that wrote them")
	}
	h, err := c.Home()
	if err != nil {
		return nil, "", err
	}
	if !safefile.Missing(h.Path(swarmdir.RobotFile)) && safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		return nil, "", problem.New(api.Refused, "on the operator's laptop: "+c.CommandLine, "invites are kept on the laptop that wrote them, and on no robot")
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
		Short: "List the invites of this laptop that still let robots in",
		Long: `List the invites that this laptop has written, and who has joined with each. Their secrets
are not shown. The agent may be off.`,
		Example: `  starling invite ls
  starling invite ls --all
  starling invite ls --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return listInvites(c, all) },
	}
	cmd.Flags().BoolVar(&all, "all", false, "also those that have expired, are used up or were withdrawn")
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
			c.Print("%s is damaged, and lets nobody in: starling invite rm %[1]s", id)
		}
		if n := len(entries) - len(out.Invites); n > 0 {
			c.Hint("%d more count no longer: starling invite ls --all", n)
		}
	})
}

func printInvites(c *cli.Env, all []listedInvite) {
	if len(all) == 0 {
		c.Print("no invite of this laptop lets anybody in")
		return
	}
	rows := [][]string{{"INVITE", "LEFT", "UNTIL", "USED BY", "FOR"}}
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
		add(i.NoVote, "not deciding")
		add(len(i.Labels) > 0, human.FormatLabels(i.Labels))
		rows = append(rows, []string{i.ID, left, i.Expires.Local().Format("2006-01-02 15:04"), cli.OrDash(strings.Join(who, ", ")), cli.OrDash(strings.Join(what, ", "))})
	}
	c.Table(rows)
}

func inviteRm(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "rm INVITE…",
		Short: "Withdraw invites, so that they let nobody in any more",
		Long: `Withdraw invites of this laptop, each named by its id in starling invite ls, by its file, or by
its line of text. It holds at once, whether the agent is on or off. Robots that have joined
with one stay members, and are named: starling node revoke takes out one that is not yours.`,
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
			return problem.New(api.Usage, "starling invite ls --all, on the laptop that wrote it", "%v; nothing was withdrawn", err)
		}
		if !slices.Contains(wanted, id) {
			wanted = append(wanted, id)
		}
	}
	out := InviteList{ListSchema, []listedInvite{}, []string{}}
	var gone []*join.Entry
	for _, id := range wanted {
		e, err := b.Withdraw(ctx, id, time.Now())
		switch {
		case err != nil:
			return fmt.Errorf("%s is not withdrawn, nor any after it: %w", id, err)
		case e == nil:
			out.Damaged = append(out.Damaged, id)
		default:
			gone = append(gone, e)
		}
	}
	roster, err := node.RosterOf(dir) // read last, to include robots that joined just before the withdrawal
	if err != nil {
		return fmt.Errorf("withdrawn, but who has joined cannot be told: %w", err)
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
	case !looksLikeFile(arg):
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%q is no invite of this laptop, and no file", arg)
	default:
		return "", err
	}
	i, err := join.Parse(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	if !slices.Contains(ids, i.ID) {
		return "", fmt.Errorf("%s is invite %q of swarm %q, which this laptop does not know", name, i.ID, i.Swarm)
	}
	return i.ID, nil
}

func printWithdrawn(c *cli.Env, out *InviteList) {
	anybody := false
	for _, i := range out.Invites {
		c.Print("%s is withdrawn: it lets nobody in", i.ID)
		var stay []string
		for _, r := range i.UsedBy {
			if r.Node != "" && !r.Revoked {
				stay = append(stay, string(r.Node))
			}
		}
		if len(stay) > 0 {
			c.Print("these have joined with it, and stay: %s", strings.Join(stay, ", "))
			anybody = true
		}
	}
	for _, id := range out.Damaged {
		c.Print("%s was damaged, and is removed: it lets nobody in; who has joined with it is not known", id)
	}
	if anybody {
		c.Hint("for one that is not yours: starling node revoke NODE")
	}
}
