package intervene

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Pause holds a rollout and prints its state. An id of 0 selects the only open rollout.
func Pause(ctx context.Context, c *cli.Env, id uint64, reason string) error {
	return steerRollout(ctx, c, func(v *operator.Operator) (*node.RolloutView, error) { return v.Pause(ctx, id, reason) })
}

// Resume continues a held rollout and prints its state. An id of 0 selects the only open rollout.
func Resume(ctx context.Context, c *cli.Env, id uint64, o operator.ResumeOptions) error {
	return steerRollout(ctx, c, func(v *operator.Operator) (*node.RolloutView, error) { return v.Resume(ctx, id, o) })
}

// steerRollout connects, runs an operation on a rollout, and prints the rollout's state.
func steerRollout(ctx context.Context, c *cli.Env, operation func(*operator.Operator) (*node.RolloutView, error)) error {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	r, err := operation(v)
	if err != nil {
		return err
	}
	return printState(c, r)
}

// printState prints the state of a rollout after a command has changed it.
func printState(c *cli.Env, r *node.RolloutView) error {
	return c.Result(follow.NewRolloutResult(r), func() {
		c.Print("%s", r.Text)
		switch {
		case r.StatusValue() == order.Held:
			c.Hint("to continue, run: starling rollout resume %d; to roll back, run: starling rollout rollback %[1]d", r.ID)
		case !r.Final:
			c.Hint("starling rollout watch %d", r.ID)
		}
	})
}

// RevokedRobot returns the last revoked robot with a name, or an empty set if there is none or a member
// has the name.
func RevokedRobot(roster *member.Roster, id member.ID) member.Set {
	for _, m := range slices.Backward(roster.Members) {
		if m.ID == id && m.Role == member.Robot && roster.ByID(id) == nil {
			return member.Set(nil).With(int(m.Index))
		}
	}
	return nil
}

// SkipRevoked removes a revoked member from the rollouts that wait for it. A failure is only a
// warning, because the revocation has succeeded.
func SkipRevoked(ctx context.Context, c *cli.Env, id member.ID) {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		c.Warn("%s is revoked, but a rollout may still wait for it until the batch times out: %v", id, err)
		return
	}
	set := RevokedRobot(v.Roster, id)
	if len(set) == 0 {
		return
	}
	for _, r := range v.Status.Open() {
		if err := v.Skip(ctx, r.ID, set, "revoked"); err != nil {
			c.Warn("rollout %d may wait for %s until the deadline, because the robot could not be skipped: %v", r.ID, id, err)
			c.Hint("to try again, run: starling rollout skip %s --id %d", id, r.ID)
		}
	}
}

// componentHint returns the next step if the user has named another component than that of the rollout.
func componentHint(s *node.Status, named, ofRollout string) string {
	all := lists.AppendNew(lists.Map(s.Components, func(c node.SwarmComponent) string { return c.Name }), ofRollout)
	if slices.Contains(all, named) {
		return "starling rollback --to " + named + "/VERSION"
	}
	return "check the name; the swarm's components are: " + strings.Join(all, ", ")
}

// Rollback rolls a release back everywhere. Unless detach is set, it waits for the robots.
func Rollback(ctx context.Context, c *cli.Env, q operator.RollbackRequest, detach bool) error {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	if q.Component != "" && q.Version == "" { // it must not be ignored in favour of another component
		r, err := v.FindRollout(ctx, q.ID)
		if err != nil {
			return err
		}
		if r.Component != q.Component {
			return problem.New(api.Usage, componentHint(v.Status, q.Component, r.Component),
				"--component %s: rollout %d belongs to component %s; nothing was rolled back", q.Component, r.ID, r.Component)
		}
		q.Component = ""
	}
	q.Confirm = c.Confirm
	back, err := v.Rollback(ctx, q)
	if err != nil {
		return err
	}
	return followRollback(ctx, c, v, back, detach)
}

// followRollback prints the start of a rollback and, unless detach is set, waits for the robots. It
// returns nil only if the reports show that the robots have rolled back or, with detach, if a robot has
// received the rollback.
func followRollback(ctx context.Context, c *cli.Env, v *operator.Operator, back *operator.RollbackResult, detach bool) error {
	component, _ := back.Releases()
	if component == fleetconfig.Component {
		c.Note("hint: a rollback does not change the source file; to see the values that the next version would restore, run: starling config diff")
	}
	if back.Delivery != nil {
		noteDelivery(c, back.Delivery)
	}
	reached, err := back.ReachesRobot(ctx, v.Client)
	if err != nil {
		return err
	}
	stranded := !reached && back.Delivery != nil // unaware robots may still install the release
	switch {
	case back.Rollout != nil && (detach || stranded):
		err = printState(c, back.Rollout)
	case back.Rollout == nil:
		err = c.Result(v.Status, func() {
			if back.To != v.Swarm().Active(component) {
				c.Print("The robots that are selected for %s %s are rolling back to it.", component, back.To.Version)
			} else {
				c.Print("%s %s is now the active release. Robots are rolling back to it.", component, back.To.Version)
			}
		})
	}
	if err == nil && (stranded || detach && !reached) {
		c.Warn("no robot has received the rollback yet. Robots roll back when they reach a member that has it.")
		return problem.Outcome{Code: api.Missing}
	}
	if err != nil || detach {
		return err
	}
	return awaitRollback(ctx, c, v.Client, back)
}

// noteDelivery states which members have received a rollback without a quorum.
func noteDelivery(c *cli.Env, d *node.RollbackDelivery) {
	const maxNames = 12
	c.Note("No quorum: the rollback was sent directly to %s. The voters record it when they have a quorum.", human.Count(len(d.Received), "member"))
	if len(d.Offline) > 0 {
		c.Note("Offline: %s. They roll back when they reach a member that has the rollback.", human.JoinFirst(d.Offline, maxNames, ", "))
	}
	if len(d.Received) == 0 {
		c.Warn("only this machine has the rollback; keep its node running until a robot is online")
	}
	if len(d.TooOld) > 0 {
		c.Warn("these members run an older version of Starling, and roll back only when there is a quorum: %s", human.JoinFirst(d.TooOld, maxNames, ", "))
		c.Hint("to roll such a robot back now, run on it: sudo starling rollback --local")
	}
}

// warnUnrestoredData repeats the status warning about robots that have rolled back without their data.
func warnUnrestoredData(ctx context.Context, c *cli.Env, cl *api.Client) {
	s, err := cl.Status(ctx)
	if err != nil {
		c.Warn("cannot check whether the robots have restored their data: %s", problem.Of(err).Reason)
		return
	}
	for _, w := range s.Warnings {
		if w.Code == string(cause.DataNotRestored) {
			c.Warn("%s", w.Text)
			c.Hint("%s", w.Next)
		}
	}
}

// awaitRollback shows the progress of a rollback until all robots that can roll back automatically
// have done so. It lists the robots that may still run a release that is rolled back.
func awaitRollback(ctx context.Context, c *cli.Env, cl *api.Client, back *operator.RollbackResult) error {
	component, releases := back.Releases()
	stop, listed := func() {}, 0
	if back.Rollout == nil {
		stop = follow.NoteWaits(ctx, c, cl, component)
	}
	pending, err := back.Await(ctx, cl, func(id uint64) (r *node.RolloutView, err error) {
		if c.JSON {
			r, err = operator.Watch(ctx, cl, id, nil, nil)
		} else {
			r, err = follow.Rollout(ctx, c, cl, id, nil)
		}
		if err != nil {
			return nil, err
		}
		err = c.Result(follow.NewRolloutResult(r), func() { follow.HintMissing(c, r) })
		stop, listed = follow.NoteWaits(ctx, c, cl, component), len(r.Missing)
		return r, err
	})
	if stop(); err != nil || len(releases) == 0 {
		return err
	}
	defer warnUnrestoredData(ctx, c, cl)
	versions := lists.Map(releases, func(r manifest.Ref) string {
		return new(node.ReleaseName{Version: r.Version, Digest: r.Digest}).Describe(component)
	})
	if len(pending) == 0 {
		c.Note("Rollback completed: no robot runs %s any more", strings.Join(versions, " or "))
		return nil
	}
	if len(pending) > listed {
		c.Note("The rollback of %s is pending on %s: %s", strings.Join(versions, " and "), human.Count(len(pending), "robot"), strings.Join(pending, ", "))
		c.Hint("to see why a robot has not rolled back, run: starling rollout explain %s", pending[0])
	}
	return problem.Outcome{Code: api.Missing}
}
