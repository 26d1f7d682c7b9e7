package netsim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/format"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	planning "github.com/starling-swarm/starling/node/operator"
)

// populate builds the releases and creates the swarm. It adds the operators, the base machines and
// all robots that are not marked late, one at a time.
func (w *World) populate(ctx context.Context) error {
	s := w.scenario
	var first []*release
	have := map[string]bool{}
	for i := range s.Releases {
		if s.Releases[i].IsSettings() {
			continue // see releaseToPublish
		}
		r, err := w.build(ctx, &s.Releases[i])
		if err != nil {
			return err
		}
		if !have[r.Component] {
			have[r.Component] = true
			first = append(first, r)
		}
	}
	for i, spec := range s.Operators {
		o := &operator{w: w, key: w.operatorKey(i), starting: spec.Start}
		if err := w.machine(&o.machine, spec.Name, attachment{spec.Radio, spec.Range, spec.Up, spec.Down}); err != nil {
			return err
		}
		o.cfg.OperatorKey = o.key
		if spec.CI {
			o.releaseKey, o.cfg.OutboundOnly = w.random("release", i).key(), true
			o.switchedOff.Add(1) // only its steps start it
		}
		w.addToChecker(&o.machine, nil)
		add(w, &w.operators, o)
		if i > 0 {
			continue // addOperators starts it
		}
		if err := w.createSwarm(ctx, o, first); err != nil {
			return fmt.Errorf("the operator's node: %w", err)
		}
	}
	if err := w.addMembers(ctx); err != nil {
		return err
	}
	return w.addOperators(ctx)
}

// foundingVoters is the number of voters with which a swarm bootstraps automatically.
const foundingVoters = 4

// addMembers starts the base machines and robots. The machines that join first become the voters.
func (w *World) addMembers(ctx context.Context) error {
	s := w.scenario
	preferred := w.pick(s.World.Voters.Prefer, 0)
	var first, others []scenario.Machine
	for _, m := range s.Machines() {
		switch {
		case m.Kind == scenario.Operators, m.Kind == scenario.Robots && s.Fleet[m.Group].Late:
		case slices.Contains(preferred, m.Name):
			first = append(first, m)
		default:
			others = append(others, m)
		}
	}
	voters, begun := min(s.World.Voters.Count, len(first)+len(others)), make(chan error, 1)
	for i, m := range append(first, others...) {
		if err := w.addMember(ctx, m); err != nil {
			return err
		}
		if i < min(len(first), voters) {
			soon, cancel := context.WithTimeout(ctx, headStart)
			if err := w.machineNamed(m.Name).ready(soon); err != nil {
				w.truth.note(m.Name, "voters", "did not join before the other robots: %v", err)
			}
			cancel()
		}
		if i+1 == voters {
			go func() { begun <- w.bootstrap(ctx, voters) }()
		}
	}
	return <-begun
}

// headStart limits how long other machines wait for a preferred voter to join. The wait is bounded
// because the voter may need them as relays.
const headStart = 5 * time.Second

func (w *World) addMember(ctx context.Context, m scenario.Machine) error {
	founder := clone(w, &w.operators)[0]
	if m.Kind == scenario.Robots {
		defer time.Sleep(joinGap)
		return w.addRobot(ctx, founder, &w.scenario.Fleet[m.Group], m.Index)
	}
	r, b := &robot{}, w.scenario.Base
	if err := w.machine(&r.machine, m.Name, attachment{b.Radio, b.Range, b.Up, b.Down}); err != nil {
		return err
	}
	w.addToChecker(&r.machine, nil)
	add(w, &w.bases, r)
	return w.admit(ctx, founder, r, node.InviteRequest{Role: "base"})
}

// otherVoters describes how the swarm's initial voters differ from the voters that the scenario
// requests.
func (w *World) otherVoters(all []Electorate) (list []string) {
	if len(all) == 0 {
		return nil
	}
	want, got := w.scenario.World.Voters, all[0].Voters
	if want.Count != foundingVoters && len(got) != want.Count {
		list = append(list, fmt.Sprintf("world.voters.count is %d, but the swarm was bootstrapped with only %d: no other members were reachable", want.Count, len(got)))
	}
	preferred := w.pick(want.Prefer, 0)
	without := slices.DeleteFunc(slices.Clone(preferred), func(name string) bool { return slices.Contains(got, name) })
	if len(preferred)-len(without) < min(len(preferred), len(got)) {
		list = append(list, fmt.Sprintf("world.voters.prefer: %s became reachable too late to be a voter", format.Names(without)))
	}
	return list
}

// bootstrap bootstraps a swarm with a non-default number of voters, as "starling begin" does. It
// retries until enough candidates are reachable.
func (w *World) bootstrap(ctx context.Context, n int) error {
	if n == foundingVoters {
		return nil
	}
	o := clone(w, &w.operators)[0]
	for {
		node, err := o.activeNode()
		if err == nil && node.View().Order == nil {
			err = node.Begin(ctx, n)
		}
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		w.truth.note(o.name, "step-failed", "bootstrap: %v", err)
		if err := sleep(ctx, retryPause); err != nil {
			return err
		}
	}
}

// acceptTimeout limits how long the story waits for the further operators, who may be out of range.
const acceptTimeout = time.Minute

// addOperators adds all operators but the first. A laptop joins as a base station, and becomes an
// operator's node when the owner accepts its key.
func (w *World) addOperators(ctx context.Context) error {
	all := clone(w, &w.operators)
	for _, o := range all[1:] {
		if o.isJob() {
			continue
		}
		i, err := all[0].invite(ctx, node.InviteRequest{Role: "base", NoVote: true, Labels: map[string]string{planning.PersonLabel: o.name}})
		if err != nil {
			return fmt.Errorf("invite %s: %w", o.name, err)
		}
		o.cfg.Invite = i
		if err := o.start(ctx); err != nil {
			return err
		}
	}
	waiting, done := context.WithTimeout(ctx, acceptTimeout)
	go func() {
		defer done()
		for left := all[1:]; len(left) > 0 && sleep(ctx, retryPause) == nil; {
			left = slices.DeleteFunc(left, func(o *operator) bool { return all[0].tryAccept(ctx, o) })
		}
	}()
	<-waiting.Done()
	return ctx.Err()
}

// tryAccept makes one attempt to authorize another operator, and reports whether it has succeeded.
func (o *operator) tryAccept(ctx context.Context, other *operator) bool {
	if v := o.view(); v == nil || v.Order == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	if err := o.run(ctx, &attempt{}, func(c *command) error { return c.accept(ctx, other) }); err != nil {
		o.w.truth.note(o.name, "accept", "%s is not an operator yet: %s", other.name, o.failure(err))
		return false
	}
	v := other.view()
	other.accepted.Store(v == nil || v.Me() != nil && v.Me().Role == member.Operator)
	return other.accepted.Load()
}

// joinGap is the delay between starting two robots.
const joinGap = 50 * time.Millisecond

// addRobot creates robot i of a group and boots it with an invite.
func (w *World) addRobot(ctx context.Context, by *operator, g *scenario.Group, i int) error {
	r := &robot{group: g, model: g.Model}
	if err := w.machine(&r.machine, g.Robot(i), attachmentOf(g)); err != nil {
		return err
	}
	if err := w.addPayloads(r, r.cfg.Dir); err != nil {
		return err
	}
	r.cfg.DownloadBytesPerSec = int64(min(g.Device.Flash, cmp.Or(g.Device.Receive, g.Device.Flash))) / int64(g.Device.Slow)
	w.addToChecker(&r.machine, r)
	r.settings.begin()
	add(w, &w.robots, r)
	labels := map[string]string{"model": g.Model}
	maps.Copy(labels, g.Labels)
	return w.admit(ctx, by, r, node.InviteRequest{Labels: labels})
}

// admit gives a machine an invite and boots it.
func (w *World) admit(ctx context.Context, by *operator, r *robot, q node.InviteRequest) error {
	q.Labels = w.withSiteLabel(r.name, q.Labels)
	// A swarm uses four voters if it has that many candidates, so a lower count needs NoVote.
	count := w.scenario.World.Voters.Count
	q.NoVote = count < foundingVoters && len(clone(w, &w.bases))+len(w.allRobots()) > count
	i, err := by.invite(ctx, q)
	if err != nil {
		return fmt.Errorf("invite %s: %w", r.name, err)
	}
	r.cfg.Invite = i
	if err := r.start(ctx); err != nil {
		return err
	}
	for _, rel := range w.built() {
		if rel.spec.Installed {
			go w.preinstall(ctx, r, rel)
		}
	}
	return nil
}

// preinstall imports a release on a machine, as if from a USB drive, as soon as the machine has
// joined.
func (w *World) preinstall(ctx context.Context, r *robot, rel *release) {
	l, err := r.running(), r.ready(ctx)
	if err == nil {
		exact.As(r.number, func() { _, err = l.node.Import(ctx, rel.star) })
	}
	if err != nil && ctx.Err() == nil {
		w.truth.note(r.name, "installed", "cannot preinstall %s, so the robot must download it: %v", rel.spec.Ref(), err)
	}
}
