package nodecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/cli/intervene"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewNode returns "starling node".
func NewNode(c *cli.Env) *cobra.Command {
	return cli.Group("node", "List and manage the members of the swarm", nodeLs(c), nodeShow(c), nodeLabel(c), nodeReach(c), nodeRetry(c), nodeReplace(c), nodeRevoke(c))
}

func nodeLs(c *cli.Env) *cobra.Command {
	var only string
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the members of the swarm, as seen by this node",
		Example: `  starling node ls
  starling node ls --only site=north --json
  starling node ls --addr unix:/var/lib/starling/api.sock`,
		Args: cobra.NoArgs,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			all, err := cl.Nodes(ctx)
			if err != nil {
				return err
			}
			if all.Nodes, err = selectNodes(all.Nodes, only); err != nil {
				return err
			}
			s, err := cl.Status(ctx)
			if err != nil {
				return err
			}
			return c.Result(all, func() { printNodes(c, vocabularyOf(c), s, all) })
		}),
	}
	cmd.Flags().StringVar(&only, "only", "", "list only these `members`: a label (site=north) or names (r03,r11)")
	return cmd
}

// selectNodes returns the members that the value of --only selects.
func selectNodes(all []node.NodeView, only string) ([]node.NodeView, error) {
	s, err := operator.ParseSelector(only)
	if err != nil {
		return nil, problem.Usage("invalid --only " + err.Error())
	}
	for _, name := range s.Names {
		if !slices.ContainsFunc(all, func(w node.NodeView) bool { return string(w.ID) == name }) {
			return nil, problem.New(api.Usage, "starling node ls", "--only %s: there is no member named %s", s, name)
		}
	}
	return slices.DeleteFunc(all, func(w node.NodeView) bool {
		for key, value := range s.Labels {
			if w.Labels[key] != value {
				return true
			}
		}
		return len(s.Names) > 0 && !slices.Contains(s.Names, string(w.ID))
	}), nil
}

// printNodes prints the members, sorted by name.
func printNodes(c *cli.Env, words vocabulary, s *node.Status, all *node.Nodes) {
	slices.SortFunc(all.Nodes, func(a, b node.NodeView) int { return compareNames(string(a.ID), string(b.ID)) })
	health := node.Assess(s, all.Nodes)
	rows := [][]string{{"NODE", "STATE", "ROLE", "RUNS", "PHASE", "HEALTH", "REPORTED", "LABELS"}}
	agents, links := []string{"AGENT"}, []string{"LINK"}
	for i := range all.Nodes {
		w := &all.Nodes[i]
		runs, phase, said := "-", "-", "-"
		if w.RoleValue() == member.Robot && !w.Revoked && !w.Self {
			runs = "unknown"
		}
		for j, r := range w.Reports {
			if r.Component == fleetconfig.Component {
				if r.PhaseValue() != member.Committed && r.PhaseValue() != member.Idle && !r.Stale && !w.Revoked {
					phase += " (settings: " + words.phase(r.Phase) + ")"
				}
			} else if j == 0 && r.Announced {
				runs, said = r.Running.String(), "by gossip"
			} else if j == 0 {
				runs, phase, said = r.Running.String(), formatPhase(words, &r), human.FormatAge(r.AgeSeconds)+" ago"
			}
		}
		h, state := &health.Members[i], "-"
		if h.Presence == node.PresenceOnline { // otherwise the column STATE shows the problem
			state = cli.OrDash(h.State)
		}
		rows = append(rows, []string{string(w.ID), words.state(w), words.role(w), runs, phase, state, said, human.FormatLabels(w.Labels)})
		agents, links = append(agents, formatAgentRelease(words, w)), append(links, cli.OrDash(viewmodel.Link(w)))
	}
	for _, optional := range [][]string{agents, links} {
		if slices.ContainsFunc(optional[1:], func(a string) bool { return a != "-" }) {
			for i := range rows {
				rows[i] = slices.Insert(rows[i], len(rows[i])-1, optional[i])
			}
		}
	}
	c.Table(rows)
	shown := map[string]bool{} // robots may share a warning
	for i := range all.Nodes {
		w := &all.Nodes[i]
		for _, r := range w.Reports { // the table shows only the first component, and no causes
			if problem := r.DescribeProblem(); problem != "" && !w.Revoked && !r.Stale {
				c.Print("! %s: %s %s", w.ID, r.Component, problem)
			} else if settingsRolledBack(&r) && !w.Revoked && !r.Stale {
				c.Print("! %s: %s failed, and the robot %s: %s", w.ID, fleetconfig.DescribeVersion(r.Release.String()), r.Describe(), r.Why())
			}
		}
		if text := health.Members[i].Warning; text != "" && !shown[text] {
			shown[text] = true
			c.Print("! %s", text)
		}
	}
	if counts := health.DescribeHealth(); counts != "" {
		c.Print("robots: %s", counts)
	}
	c.Print("as seen by %s", all.SeenBy)
}

// compareNames orders names alphabetically, and by the value of a final number: r2 precedes r10.
func compareNames(a, b string) int {
	stem := func(name string) string { return strings.TrimRight(name, "0123456789") }
	return cmp.Or(cmp.Compare(stem(a), stem(b)), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// settingsRolledBack reports whether r is about settings that have failed on the robot.
func settingsRolledBack(r *node.ReportView) bool {
	return r.Component == fleetconfig.Component && r.ResultValue() == member.Failed && r.Release.Ref() != r.Running.Ref()
}

// formatPhase returns a report's phase, with its progress if it has any. It adds a remark if the
// phase is outdated or suspended.
func formatPhase(words vocabulary, r *node.ReportView) string {
	phase := words.phase(r.Phase)
	if r.PhaseValue() == member.Fetching {
		phase += " " + cli.FormatPermille(int(r.Progress))
	}
	switch {
	case r.Stale:
		return phase + " (last known)"
	case r.TrialWaits():
		return phase + " (not running)"
	}
	return phase + words.remark(r)
}

// formatAgentRelease returns the release of Starling itself that a member runs, or "-".
func formatAgentRelease(words vocabulary, w *node.NodeView) string {
	for _, r := range w.Reports {
		if r.Component == manifest.AgentComponent && r.Running != nil {
			return strings.TrimSuffix(r.Running.Version+" "+words.phase(r.Phase), " committed")
		}
	}
	return "-"
}

// ShowResult is the output of "starling node show".
type ShowResult struct {
	Schema string `json:"schema"`
	*node.NodeView
	Explain  *node.Explanation      `json:"explain"`
	Network  *node.Links            `json:"network,omitempty"` // absent if the agent could not provide it
	Packages []node.ReleasePackages `json:"packages,omitempty"`
}

func nodeShow(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show NODE",
		Short: "Show one member and the measured quality of its links",
		Long: `Show a member's state, its software, and its links to other members. For a robot, it
also lists the system packages that its releases need.

The first row of the links is this machine's measurement of its link to the member.
The other rows are the member's own measurements. ROUND TRIP includes queueing delay.
LOSS is the share of TCP packets to the peer that had to be retransmitted. UPLOAD and
DOWNLOAD are the throughput of recent image transfers to and from the peer. Starling
sends no test traffic, so a value is unknown until the link has carried enough data.`,
		Example: `  starling node show r07
  starling node show r07 --json
  starling node show operator`,
		Args: cobra.ExactArgs(1),
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			w, err := cl.Node(ctx, member.ID(args[0]))
			if err != nil {
				return err
			}
			x, err := cl.Explain(ctx, w.ID)
			if err != nil {
				return err
			}
			links, err := cl.Links(ctx, w.ID)
			if err != nil { // for example, an older agent
				c.Warn("link measurements are not available: %v", err)
			}
			packages := requestPackages(ctx, c, cl, w)
			return c.Result(ShowResult{"starling.node/v1", w, x, links, packages}, func() {
				printNode(c, w, x, links)
				for i := range packages {
					printPackages(c, &packages[i])
				}
			})
		}),
	}
}

func printNode(c *cli.Env, w *node.NodeView, x *node.Explanation, links *node.Links) {
	rows := [][]string{
		{"node", fmt.Sprintf("%s (%s), member index %d", w.ID, viewmodel.Role(w), w.Index)},
		{"state", fmt.Sprintf("%s for %s, as seen by %s", w.Presence(), human.FormatAge(w.SinceSeconds), x.SeenBy)},
		{"labels", cli.OrDash(human.FormatLabels(w.Labels))},
	}
	if link := viewmodel.Link(w); link != "" {
		rows = append(rows, []string{"link", link})
	}
	for _, r := range w.Reports {
		rows = append(rows, reportRows(&r)...)
		if c.Verbose {
			rows = append(rows, []string{"", "has verified swarm state " + orderNumber(r.Order)})
		}
	}
	rows = append(rows, []string{"status", x.Text})
	if x.Until != "" {
		rows = append(rows, []string{"waiting until", x.Until})
	}
	for _, other := range x.Details {
		rows = append(rows, []string{"", other})
	}
	c.Table(rows)
	c.HintFor(x)
	if links != nil {
		c.Print("")
		printLinks(c, links)
	}
}

// reportRows returns the table rows for a robot's report on one component.
func reportRows(r *node.ReportView) [][]string {
	what := r.Describe()
	phase, _, _ := strings.Cut(formatPhase(forPeople, r), " (") // the remark is part of what
	if r.Release != nil && (r.Running == nil || r.Release.Digest != r.Running.Digest) {
		what += fmt.Sprintf("; %s: %s", r.Release, phase)
	} else {
		what += ", " + phase
	}
	if r.ResultValue() != member.Unknown && r.Result != "" {
		what += ", result " + r.Result
	}
	rows := [][]string{
		{r.Component, fmt.Sprintf("%s; reported %s ago", what, human.FormatAge(r.AgeSeconds))},
		{"", fmt.Sprintf("healthy for %s; since the node started: %s, %s", human.FormatAge(int64(r.HealthySeconds)), human.Count(int(r.Crashes), "unexpected exit"), human.Count(int(r.Failures), "failed probe"))},
	}
	if r.Component == fleetconfig.Component {
		rows = rows[:1] // it has no program
	}
	if r.Reason != "" {
		rows = append(rows, []string{"", "reported reason: " + r.Why()})
	}
	if why := r.Cause(); r.ProgramCause != "" && r.ProgramCause != why.Detail && r.ProgramCause != r.Why() && !why.Code.ManualStop() {
		rows = append(rows, []string{"", fmt.Sprintf("%s is %s: %s", r.Running, r.Program, r.ProgramCause)})
	}
	return rows
}

// orderNumber strips the generation from an order's ID. For "g1/42" it returns "42".
func orderNumber(order string) string { return order[strings.LastIndexByte(order, '/')+1:] }

func nodeLabel(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "label NODE KEY=VALUE…",
		Short: "Set a member's labels, or remove a label with KEY=",
		Example: `  starling node label r07 site=north
  starling node label r07 role=hil site=
  starling node label r07 model=mk2 --json`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := parseLabelArguments(c, args)
			if err != nil {
				return err
			}
			hasSettings := false
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Outcome, error) {
				if v, err := cli.CatchUp(ctx, c); err == nil { // otherwise SetLabels reports the problem
					hasSettings = enroll.HasSettings(v.Status)
				}
				return cl.SetLabels(ctx, member.ID(args[0]), labels)
			}, func(out *api.Outcome) {
				if c.Print("%s", out.Text); hasSettings {
					c.Hint("a robot gets the settings and secrets for its new labels when you run: starling config apply")
				}
			})
		},
	}
}

// parseLabelArguments returns the labels that follow the member's name in args.
func parseLabelArguments(c *cli.Env, args []string) (map[string]string, error) {
	if i := slices.IndexFunc(args, func(a string) bool { return !strings.Contains(a, "=") }); i > 0 {
		return nil, problem.New(api.Usage, "starling node label "+human.ShellQuote(args[i])+" KEY=VALUE", "the member's name must come before the labels")
	}
	labels, err := human.Labels(args[1:]...)
	if err != nil {
		return nil, problem.Usage(err.Error())
	}
	// Scripts pass several labels in one argument, but a person who quotes a space usually means one value.
	for _, arg := range args[1:] {
		if own, err := human.Labels(arg); err == nil && len(own) > 1 && !strings.ContainsAny(arg, `,;"`) {
			key, value, _ := strings.Cut(arg, "=")
			c.Warn("%q is %d labels; for a single label, write %s", arg, len(own), human.ShellQuote(fmt.Sprintf("%s=%q", key, value)))
		}
	}
	return labels, nil
}

func nodeRevoke(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NODE",
		Short: "Permanently remove a stolen or retired member from the swarm",
		Long: `Remove a member from the member list, and change the gossip key so that the
machine receives no more messages from the swarm.

A revocation cannot be undone. The machine can join again as a new member with
a new invite: starling join INVITE --service --rejoin`,
		Example: `  starling node revoke r07
  starling node revoke r07 --yes
  starling node revoke r07 --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, args []string) error {
			if _, err := cli.CatchUp(ctx, c); err != nil {
				return err
			}
			if _, err := cl.Node(ctx, member.ID(args[0])); err != nil {
				return err
			}
			if err := c.Confirm("Permanently revoke " + args[0] + "?"); err != nil {
				return err
			}
			out, err := cl.Revoke(ctx, member.ID(args[0]))
			if err != nil {
				return err
			}
			intervene.SkipRevoked(ctx, c, member.ID(args[0]))
			return c.Result(out, func() {
				c.Print("%s", out.Text)
				for _, r := range out.Held {
					if r.Component == fleetconfig.Component {
						c.Hint("%s can still decrypt its secrets; to list those that you should rotate, run: starling status", args[0])
						continue
					}
					c.Print("%s had %s %s installed", args[0], r.Component, r.Running)
				}
			})
		}),
	}
}

func nodeReach(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "reach ADDRESS",
		Short: "Reconnect to the swarm through a member's known address",
		Long: `Connect this node to the member at ADDRESS (HOST or HOST:PORT), and get the
addresses of the other members from it. One reachable member is enough.

Members normally find each other automatically, at their previous addresses or
by multicast on the local network. Use this command if all addresses have
changed and the network blocks multicast.

On an operator's laptop behind NAT, it also admits a machine that is waiting to
join but cannot connect to the laptop. Only a swarm's first machine needs this.`,
		Example: `  starling node reach 10.0.0.7
  starling node reach laptop.local
  starling node reach 10.0.0.7:7946 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*node.Reached, error) {
				return cl.Reach(ctx, args[0])
			}, func(r *node.Reached) { c.Print("%s", r.Text) })
		},
	}
}
