package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func (c *cli) rolloutCommand() *cobra.Command {
	return group("rollout", "Plan, start, watch, hold and explain rollouts",
		c.rolloutPlan(), c.rolloutStart(), c.rolloutLs(), c.rolloutShow(), c.watchCommand(), c.rolloutWait(),
		c.pauseOrResume(rollout.VerbPause, "Hold a rollout: nothing new starts until it is resumed"),
		c.pauseOrResume(rollout.VerbResume, "Let a held rollout go on; robots that stood in its way are excused"),
		c.rolloutSkip(), c.rolloutExplain(), c.rollbackCommand())
}

// parseID reads a rollout's number; none is 0.
func parseID(args []string) (uint64, error) {
	if len(args) == 0 {
		return 0, nil
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "#"), 10, 64)
	if err != nil || id == 0 {
		return 0, usageError(fmt.Sprintf("rollout %q: want its number, as in starling rollout ls", args[0]))
	}
	return id, nil
}

func (c *cli) rolloutLs() *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the rollouts that this machine knows of, the newest first",
		Example: `  starling rollout ls
  starling rollout ls --json
  starling rollout ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var skipped uint64
			list := func(cl *api.Client, ctx context.Context) (*node.Rollouts, error) {
				s, err := cl.Status(ctx)
				if err != nil {
					return nil, err
				}
				if s.Order != nil {
					skipped = uint64(s.Order.Generation) - 1
				}
				return cl.Rollouts(ctx)
			}
			return ask(cmd.Context(), c, list, func(all *node.Rollouts) {
				rows := [][]string{{"ID", "RELEASE", "STATUS", "STAGE", "WHY"}}
				for i := range all.Rollouts {
					r := &all.Rollouts[i]
					rows = append(rows, []string{fmt.Sprint(r.ID), r.Component + "/" + r.Release.String(), r.Status, stageWords(r), whyWords(r)})
				}
				c.table(rows)
				c.say("%d were ever started, as %s knows", all.Started-min(skipped, all.Started), all.SeenBy)
				if skipped > 0 {
					c.say("this is start %d of the swarm: %s", skipped+1, skipsNumbers)
				}
			})
		},
	}
}

func stageWords(r *node.RolloutView) string { return sight.StageWords(r.Stage, r.Wave) }

// whyWords is why a rollout has its status.
func whyWords(r *node.RolloutView) string {
	if r.Reason == "" && r.Status == "done" {
		return "every stage passed"
	}
	return orDash(r.Reason)
}

func (c *cli) rolloutShow() *cobra.Command {
	return &cobra.Command{
		Use:   "show [ID]",
		Short: "Show one rollout and its history; without ID the last",
		Example: `  starling rollout show
  starling rollout show 3
  starling rollout show 3 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := c.detail(cmd.Context(), args)
			if err != nil {
				return err
			}
			return c.answer(r, func() {
				c.say("%s", r.Text)
				c.table([][]string{
					{"release", releaseWords(&r.RolloutView)},
					{"status", r.Status + ", stage " + stageWords(&r.RolloutView)},
					{"switching", orDash(strings.Join(r.Open, " "))},
					{"robots", orDash(countWords(r.Counts))},
				})
				for _, d := range r.Details {
					c.say("%s", d)
				}
				for _, e := range r.Events {
					c.say("%s  %s", e.Time.Local().Format("2006-01-02 15:04:05"), e.Text)
				}
			})
		},
	}
}

// releaseWords are a rollout's release and the one before it, which the history does not tell.
func releaseWords(r *node.RolloutView) string {
	text := r.Component + " " + r.Release.String()
	if r.Counts == nil {
		return text
	}
	return text + ", before it " + r.From.String()
}

// detail asks for a rollout with its history.
func (c *cli) detail(ctx context.Context, args []string) (*node.RolloutDetail, error) {
	id, err := parseID(args)
	if err != nil {
		return nil, err
	}
	cl, err := c.client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if id == 0 {
		s, err := cl.Status(ctx)
		if err != nil {
			return nil, err
		}
		r := latest(s, 0)
		if r == nil {
			_, err := (&view{status: s}).current(0)
			return nil, err
		}
		id = r.ID
	}
	return cl.Rollout(ctx, id)
}

func (c *cli) rolloutExplain() *cobra.Command {
	return &cobra.Command{
		Use:   "explain [ROBOT]",
		Short: "Say why the last rollout, or a robot, stands as it does, and what to do",
		Example: `  starling rollout explain
  starling rollout explain r07
  starling rollout explain r07 --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := c.client()
			if err != nil {
				return err
			}
			defer cl.Close()
			robot := member.ID("")
			if len(args) == 1 {
				robot = member.ID(args[0])
			}
			x, err := cl.Explain(cmd.Context(), robot)
			if err != nil {
				return err
			}
			return c.answer(x, func() {
				c.say("%s", x.Text)
				for _, d := range x.Details {
					c.say("  %s", d)
				}
				c.say("as seen by %s at %s", x.SeenBy, x.Time.Local().Format("15:04:05"))
				c.next("%s", x.Next)
			})
		},
	}
}

func (c *cli) pauseOrResume(verb rollout.Verb, short string) *cobra.Command {
	var reason string
	var unproven bool
	cmd := &cobra.Command{
		Use:   string(verb) + " [ID]",
		Short: short,
		Example: fmt.Sprintf(`  starling rollout %[1]s
  starling rollout %[1]s 3 --reason "harvest today"
  starling rollout %[1]s --json`, verb),
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.commandOn(cmd.Context(), args, rollout.Intent{Verb: verb, Reason: reason}, unproven)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	if verb == rollout.VerbResume {
		cmd.Flags().BoolVar(&unproven, "without-canary", false, "go on though no canary has run the release")
	}
	return cmd
}

// passesCanary reports whether to resume a rollout would leave out its canaries: a resume excuses those who
// could not switch, and none of them has.
func passesCanary(r *node.RolloutView) bool {
	n := r.Counts
	return r.Stage == "canary" && len(r.Open) == 0 && n != nil && n.Opened > 0 && n.Deferred >= n.Opened
}

// commandOn brings a word on a rollout to the swarm and shows how it stands then.
func (c *cli) commandOn(ctx context.Context, args []string, in rollout.Intent, unproven bool) error {
	id, err := parseID(args)
	if err != nil {
		return err
	}
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	r, err := v.about(ctx, id)
	if err != nil {
		return err
	}
	if r.Final || r.Status == "reverting" {
		return problem(api.Refused, overNext(r), "nothing to %s: %s", in.Verb, r.Text)
	}
	if in.Verb == rollout.VerbResume && !unproven && passesCanary(r) {
		return problem(api.Refused, fmt.Sprintf("why: starling rollout explain; to take it back: starling rollback; to go on all the same: starling rollout resume %d --without-canary", r.ID),
			"no canary could switch to %s %s yet, and to resume would bring it to all others unproven", r.Component, &r.Release)
	}
	if err := c.awaitQuorum(ctx, v); err != nil {
		return err
	}
	in.Rollout = r.ID
	return c.sendAndShow(ctx, v, in)
}

// overNext is what can still be done about a rollout that is over, or ends.
func overNext(r *node.RolloutView) string {
	switch r.Status {
	case "reverting":
		return "wait until every robot is back: starling rollout watch"
	case "done":
		return "to take it back: starling rollback; to go on: starling ship PATH --version V"
	}
	return "start the next one: starling ship PATH --version V"
}

// statusAfter are the statuses that show that a word was heard.
var statusAfter = map[rollout.Verb][]string{rollout.VerbPause: {"held"}, rollout.VerbResume: {"running"}, rollout.VerbRollback: {"reverting", "reverted"}}

// sendAndShow signs and brings a word, and shows how the rollout stands then.
func (c *cli) sendAndShow(ctx context.Context, v *view, in rollout.Intent) error {
	if err := c.sendCommand(ctx, v, in); err != nil {
		return err
	}
	r, err := c.heard(ctx, v, in)
	if err != nil {
		return err
	}
	return c.answer(schemaed(r), func() {
		c.say("%s", r.Text)
		switch {
		case r.Status == "held":
			c.next("to go on: starling rollout resume; to take it back: starling rollback")
		case !r.Final:
			c.next("starling rollout watch %d", r.ID)
		}
	})
}

// showTime is how long orders have to show that a rollout was paused or resumed, if another one is open:
// that may keep its place in them.
const showTime = 3 * time.Second

// heard waits for the agent to see that the swarm has taken a word, and returns the rollout that it was
// about: others may be open beside it.
func (c *cli) heard(ctx context.Context, v *view, in rollout.Intent) (*node.RolloutView, error) {
	look, open := ctx, v.status.Open()
	mayHide := in.Verb != rollout.VerbRollback && (len(open) != 1 || open[0].ID != in.Rollout)
	if mayHide {
		var cancel context.CancelFunc
		look, cancel = context.WithTimeout(ctx, showTime)
		defer cancel()
	}
	var last *node.RolloutView
	for s, err := range v.client.Watch(look) {
		if err != nil {
			return nil, err
		}
		r := latest(s, in.Rollout)
		if r == nil { // it is over, and another one is shown, or it will be shown soon
			d, err := v.client.Rollout(ctx, in.Rollout)
			if err != nil {
				return nil, err
			}
			if last = &d.RolloutView; d.Final {
				return last, nil
			}
			continue
		}
		last = r
		tookBack := r.Final && !in.To.IsZero() && strings.Contains(r.Reason, "rolled back") // what another rollout brought
		if tookBack || (r.Final && in.Verb != rollout.VerbRollback) || slices.Contains(statusAfter[in.Verb], r.Status) {
			return r, nil
		}
	}
	if ctx.Err() != nil || last == nil || !mayHide {
		return nil, ended(ctx, unheard)
	}
	last.Status = statusAfter[in.Verb][0]
	last.Text = fmt.Sprintf("rollout %d of %s %s is %s, says the swarm; status shows it when the other one has ended", last.ID, last.Component, &last.Release, last.Status)
	return last, nil
}

// unheard is said where a decision does not reach the agent in time.
const unheard = "the swarm has decided, but this node has not heard of it yet: starling status"
