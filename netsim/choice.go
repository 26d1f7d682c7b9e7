package netsim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	planning "github.com/starling-swarm/starling/node/operator"
)

// silences maps the values of Ship.OnSilence to those of the planner.
var silences = map[string]planning.Silence{"auto": planning.SilenceDefault, "hold": planning.SilenceHolds, "fail": planning.SilenceFails}

// queryRobots requests facts and free disk space from all robots, as the starling command does
// before it makes a plan. It returns the robots that lack disk space for r. A rollout cannot start
// until the slowest robot has responded. On lossy links, this wait accounts for most of the delay
// that the network causes.
func (o *operator) queryRobots(ctx context.Context, r *release) (full []member.ID, err error) {
	n, err := o.activeNode()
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

// assign selects the robots and cohorts of plan p for the scenario step s, using the same planner
// as the starling command. full lists the robots that lack disk space.
func (o *operator) assign(n *node.Node, p *rollout.Plan, r *release, s *scenario.Ship, full []member.ID) error {
	v := n.View()
	if v.Order.Level < rollout.ChoiceLevel && (s.First != nil || s.Replace) {
		// The command emulates these by steps of its own: a search that is bounded by real time, and a rollback.
		return fmt.Errorf("selecting robots requires feature level %d, but the swarm is at level %d", rollout.ChoiceLevel, v.Order.Level)
	}
	selector := func(pick *scenario.Pick) planning.Selector {
		return planning.Selector{Names: v.Roster.Names(o.w.membersOf(v, pick))}
	}
	planner := planning.Planner{
		Swarm: planning.Swarm{Status: n.Status(), Roster: v.Roster}, Nodes: n.Nodes().Nodes, Release: r.Release,
		Selection: planning.Selection{Canaries: selector(s.First), Only: selector(s.Only), Together: selector(s.Together), Replace: s.Replace, Affected: o.w.affectedBy(r, v), OnSilence: silences[s.OnSilence]},
		PlanOf:    o.planOf, Random: rand.NewChaCha8(o.w.random("plan", r.spec.Ref())),
	}
	if s.WithConfig != "" {
		settings, err := o.w.releaseNamed(s.WithConfig)
		if err != nil {
			return err
		}
		planner.Selection.Settings = settings.Ref()
	}
	for _, id := range full {
		if m := v.Roster.ByID(id); m != nil {
			planner.Unready = planner.Unready.With(int(m.Index))
		}
	}
	if err := planner.Choose(p); err != nil {
		return err
	}
	x, err := rollout.NewExtract(p, r.Release, v.Roster, v.RosterRef, v.Order.Trust.Digest)
	if err == nil {
		_, err = planner.Divide(p, x)
	}
	return err
}

func (o *operator) planOf(r *node.RolloutView) (*rollout.Plan, error) {
	if p := o.w.checks.Plan(r.Plan); p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("the plan of rollout %d was not signed by an operator of this scenario", r.ID)
}

// skip removes robots from the open rollout with the given ID, or from all open rollouts if it is 0.
func (o *operator) skip(ctx context.Context, id uint64, who func(*node.View) member.Set, a *attempt) error {
	return a.deliver(ctx, o, func(n *node.Node) (intents [][]byte, err error) {
		set := who(n.View())
		if len(set) == 0 {
			return nil, errors.New("the selector matches no robot to skip")
		}
		open := slices.DeleteFunc(n.Status().Open(), func(r *node.RolloutView) bool { return id != 0 && r.ID != id })
		if len(open) == 0 {
			return nil, errors.New("no rollout is in progress")
		}
		var undo []func()
		a.refused = func(left int) {
			for _, f := range undo[len(undo)-left:] {
				f()
			}
		}
		for _, r := range open {
			undo = append(undo, o.w.checks.OnSkip(r.ID, set))
			intents = append(intents, o.signIntent(rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: r.ID, Robots: &set, Reason: "in repair"}))
		}
		return intents, nil
	})
}

// membersOf returns the roster indexes of the robots that p currently selects.
func (w *World) membersOf(v *node.View, p *scenario.Pick) (set member.Set) {
	for _, name := range w.pick(p, w.random("members").number()) {
		if m := v.Roster.ByID(member.ID(name)); m != nil && m.Role == member.Robot && !m.Revoked {
			set = set.With(int(m.Index))
		}
	}
	return set.Trim()
}
