package inspectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewStatus returns "starling status".
func NewStatus(c *cli.Env) *cobra.Command {
	var watch bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether the swarm is healthy and what needs attention",
		Long: `Show the state of the swarm, as seen by this node.

The first line tells whether the swarm is healthy. Each problem follows on a
line that starts with "!", with a hint and with the warnings that it causes. The
summary shows the robots, the voters, the active release and the latest rollout.
On a robot, it also shows the robot's own programs and their logs.

With --verbose, the summary also shows blocked releases, upload counters, rate
limits, peer faults, TCP congestion control and the swarm state's version.`,
		Example: `  starling status
  starling status --json
  starling status --watch`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			if watch {
				return watchStatus(ctx, c, cl.Watch(ctx))
			}
			s, err := cl.Status(ctx)
			if err != nil {
				return err
			}
			s.Warnings = append(s.Warnings, keyWarnings(ctx, c, &operator.Operator{Client: cl, Status: s})...)
			s.Warnings = append(s.Warnings, freezeFileWarnings(c, time.Now())...)
			members := &node.Nodes{}
			if s.Joined && !c.JSON {
				if members, err = cl.Nodes(ctx); err != nil {
					return err
				}
			}
			return c.Result(s, func() { printStatus(c, s, members.Nodes, departureOf(ctx, cl, s)) })
		}),
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "print one line for each change until Ctrl-C or --timeout")
	cmd.Annotations = cli.Endless
	return cmd
}

// departureOf reports whether the laptop may leave. It returns nil if the status has no such row, or if
// the agent cannot tell.
func departureOf(ctx context.Context, cl *api.Client, s *node.Status) *node.Departure {
	if describeLaptop(s) == "" {
		return nil
	}
	d, err := cl.Departure(ctx)
	if err != nil {
		return nil // an older agent; describeLaptop needs only its status
	}
	return d
}

// watchStatus prints a line per change.
func watchStatus(ctx context.Context, c *cli.Env, all func(func(*node.Status, error) bool)) error {
	last := ""
	for s, err := range all {
		if err != nil {
			return err
		}
		if c.JSON {
			c.PrintJSONLine(s)
			continue
		}
		if s.Summary != last {
			c.Print("%s  %s", s.Time.Local().Format("15:04:05"), s.Summary)
			last = s.Summary
		}
	}
	if ctx.Err() != nil && c.Timeout > 0 {
		return nil // --timeout has ended the watch, as requested
	}
	return ctx.Err()
}

// freezeFileWarnings returns a warning if the last freeze file from this laptop expires soon. Its
// holder would otherwise find out in an emergency.
func freezeFileWarnings(c *cli.Env, now time.Time) []node.Warning {
	const notice = 90 * 24 * time.Hour
	h, err := c.Home()
	if err != nil { // status also works without a swarm directory
		return nil
	}
	path := h.Path(swarmdir.FreezeExpiryFile)
	data, err := bounded.ReadFile(path, "a date", 64)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the latter for other users of a robot
		return nil
	}
	w := node.Warning{Code: "freeze_file_expires", Next: "run \"starling freeze --prepare FILE\" and replace all copies; if you no longer use a freeze file, delete " + path}
	switch until, malformed := time.Parse(time.DateOnly, strings.TrimSpace(string(data))); {
	case err != nil || malformed != nil:
		w.Text = fmt.Sprintf("cannot read the expiry date of the freeze file: %v", cmp.Or(err, malformed))
	case until.Sub(now) > notice:
		return nil
	default:
		w.Text = "the freeze file is valid only until " + until.Format(time.DateOnly)
	}
	return []node.Warning{w}
}

// keyWarnings returns warnings about unfinished key rotations in the swarm directory. The agent
// cannot report them, because it does not read key files.
func keyWarnings(ctx context.Context, c *cli.Env, v *operator.Operator) (out []node.Warning) {
	h, err := c.Home()
	if err != nil || !v.Status.Joined { // status also works without a swarm directory
		return nil
	}
	for _, role := range []string{trust.RoleOwner, trust.RoleOperator} {
		path := h.NextKeyFile(role)
		if safefile.Missing(path) {
			continue
		}
		w := node.Warning{Code: "rotation_unfinished", Text: "the rotation of the " + role + " key is incomplete: the new key " + path, Next: "starling key rotate " + role}
		set, unknown := v.FetchTrust(ctx)
		switch key, err := keystore.PublicKey(path); {
		case err != nil:
			w.Text += " is damaged"
			w.Next = "restore the key file from a backup or move it to another directory, then run: " + w.Next
		case unknown != nil:
			w.Next = "starling key ls"
		case keystore.PeopleOf(set, nil).HasRole(key):
			w.Text += " is valid in the swarm, but this laptop does not use it yet"
		default:
			w.Text += " is not valid in the swarm yet"
			w.Next += " (or, if the rotation wrote a draft: starling key publish FILE); to cancel the rotation, move the new key file to another directory"
		}
		out = append(out, w)
	}
	return out
}
