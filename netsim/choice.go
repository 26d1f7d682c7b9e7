package netsim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// askRobots asks all for their facts and whether they have room, as starling does before it plans, and returns
// those that have none. A start waits for the slowest answer: where packets are lost, that is most of what links add to it.
func (o *operator) askRobots(ctx context.Context, r *release) (full []member.ID, err error) {
	n, err := o.on()
	if err != nil {
		return nil, err
	}
	var g errgroup.Group
	exact.As(o.number, func() {
		g.Go(func() error {
			_, err := n.Facts(ctx)
			return err
		})
		g.Go(func() error {
			room, err := n.Room(ctx, r.Release)
			if err != nil {
				return err
			}
			for _, robot := range room.Robots {
				if robot.LackBytes > 0 {
					full = append(full, robot.ID)
				}
			}
			return nil
		})
	})
	err = g.Wait()
	return full, err
}

// choose puts into a plan what a step of the story decides of its robots, as starling does: who is
// off now, full or pinned comes last, and what replaces a release goes first to robots that have it.
func (o *operator) choose(n *node.Node, p *rollout.Plan, s *scenario.Ship, full []member.ID) error {
	v, all := n.View(), n.Nodes().Nodes
	if v.Order.Level < rollout.ChoiceLevel {
		if s.First != nil || s.Together != nil || s.Only != nil || s.Replace {
			return fmt.Errorf("to choose robots needs feature level %d, and the swarm is at %d", rollout.ChoiceLevel, v.Order.Level)
		}
		return nil
	}
	c := rollout.Choice{First: o.w.membersOf(v, s.First), Together: o.w.membersOf(v, s.Together), Only: o.w.membersOf(v, s.Only)}
	if s.Replace {
		if err := o.replace(n, p, &c); err != nil {
			return err
		}
	}
	for i := range all {
		if m := &all[i]; m.State != "alive" && m.State != "suspect" || m.Labels[member.PinLabel(p.Component)] != "" || slices.Contains(full, m.ID) {
			c.Last = c.Last.With(int(m.Index))
		}
	}
	c.Last = c.Last.Minus(c.First).Minus(c.Together).Trim()
	if !c.IsZero() {
		c.Generation = v.Order.Generation
		p.Choose(c)
	}
	return nil
}

// replace has a plan end the open rollout of its component.
func (o *operator) replace(n *node.Node, p *rollout.Plan, c *rollout.Choice) error {
	open := n.Status().Open()
	i := slices.IndexFunc(open, func(r *node.RolloutView) bool { return r.Component == p.Component })
	if i < 0 {
		return fmt.Errorf("no rollout of %s is open, so there is none to replace", p.Component)
	}
	r := open[i]
	c.Replaces = r.ID
	if was := o.w.checks.planNamed(r.Plan); r.Stage == order.Soak.String() && r.Status == order.Running.String() && was != nil && len(was.Choice.Only) == 0 {
		p.From = manifest.Ref{Version: r.Release.Version, Counter: r.Release.Counter, Digest: r.Release.Digest}
	}
	if len(c.First) > 0 || p.CanaryPermille == 0 && p.CanaryMin == 0 {
		return nil
	}
	want := max(int(p.CanaryMin), len(r.Opened)*int(p.CanaryPermille)/1000, 1)
	for _, m := range n.Nodes().Nodes {
		has := slices.ContainsFunc(m.Reports, func(x node.ReportView) bool {
			return x.Component == r.Component && x.Running != nil && x.Running.Digest == r.Release.Digest
		})
		if has && c.First.Count() < want && m.State == "alive" && !m.Voter && (len(c.Only) == 0 || c.Only.Has(int(m.Index))) {
			c.First = c.First.With(int(m.Index))
		}
	}
	return nil
}

// skip has all rollouts that are open go on without some robots.
func (o *operator) skip(ctx context.Context, who *scenario.Pick, a *attempt) error {
	return a.deliver(ctx, o, func(n *node.Node) (intents [][]byte, err error) {
		set := o.w.membersOf(n.View(), who)
		if len(set) == 0 {
			return nil, errors.New("nobody is there to skip")
		}
		open := n.Status().Open()
		if len(open) == 0 {
			return nil, errors.New("no rollout is open")
		}
		for _, r := range open {
			o.w.checks.onSkip(r.ID, set)
			intents = append(intents, o.signIntent(rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: r.ID, Robots: &set, Reason: "in repair"}))
		}
		return intents, nil
	})
}

// membersOf are the places in the roster of the robots that p means now.
func (w *World) membersOf(v *node.View, p *scenario.Pick) (set member.Set) {
	for _, name := range w.pick(p, w.random("members").number()) {
		if m := v.Roster.ByID(member.ID(name)); m != nil && m.Role == member.Robot {
			set = set.With(int(m.Index))
		}
	}
	return set.Trim()
}
