package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func (c *cli) nodeCommand() *cobra.Command {
	return group("node", "List, show, label, find, replace and revoke members", c.nodeLs(), c.nodeShow(), c.nodeLabel(), c.nodeReach(), c.nodeReplace(), c.nodeRevoke())
}

func (c *cli) nodeLs() *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the members as this machine sees them",
		Example: `  starling node ls
  starling node ls --json
  starling node ls --addr unix:/var/lib/starling/node/api.sock`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return ask(cmd.Context(), c, (*api.Client).Nodes, c.sayNodes)
		},
	}
}

func (c *cli) sayNodes(all *node.Nodes) {
	rows := [][]string{{"NODE", "STATE", "ROLE", "RUNS", "PHASE", "REPORTED", "LABELS"}}
	agents := []string{"AGENT"}
	for i := range all.Nodes {
		w := &all.Nodes[i]
		runs, phase, said := "-", "-", "-"
		for _, r := range w.Reports {
			runs, phase, said = r.Running.String(), phaseWords(&r), age(r.AgeSeconds)+" ago"
			break
		}
		rows = append(rows, []string{string(w.ID), sight.StateWords(w), sight.RoleWords(w), runs, phase, said, human.FormatLabels(w.Labels)})
		agents = append(agents, agentWords(w))
	}
	if slices.ContainsFunc(agents[1:], func(a string) bool { return a != "-" }) {
		for i := range rows {
			rows[i] = slices.Insert(rows[i], len(rows[i])-1, agents[i])
		}
	}
	c.table(rows)
	c.say("as seen by %s", all.SeenBy)
}

// phaseWords are a report's phase, with how far it is.
func phaseWords(r *node.ReportView) string {
	switch {
	case r.Phase == "fetching":
		return "fetching " + percent(int(r.Progress))
	case r.TrialWaits():
		return "trial (not running)"
	}
	return r.Phase
}

// agentWords say which release of Starling itself a member runs.
func agentWords(w *node.NodeView) string {
	for _, r := range w.Reports {
		if r.Component == manifest.AgentComponent && r.Running != nil {
			return strings.TrimSuffix(r.Running.Version+" "+r.Phase, " committed")
		}
	}
	return "-"
}

// A nodeDoc is one member as a document, with why it stands as it does.
type nodeDoc struct {
	Schema string `json:"schema"`
	*node.NodeView
	Explain *node.Explanation `json:"explain"`
	Network *node.Links       `json:"network,omitempty"` // absent if the agent could not provide it
}

func (c *cli) nodeShow() *cobra.Command {
	return &cobra.Command{
		Use:   "show NODE",
		Short: "Show one member and the measured quality of its links",
		Long: `Show a member's state, its software, and its links to other members.

The first row of the table is this machine's measurement of its link to the member.
The other rows are the member's own measurements. ROUND TRIP includes queueing delay.
LOSS is the share of TCP packets to the peer that had to be retransmitted. UPLOAD and
DOWNLOAD are the throughput of recent image transfers to and from the peer. Starling
sends no test traffic, so a value is unknown until the link has carried enough data.`,
		Example: `  starling node show r07
  starling node show r07 --json
  starling node show operator`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.client()
			if err != nil {
				return err
			}
			defer cl.Close()
			w, err := cl.Node(cmd.Context(), member.ID(args[0]))
			if err != nil {
				return err
			}
			x, err := cl.Explain(cmd.Context(), w.ID)
			if err != nil {
				return err
			}
			links, err := cl.Links(cmd.Context(), w.ID)
			if err != nil { // for example, an older agent
				c.note("link measurements are not available: %v", err)
			}
			return c.answer(nodeDoc{"starling.node/v1", w, x, links}, func() { c.sayNode(w, x, links) })
		},
	}
}

func (c *cli) sayNode(w *node.NodeView, x *node.Explanation, links *node.Links) {
	rows := [][]string{
		{"node", fmt.Sprintf("%s, member %d, %s", w.ID, w.Index, sight.RoleWords(w))},
		{"state", fmt.Sprintf("%s since %s, as seen by %s", sight.StateWords(w), age(w.SinceSeconds), x.SeenBy)},
		{"labels", orDash(human.FormatLabels(w.Labels))},
	}
	for _, r := range w.Reports {
		rows = append(rows, reportRows(&r)...)
	}
	rows = append(rows, []string{"why", x.Text})
	for _, other := range x.Details {
		rows = append(rows, []string{"", other})
	}
	c.table(rows)
	c.next("%s", x.Next)
	if links != nil {
		c.say("")
		c.printLinks(links)
	}
}

// reportRows are all that a robot's report of one component holds.
func reportRows(r *node.ReportView) [][]string {
	what := "runs " + r.Running.String()
	phase := phaseWords(r)
	if r.Release != nil && (r.Running == nil || r.Release.Digest != r.Running.Digest) {
		what += fmt.Sprintf("; %s is at phase %s", r.Release, phase)
	} else {
		what += ", phase " + phase
	}
	if r.Result != "unknown" && r.Result != "" {
		what += ", result " + r.Result
	}
	rows := [][]string{
		{r.Component, fmt.Sprintf("%s; reported %s ago", what, age(r.AgeSeconds))},
		{"", fmt.Sprintf("healthy for %s; since its node started: %d crashes, %d failed probes", age(int64(r.HealthySeconds)), r.Crashes, r.Failures)},
		{"", "knows order " + orderNumber(r.Order)},
	}
	if r.Reason != "" {
		rows = append(rows, []string{"", "its words: " + r.Reason})
	}
	return rows
}

// orderNumber is 42 of "g1/42": what comes before it counts the starts of the swarm.
func orderNumber(order string) string { return order[strings.LastIndexByte(order, '/')+1:] }

func (c *cli) nodeLabel() *cobra.Command {
	return &cobra.Command{
		Use:   "label NODE KEY=VALUE…",
		Short: "Change a member's labels; KEY= takes one away",
		Example: `  starling node label r07 site=north
  starling node label r07 role=hil site=
  starling node label r07 model=mk2 --json`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := human.Labels(args[1:]...)
			if err != nil {
				return usageError(err.Error())
			}
			return ask(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Outcome, error) {
				return cl.SetLabels(ctx, member.ID(args[0]), labels)
			}, func(out *api.Outcome) { c.say("%s", out.Text) })
		},
	}
}

func (c *cli) nodeRevoke() *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NODE",
		Short: "Take a stolen or retired member out of the swarm for good",
		Long: `Take a member out of the roster and change the gossip key, so that it hears no
more. It cannot be undone; the machine can join again as a new member, with a new
invite: starling join INVITE --service --anew`,
		Example: `  starling node revoke r07
  starling node revoke r07 --yes
  starling node revoke r07 --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.client()
			if err != nil {
				return err
			}
			defer cl.Close()
			if _, err := cl.Node(cmd.Context(), member.ID(args[0])); err != nil {
				return err
			}
			if err := c.confirm("Revoke " + args[0] + " for good?"); err != nil {
				return err
			}
			out, err := cl.Revoke(cmd.Context(), member.ID(args[0]))
			if err != nil {
				return err
			}
			if err := c.leaveOut(cmd.Context(), member.ID(args[0])); err != nil {
				c.note("%s is revoked; a rollout may wait for it until its time is over: %v", args[0], err)
			}
			return c.answer(out, func() {
				c.say("%s", out.Text)
				for _, r := range out.Held {
					c.say("it held %s %s", r.Component, r.Running)
				}
			})
		},
	}
}
