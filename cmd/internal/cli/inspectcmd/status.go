package inspectcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewStatus returns "starling status".
func NewStatus(c *cli.Env) *cobra.Command {
	var watch bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the swarm as this machine sees it",
		Long: `Show the swarm as this machine's node sees it: what a person should look at first,
then who is there, who decides, what runs, and what is being rolled out.`,
		Example: `  starling status
  starling status --json
  starling status --watch`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(cmd *cobra.Command, cl *api.Client, _ []string) error {
			if watch {
				return watchStatus(cmd.Context(), c, cl.Watch(cmd.Context()))
			}
			s, err := cl.Status(cmd.Context())
			if err != nil {
				return err
			}
			s.Warnings = append(s.Warnings, keyWarnings(cmd.Context(), c, &operator.Operator{Client: cl, Status: s})...)
			return c.Result(s, func() { printStatus(c, s) })
		}),
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "print one line for each change, until interrupted or --timeout")
	cmd.Annotations = cli.Endless
	return cmd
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

func printStatus(c *cli.Env, s *node.Status) {
	for _, w := range s.Warnings {
		c.Print("%s %s", c.Color(cli.Yellow, "!"), w.Text)
		if w.Next != "" {
			c.Hint("%s", w.Next)
		}
	}
	if !s.Joined {
		c.Print("%s", s.Text)
		c.Table(localRows(s))
		return
	}
	m := s.Members
	rows := [][]string{{"swarm", fmt.Sprintf("%s   %d robots of %d members: %s", s.Swarm, m.Robots, m.Total, describeMembers(m))}}
	quorum := "quorum OK"
	if !s.Quorum.OK {
		quorum = "not enough yet"
	}
	if slices.ContainsFunc(s.Warnings, func(w node.Warning) bool { return w.Code == "no_quorum" }) {
		quorum = "TOO FEW ARE ON"
	}
	if len(s.Quorum.Voters) == 0 {
		quorum = "not started"
	}
	rows = append(rows, []string{"voters", quorum + ": " + s.Quorum.Text})
	if l := s.FeatureLevel; l != nil && len(l.WaitsFor) == 0 { // otherwise it is among the warnings
		rows = append(rows, []string{"level", l.Text})
	}
	for _, comp := range s.Components {
		text := fmt.Sprintf("%s %s is active, before it %s", comp.Name, comp.Active, comp.Previous)
		if comp.Active == nil {
			text = "no release of " + comp.Name + " is active"
		}
		for _, o := range s.Others {
			if o.Component == comp.Name {
				text += fmt.Sprintf("; %d on %s", o.Robots, &o.Release)
			}
		}
		rows = append(rows, []string{"release", text})
	}
	switch {
	case s.Adopted == 1:
		rows = append(rows, []string{"own", "1 robot runs its own program, the one it had before Starling"})
	case s.Adopted > 1:
		rows = append(rows, []string{"own", fmt.Sprintf("%d robots run their own programs, those they had before Starling", s.Adopted)})
	}
	for _, q := range s.Quarantine {
		rows = append(rows, []string{"", fmt.Sprintf("%s %s is blocked", q.Component, &q)})
	}
	if r := s.Rollout; r != nil {
		rows = append(rows, []string{"rollout", r.Text}, []string{"", cli.FormatCounts(r.Counts)})
	}
	for i := range s.Beside {
		rows = append(rows, []string{"beside it", s.Beside[i].Text}, []string{"", cli.FormatCounts(s.Beside[i].Counts)})
	}
	for _, w := range s.Waits {
		rows = append(rows, []string{"waiting", w.Component + ": " + cli.FormatWait(w, s.Time)})
	}
	rows = append(rows, localRows(s)...)
	rows = append(rows, seedRows(s)...)
	rows = append(rows, transferRows(&s.Transfer)...)
	rows = append(rows, congestionRows(s.Transfer.CongestionControl)...)
	if s.Prometheus != "" {
		rows = append(rows, []string{"prometheus", s.Prometheus})
	}
	rows = append(rows, []string{"view of", describeViewpoint(s)})
	c.Table(rows)
}

// localRows returns the rows about this robot's own components, whether or not it has joined a
// swarm.
func localRows(s *node.Status) [][]string {
	var rows [][]string
	for _, here := range s.Here {
		text := fmt.Sprintf("%s %s, phase %s", here.Name, here.Describe(), here.Phase)
		switch {
		case here.Stopped != "":
			text = fmt.Sprintf("%s does not run, though %s may: %s", here.Name, here.Running, here.Stopped)
		case here.Reason != "" && (here.Phase != member.Committed.String() || here.Result == member.Failed.String()):
			text += ": " + here.Reason
		}
		rows = append(rows, []string{"here", text})
		if here.Program.Failing() && here.ProgramCause != "" && here.Stopped == "" {
			rows = append(rows, []string{"", fmt.Sprintf("%s is %s: %s", here.Running, here.Program, here.ProgramCause)})
		}
		if here.Log != "" && here.Running != nil {
			rows = append(rows, []string{"its output", here.Log})
		}
	}
	return rows
}

// seedRows returns the rows about the images that this node serves. Images that are neither active
// nor rolling out are listed only while a member downloads them.
func seedRows(s *node.Status) [][]string {
	wanted := map[manifest.Digest]bool{}
	for _, comp := range s.Components {
		if comp.Active != nil {
			wanted[comp.Active.Digest] = true
		}
	}
	if s.Rollout != nil && !s.Rollout.Final {
		wanted[s.Rollout.Release.Digest] = true
	}
	var rows [][]string
	others := 0
	for _, seed := range s.Seeds {
		if s.Order != nil && seed.Takers == 0 && !wanted[seed.Release.Digest] {
			others++
			continue
		}
		leave := ""
		if seed.SafeToLeave {
			leave = "; safe to leave"
		} else if s.Self.Operator || seed.Takers > 0 { // a robot may not know which images its peers have
			leave = "; the others do not have all of it yet"
		}
		rows = append(rows, []string{"seed", fmt.Sprintf("%s %s (%s, %s) sent %.2f times in the %s since this node was started, %d take it now%s",
			seed.Release.Component, &seed.Release, seed.Variant, human.FormatBytes(seed.Bytes), seed.SentRatio, human.FormatAge(int64(s.Time.Sub(seed.Since).Seconds())), seed.Takers, leave)})
	}
	if others > 0 && len(rows) == 0 {
		rows = append(rows, []string{"seed", fmt.Sprintf("%d images that nobody takes now: starling status --json", others)})
	} else if others > 0 {
		rows = append(rows, []string{"", fmt.Sprintf("%d more that nobody takes now: starling status --json", others)})
	}
	return rows
}

func describeMembers(m node.MemberCounts) string {
	words := []string{fmt.Sprintf("%d alive", m.Alive)}
	for _, w := range []struct {
		n    int
		name string
	}{{m.Suspect, "suspect"}, {m.Dead, "dead"}, {m.Left, "switched off"}, {m.Unheard, "not heard yet"}} {
		if w.n > 0 {
			words = append(words, fmt.Sprintf("%d %s", w.n, w.name))
		}
	}
	return strings.Join(words, ", ")
}

func describeViewpoint(s *node.Status) string {
	text := string(s.Self.ID)
	if s.Self.Address != "" {
		text += " at " + s.Self.Address
	}
	if s.Order != nil {
		text += fmt.Sprintf(", by order %d of %s ago (start %d of the swarm)", s.Order.Index, human.FormatAge(s.Order.AgeSeconds), s.Order.Generation)
	}
	return text
}

// transferRows returns the rows about limits on this machine's transfers, and about misbehaving
// peers.
func transferRows(t *node.Transfer) [][]string {
	var rows [][]string
	if t.Waits != "" {
		rows = append(rows, []string{"transfer", "fetches nothing now: " + t.Waits})
	}
	if p := t.Plan; p != nil {
		rows = append(rows, []string{"transfer", p.Text})
	}
	if t.Slowed || t.Floored {
		why := "the link is congested"
		if t.Floored {
			why = "this robot's conditions do not hold (starling condition show)"
		}
		rows = append(rows, []string{"transfer", fmt.Sprintf("sends images at %s/s at most: %s", human.FormatBytes(t.Now), why)})
	}
	for _, f := range t.Faults {
		if f.Kind == "stalled" || f.Kind == "flood" {
			continue // normal when robots drive away or many join at once; --json has the counts
		}
		rows = append(rows, []string{"fault", fmt.Sprintf("%s: %s, %d times since this node was started; at last: %s", f.Member, f.Kind, f.Count, f.Text)})
	}
	return rows
}
