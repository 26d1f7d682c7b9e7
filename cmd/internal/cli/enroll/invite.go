package enroll

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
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

// InviteOptions describe an invite and how it is delivered.
type InviteOptions struct {
	Role    string   // the role label; "base" invites a base station
	Labels  []string // further labels, as KEY=VALUE
	Uses    int      // how many machines may join
	NoVote  bool     // they never become voters
	Expires string   // a duration, such as "7d"
	Addrs   []string // where robots reach this node; empty uses its own addresses
	Text    bool     // print the invite as one line
	Out     string   // the file to write

	Model, Site string // labels
}

// DeliveryFlags defines the flags that control how the invite is delivered to robots, and how
// robots connect to this node.
func (o *InviteOptions) DeliveryFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.Expires, "expires", "7d", "`duration` for which the invite is valid, at most 366d")
	f.StringArrayVar(&o.Addrs, "at", nil, "`HOST:PORT` at which robots reach this node (can be repeated; default its own addresses, and those of relays and base stations)")
	f.BoolVar(&o.Text, "text", false, "print the invite as one line of text, and write a file only if -o is given")
	f.StringVarP(&o.Out, "out", "o", "", "write the invite to this `file` (default invite.json, or invite-ID.json if that exists)")
}

// Request validates the options, including the output file, and returns the request for the agent.
func (o *InviteOptions) Request() (node.InviteRequest, error) {
	q := node.InviteRequest{Labels: map[string]string{}, Uses: o.Uses, NoVote: o.NoVote, Addresses: o.Addrs}
	life, err := cli.ParseDuration("--expires", o.Expires)
	if err != nil {
		return q, err
	}
	if life < time.Second {
		return q, problem.Usage(fmt.Sprintf("invalid --expires %q: expected a duration such as 1h or 7d", o.Expires))
	}
	q.Seconds = int64(life / time.Second)
	if o.Uses < 1 {
		return q, problem.Usage(fmt.Sprintf("invalid --uses %d: expected 1 or more", o.Uses))
	}
	if o.Role == "base" {
		q.Role = "base"
	}
	var lists []string
	for _, l := range []string{"model=" + o.Model, "site=" + o.Site, "role=" + o.Role} {
		if _, value, _ := strings.Cut(l, "="); value != "" && l != "role=base" {
			lists = append(lists, l)
		}
	}
	if q.Labels, err = human.Labels(append(lists, o.Labels...)...); err != nil {
		return q, problem.Usage("invalid --label " + err.Error())
	}
	for _, key := range slices.Sorted(maps.Keys(q.Labels)) {
		if q.Labels[key] == "" {
			return q, problem.Usage(fmt.Sprintf("invalid --label %q: expected KEY=VALUE", key+"="))
		}
	}
	return q, o.checkOutput()
}

// checkOutput returns an error if the output file cannot be written, so that no invite is created
// that cannot be saved.
func (o *InviteOptions) checkOutput() error {
	if o.Out == "" {
		return nil
	}
	if _, err := os.Lstat(o.Out); err == nil {
		return problem.New(api.Refused, "choose another name with -o", "%s already exists", o.Out)
	}
	if _, err := os.Stat(filepath.Dir(o.Out)); err != nil {
		return fmt.Errorf("write the invite: %w", err)
	}
	return nil
}

// Write turns an invite into a file, a line of text, or both.
func (o *InviteOptions) Write(i *join.Invite) (out Invitation, err error) {
	out = Invitation{
		Schema: "starling.invite/v1", File: o.Out, ID: i.ID, Swarm: i.Swarm, Addrs: i.Addrs, Labels: i.Labels, Expires: i.Expires, Uses: i.Uses, base: i.Role == member.Base,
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

	base bool // it is for a base station
}

// PrintInvite describes an invite. A text invite is the only thing written to standard output, so that it
// can be piped. If secrets is set, it also tells how a new robot gets them.
func PrintInvite(c *cli.Env, i *Invitation, secrets bool) {
	say, what := c.Print, i.File
	if i.Text != "" {
		c.Print("%s", i.Text)
		say, what = c.Note, "this line"
	}
	machine := "robot"
	if i.base {
		machine = "base station"
	}
	if c.Show != nil {
		showInvite(c, i, machine, secrets)
		return
	}
	say("%s lets %s join swarm %s until %s", what, human.Count(i.Uses, machine), i.Swarm, i.Expires.Local().Format("2006-01-02 15:04"))
	say("address: %s, labels: %s", strings.Join(i.Addrs, " or "), cli.OrDash(human.FormatLabels(i.Labels)))
	say("keep it secret: %s", theftOf(i))
	hint := c.Hint
	if i.Text != "" {
		hint = func(format string, args ...any) { say("hint: "+format, args...) }
		hint("on the %s, run this command and paste the line: sudo starling join - --service", machine) // sudo logs its arguments
	} else {
		hint("copy the file to the %s, and run there: sudo starling join %s --service", machine, human.ShellQuote(i.File))
	}
	if secrets && !i.base {
		hint("when it has joined, seal the secrets for it on this laptop: starling config apply")
	}
}

// showInvite is PrintInvite for the web page, which shows the text invite itself.
func showInvite(c *cli.Env, i *Invitation, machine string, secrets bool) {
	c.Note("The invite lets %s join until %s. Keep it secret; to cancel it, run: starling invite rm %s",
		human.Count(i.Uses, machine), i.Expires.Local().Format("2006-01-02 15:04"), i.ID)
	if secrets && !i.base {
		c.Note("The robot receives its secrets with the next change of settings after it has joined.")
	}
}

// theftOf states what the thief of an invite could do.
func theftOf(i *Invitation) string {
	return fmt.Sprintf("a thief could join, download all releases and settings, receive the secrets of later settings and disturb updates, "+
		"but could not ship anything; to cancel it, run: starling invite rm %s", i.ID)
}

// IsForOperator reports whether i was created by "starling operator invite".
func IsForOperator(i *join.Invite) bool {
	return i.Labels[operator.PersonLabel] != "" && i.Role == member.Base && i.NoVote && i.Uses == 1
}

// ReadInvite reads the invite that a command's arguments specify. The arguments are the path of a file, a
// text invite, or "-" for standard input. A shell may have split a text invite into several
// arguments. For a file, ReadInvite also returns the path.
func ReadInvite(c *cli.Env, args []string) (i *join.Invite, file string, err error) {
	if len(args) == 1 && args[0] == "-" {
		i, err = pastedInvite(c)
		return i, "", err
	}
	if len(args) == 1 {
		data, err := bounded.ReadFile(args[0], "an invite", join.MaxInviteBytes)
		if err == nil {
			i, err = join.Parse(data)
			if errors.Is(err, io.ErrUnexpectedEOF) {
				return nil, "", problem.New(api.Usage, "copy the file from the laptop again", "%s: %v", args[0], err)
			}
			if err != nil {
				return nil, "", fmt.Errorf("%s: %w", args[0], err)
			}
			return i, args[0], nil
		}
		if LooksLikeFile(args[0]) || errors.Is(err, bounded.ErrTooLarge) {
			return nil, "", fmt.Errorf("read the invite: %w", err)
		}
	}
	// Hints repeat the command, often with sudo, which would write the invite to the system log.
	stdin := " - "
	for _, part := range args {
		c.CommandLine = strings.TrimSuffix(strings.Replace(c.CommandLine+" ", " "+human.ShellQuote(part)+" ", stdin, 1), " ")
		stdin = " "
	}
	i, err = join.Parse([]byte(strings.Join(args, " ")))
	return i, "", withPasteHint(err)
}

// withPasteHint adds a hint to the parse error of a text invite. It returns nil if err is nil.
func withPasteHint(err error) error {
	if err == nil {
		return nil
	}
	return problem.New(api.Usage, "copy the whole line again and put quotes around it, or paste it into: starling join -", "%v", err)
}

// LooksLikeFile distinguishes a mistyped path from a text invite, which is long and alphanumeric.
func LooksLikeFile(arg string) bool { return len(arg) < 40 || strings.ContainsAny(arg, "/.") }

// pastedInvite reads an invite from standard input. On a terminal it stops as soon as the invite is
// complete.
func pastedInvite(c *cli.Env) (*join.Invite, error) {
	in := io.LimitReader(c.In, join.MaxInviteBytes+1)
	if _, ok := c.Terminal(); !ok {
		data, err := bounded.Read(in, "standard input", "an invite", join.MaxInviteBytes)
		if err != nil {
			return nil, fmt.Errorf("read the invite: %w", err)
		}
		i, err := join.Parse(data)
		return i, withPasteHint(err)
	}
	fmt.Fprintln(c.Err, "Paste or type the invite, then press Enter:")
	var text strings.Builder
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadString('\n')
		text.WriteString(line)
		i, bad := join.Parse([]byte(text.String()))
		switch {
		case bad == nil:
			return i, nil
		case errors.Is(err, io.EOF), strings.TrimSpace(line) == "" && text.Len() > len(line):
			return nil, withPasteHint(bad) // EOF or an empty line ends the input
		case err != nil:
			return nil, fmt.Errorf("read the invite: %w", err)
		}
	}
}
