package netsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/netsim/report"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/control"
	planning "github.com/starling-swarm/starling/node/operator"
)

// doStep makes one attempt at a step.
func (w *World) doStep(ctx context.Context, s *scenario.Step, a *attempt) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	o := w.actor(s)
	switch {
	case s.Leave != nil:
		w.noteSent()
		return a.each(w.leavers(s), func(name string) error {
			if m := w.machineNamed(name); m != nil {
				return m.shutDown(ctx)
			}
			return nil
		})
	case s.Return != nil:
		for _, name := range w.pick(s.Return, w.random("return").number()) {
			if m := w.operatorNamed(name); m != nil && m.running() == nil && !m.isJob() {
				if err := m.start(context.WithoutCancel(ctx)); err != nil {
					return err
				}
			}
		}
		return nil
	case s.Invite != nil:
		return w.inviteLate(context.WithoutCancel(ctx), o, s.Invite)
	case s.Restore != nil:
		return o.restore(ctx)
	case o.isJob():
		if err := o.beginJob(ctx); err != nil {
			return err
		}
	}
	return o.run(ctx, a, func(c *command) error { return c.do(ctx, s) })
}

// do runs the command of a step.
func (c *command) do(ctx context.Context, s *scenario.Step) error {
	w := c.o.w
	key, _ := s.Action()
	each := func(p *scenario.Pick, do func(name string) error) error {
		return c.step.each(w.pick(p, w.random(key).number()), do)
	}
	if s.Halt == nil && s.Clear == nil && s.Retry == nil {
		if err := c.CatchUp(ctx); err != nil {
			return err
		}
	}
	switch {
	case s.Ship != nil:
		return c.ship(ctx, s.Ship)
	case s.Publish != nil:
		return errorOf(c.publish(ctx, *s.Publish))
	case s.Rollback != nil && s.Rollback.Only != nil:
		return each(s.Rollback.Only, func(name string) error { return c.rollBackRobot(ctx, name, s.Rollback.Reason) })
	case s.Pause != nil, s.Resume != nil, s.Renew != nil, s.Rollback != nil:
		return c.intervene(ctx, s)
	case s.Halt != nil:
		return c.freeze(ctx, true, *s.Halt)
	case s.Clear != nil:
		return c.freeze(ctx, false, *s.Clear)
	case s.Revoke != nil:
		return each(s.Revoke, func(name string) error { return c.revoke(ctx, name) })
	case s.Skip != nil:
		return c.skip(ctx, w.membersOf(c.Roster, s.Skip))
	case s.Retry != nil:
		return each(s.Retry, func(name string) error {
			w.checks.OnRetry(name)
			return errorOf(c.Client.Retry(ctx, member.ID(name), ""))
		})
	case s.Label != nil:
		return each(&s.Label.Pick, func(name string) error { return c.label(ctx, member.ID(name), s.Label.Set) })
	case s.Genesis != nil:
		return c.rebootstrap(ctx, s.Genesis)
	case s.Voters != nil:
		return c.setVoters(ctx, s.Voters)
	case s.Rotate != nil:
		return c.rotate(ctx, s.Stolen)
	case s.Withdraw != nil:
		return c.withdraw(ctx, *s.Withdraw)
	case s.RemoveOperator != nil:
		return c.removeOperator(ctx, s.RemoveOperator.String(), s.Stolen)
	case s.AddKey != nil:
		return c.addKey(ctx, *s.AddKey)
	case s.RemoveKey != nil:
		return c.removeKey(ctx, s.RemoveKey.String(), s.Stolen)
	case s.Merge != nil:
		return c.merge(ctx)
	case s.Repair != nil:
		return c.repair(ctx)
	case s.Backup != nil:
		return c.backUp(ctx)
	}
	return fmt.Errorf("the simulator does not support the step %q", key)
}

// errorOf discards the result of a call.
func errorOf[T any](_ T, err error) error { return err }

// intervene pauses, resumes, renews or rolls back the last rollout.
func (c *command) intervene(ctx context.Context, s *scenario.Step) error {
	r, checks := cmp.Or(c.Status.Rollout, &node.RolloutView{}), c.o.w.checks
	switch {
	case s.Pause != nil:
		return c.once(ctx, func() { checks.OnPause(r) }, func() error { return errorOf(c.Pause(ctx, r.ID, *s.Pause)) })
	case s.Resume != nil:
		return c.once(ctx, func() { checks.OnResume(r) }, func() error { return errorOf(c.Resume(ctx, r.ID, planning.ResumeOptions{Reason: *s.Resume})) })
	case s.Renew != nil:
		return c.once(ctx, nil, func() error {
			return c.Submit(ctx, rollout.Intent{Verb: rollout.VerbRenew, Rollout: r.ID, Reason: *s.Renew})
		})
	}
	q := planning.RollbackRequest{ID: r.ID, Reason: s.Rollback.Reason}
	if s.Rollback.To != "" {
		q.Component, q.Version = s.Rollback.To.Split()
	}
	return c.once(ctx, nil, func() error {
		q.Confirm = func(string) error {
			checks.OnRollback()
			return nil
		}
		back, err := c.Rollback(ctx, q)
		if err != nil {
			return err
		}
		if back.Rollout != nil {
			checks.Changes().ReturnTo(back.Rollout.From.Ref(), c.o.name)
		}
		_, releases := back.Releases()
		for _, r := range releases {
			c.confirm(c.request(confirmed.Change{Kind: confirmed.Rollback, Release: r, Subject: r.Version}))
		}
		c.awaitRollback(back)
		return nil
	})
}

// rollBackRobot rolls back the first program of one robot, like "starling rollback --only".
func (c *command) rollBackRobot(ctx context.Context, name, reason string) error {
	w := c.o.w
	programs := w.payloadsOf(name)
	if len(programs) == 0 {
		return fmt.Errorf("%s has not joined", name)
	}
	checked, failed := w.checks.OnRobotRollback(programs[0].checked, c.o.name)
	_, err := c.ControlProgram(ctx, planning.ProgramRequest{Robot: member.ID(name), Component: programs[0].component, Action: control.Rollback, Reason: reason})
	if err != nil {
		failed(isRefusal(err))
		return err
	}
	w.checks.OnRobotRollbackSucceeded(checked)
	return nil
}

// label sets labels on a robot.
func (c *command) label(ctx context.Context, id member.ID, set map[string]string) error {
	var changes []*confirmed.Change
	if m := c.Roster.ByID(id); m != nil {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			changes = append(changes, c.request(confirmed.Change{Kind: confirmed.Label, Key: m.Key, Name: name, Value: set[name], Subject: string(id)}))
		}
	}
	_, err := c.Client.SetLabels(ctx, id, set)
	if err == nil {
		c.confirm(changes...)
	}
	return err
}

// freeze freezes or unfreezes updates.
func (c *command) freeze(ctx context.Context, frozen bool, reason string) (err error) {
	w := c.o.w
	if frozen && !w.observer.halted.Load() { // a retry belongs to the same freeze
		add(w, &w.freezes, report.FreezeCommand{At: time.Since(Start), Reason: reason})
	}
	w.checks.OnFreeze(c.ownKey().Keys)
	var out *node.Halting
	if frozen {
		out, err = c.Freeze(ctx, planning.FreezeRequest{Reason: reason})
	} else {
		out, err = c.Unfreeze(ctx, reason)
	}
	if err != nil {
		return err
	}
	w.observer.halted.Store(frozen)
	if !slices.ContainsFunc(out.Told, func(name string) bool { return w.robotNamed(name) != nil }) {
		return errors.New("no robot has received the freeze yet; the laptop forwards it when it reaches a robot")
	}
	return nil
}

// skip removes robots from all open rollouts.
func (c *command) skip(ctx context.Context, set member.Set) error {
	a, open := c.step, map[string]*node.RolloutView{}
	for _, r := range c.Status.Open() {
		open[r.Plan] = r
	}
	switch {
	case a.unconfirmed != nil:
	case len(set) == 0:
		return errors.New("the selector matches no robot to skip")
	case len(open) == 0:
		return errors.New("no rollout is in progress")
	}
	return a.each(slices.Sorted(maps.Keys(open)), func(plan string) error {
		err := c.once(ctx, nil, func() error {
			r := open[plan]
			if r == nil { // it has ended since the first try
				return nil
			}
			a.undoSkip = c.o.w.checks.OnSkip(r, set)
			return c.Skip(ctx, r.ID, set, "in repair")
		})
		if isRefusal(err) {
			a.undoSkip()
		}
		return err
	})
}

// revoke revokes a robot and skips it in the open rollouts, as "starling node revoke" does. A failure to
// skip it is only a warning.
func (c *command) revoke(ctx context.Context, name string) error {
	o, set := c.o, c.o.w.membersOf(c.Roster, new(scenario.Named(name)))
	// A request that times out while the node waits for the voters has taken effect.
	if _, err := c.Client.Revoke(ctx, member.ID(name)); err != nil && !c.hasRevoked(member.ID(name)) {
		return err
	}
	c.noteRevoked(member.ID(name))
	err := o.run(ctx, &attempt{}, func(c *command) error {
		if len(c.Status.Open()) == 0 {
			return nil
		}
		return c.skip(ctx, set)
	})
	if err != nil {
		o.w.truth.note(o.name, "step-failed", "skip of the revoked robot: %s", o.failure(err))
	}
	return nil
}

// hasRevoked reports whether the command's node has revoked a member of the command's snapshot.
func (c *command) hasRevoked(id member.ID) bool {
	entry := c.Roster.ByID(id)
	return entry != nil && slices.ContainsFunc(c.node.View().Roster.Members, func(m member.Member) bool { return m.Key == entry.Key && m.Revoked })
}

// noteRevoked records that the command has revoked a member of its snapshot.
func (c *command) noteRevoked(id member.ID) {
	w := c.o.w
	if m, entry := w.machineNamed(string(id)), c.Roster.ByID(id); m != nil && entry != nil {
		w.observer.revoke(m.name)
		w.checks.OnRevoke(m.name)
		w.checks.Changes().Dismiss(entry.Key)
		c.confirm(c.request(confirmed.Change{Kind: confirmed.Revocation, Key: entry.Key, Subject: string(id)}))
	}
}

// rebootstrap starts the next generation of the swarm.
func (c *command) rebootstrap(ctx context.Context, s *scenario.Genesis) error {
	if c.Status.Order == nil {
		return errNotBootstrapped
	}
	return errorOf(c.Client.BeginAnew(ctx, c.Status.Order.Generation, cmp.Or(s.Voters, c.o.w.scenario.World.Voters.Count)))
}

// setVoters chooses the voters.
func (c *command) setVoters(ctx context.Context, s *scenario.SetVoters) error {
	w := c.o.w
	var ids []member.ID
	for _, name := range w.pick(s.Pick, w.random("voters").number()) {
		if o := w.operatorNamed(name); o != nil && o.lastView() != nil {
			name = string(o.lastView().ID) // a restored laptop is another member
		}
		ids = append(ids, member.ID(name))
	}
	if s.Pick != nil && len(ids) == 0 {
		return fmt.Errorf("%q selects no machine", s.Pick)
	}
	change, err := c.SetVoters(ctx, ids)
	if change != nil {
		w.checks.OnVotersSet(s.Pick != nil)
	}
	return err
}

// inviteLate adds the robots of groups that are marked late.
func (w *World) inviteLate(ctx context.Context, by *operator, s *scenario.Invite) error {
	if _, err := by.activeNode(); err != nil {
		return err
	}
	for _, name := range s.Groups {
		for g := range w.scenario.Fleet {
			group := &w.scenario.Fleet[g]
			if group.Name != name {
				continue
			}
			for i := range group.Count {
				if w.machineNamed(group.Robot(i)) != nil {
					continue // an earlier attempt added it
				}
				w.expectAdmission(group.Robot(i), by)
				if err := w.addRobot(ctx, by, group, i); err != nil {
					return err
				}
				time.Sleep(s.Over / time.Duration(group.Count))
			}
		}
	}
	return nil
}
