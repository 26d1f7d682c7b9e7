package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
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
		r := operator.LatestRollout(s, 0)
		if r == nil {
			_, err := (&operator.Operator{Status: s}).FindRollout(ctx, 0)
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
			id, err := parseID(args)
			if err != nil {
				return err
			}
			if verb == rollout.VerbPause {
				return c.pause(cmd.Context(), id, reason)
			}
			return c.resume(cmd.Context(), id, operator.ResumeOptions{Reason: reason, WithoutCanary: unproven})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why, for people")
	if verb == rollout.VerbResume {
		cmd.Flags().BoolVar(&unproven, "without-canary", false, "go on though no canary has run the release")
	}
	return cmd
}

// pause holds a rollout and prints its state. An id of 0 is the only open rollout.
func (c *cli) pause(ctx context.Context, id uint64, reason string) error {
	return c.control(ctx, func(v *operator.Operator) (*node.RolloutView, error) { return v.Pause(ctx, id, reason) })
}

// resume continues a held rollout and prints its state. An id of 0 is the only open rollout.
func (c *cli) resume(ctx context.Context, id uint64, o operator.ResumeOptions) error {
	return c.control(ctx, func(v *operator.Operator) (*node.RolloutView, error) { return v.Resume(ctx, id, o) })
}

// control connects, runs an operation on a rollout, and prints the rollout's state.
func (c *cli) control(ctx context.Context, operation func(*operator.Operator) (*node.RolloutView, error)) error {
	v, err := c.look(ctx)
	if err != nil {
		return err
	}
	defer v.Client.Close()
	r, err := operation(v)
	if err != nil {
		return err
	}
	return c.printState(r)
}

// printState prints the state of a rollout after a command has changed it.
func (c *cli) printState(r *node.RolloutView) error {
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
