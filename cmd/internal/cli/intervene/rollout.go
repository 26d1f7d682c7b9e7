package intervene

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/follow"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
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

const (
	// offlineNoticeTimeout is how long Skip waits for the voters to notice that a robot is offline.
	offlineNoticeTimeout = time.Minute
	skipRetryInterval    = 2 * time.Second
)

// Skip excludes robots from an open rollout. The voters refuse that for a robot in the middle of its update
// until they have noticed that it is offline, so Skip retries if this node has noticed it first.
func Skip(ctx context.Context, c *cli.Env, v *operator.Operator, r *node.RolloutView, set member.Set, reason string) error {
	if level := v.Status.Order.Level; level < feature.SkipRobots {
		return problem.New(api.Refused, fmt.Sprintf("run starling rollout resume %d to continue without the robots that missed their deadline, or %s", r.ID, operator.UpgradeHint),
			"skipping robots requires feature level %d, but the swarm is at level %d", feature.SkipRobots, level)
	}
	in := rollout.Intent{Format: rollout.SkipIntentFormat, Verb: rollout.VerbSkip, Rollout: r.ID, Robots: new(set.Trim()), Reason: reason}
	for began := time.Now(); ; {
		err := v.Submit(ctx, in)
		if cause.Of(err).Code != cause.RobotUpdating || v.Status.Order.Level < feature.SkipOfflineUpdate || time.Since(began) >= offlineNoticeTimeout {
			return err
		}
		all, nodesErr := v.Client.Nodes(ctx)
		if nodesErr != nil || !slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
			return set.Has(int(n.Index)) && (n.Revoked || n.StateValue() != gossip.Alive)
		}) {
			return cmp.Or(nodesErr, err)
		}
		select {
		case <-time.After(skipRetryInterval):
		case <-ctx.Done():
			return err
		}
	}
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
		c.Note("warning: %s is revoked, but a rollout may still wait for it until the batch times out: %v", id, err)
		return
	}
	set := RevokedRobot(v.Roster, id)
	if len(set) == 0 {
		return
	}
	for _, r := range v.Status.Open() {
		if err := Skip(ctx, c, v, r, set, "revoked"); err != nil {
			c.Note("warning: rollout %d may wait for %s until the deadline, because the robot could not be skipped: %v", r.ID, id, err)
			c.Hint("to try again, run: starling rollout skip %s --id %d", id, r.ID)
		}
	}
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
			return problem.New(api.Usage, "starling rollback --to "+q.Component+"/VERSION",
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
	component := back.Component
	if back.Rollout != nil {
		component = back.Rollout.Component
	}
	if component == fleetconfig.Component {
		c.Note("hint: a rollback does not change the source file; to see the values that the next version would restore, run: starling config diff")
	}
	if back.Delivery != nil {
		noteDelivery(c, back.Delivery)
	}
	reached, err := reachesRobot(ctx, v.Client, back.Delivery)
	if err != nil {
		return err
	}
	stranded := !reached && back.Delivery != nil // unaware robots may still install the release
	switch {
	case back.Rollout != nil && (detach || stranded):
		err = printState(c, back.Rollout)
	case back.Rollout != nil:
		err = watchRollback(ctx, c, v.Client, back.Rollout)
	default:
		err = c.Result(v.Status, func() {
			if back.To != v.Swarm().Active(component) {
				c.Print("The robots that are selected for %s %s are rolling back to it.", component, back.To.Version)
			} else {
				c.Print("%s %s is now the active release. Robots are rolling back to it.", component, back.To.Version)
			}
		})
	}
	if err == nil && (stranded || detach && !reached) {
		c.Note("No robot has received the rollback yet. Robots roll back when they reach a member that has it.")
		return problem.Outcome{Code: api.Missing}
	}
	for _, release := range append([]manifest.Ref{back.From}, back.Others()...) {
		if err == nil && !detach && !release.IsZero() {
			err = awaitRolledBack(ctx, c, v.Client, component, release)
		}
	}
	return err
}

// reachesRobot reports whether a robot has received the delivery d. Without one, the voters have recorded
// the rollback, so that it reaches every online robot.
func reachesRobot(ctx context.Context, cl *api.Client, d *node.RollbackDelivery) (bool, error) {
	all, err := cl.Nodes(ctx)
	return err == nil && slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
		return n.RoleValue() == member.Robot && !n.Revoked && (d == nil && n.Online() || d != nil && (n.Self || slices.Contains(d.Received, string(n.ID))))
	}), err
}

// noteDelivery states which members have received a rollback without a quorum.
func noteDelivery(c *cli.Env, d *node.RollbackDelivery) {
	const maxNames = 12
	c.Note("No quorum: the rollback was sent directly to %s. The voters record it when they have a quorum.", human.Count(len(d.Received), "member"))
	if len(d.Offline) > 0 {
		c.Note("Offline: %s. They roll back when they reach a member that has the rollback.", human.JoinFirst(d.Offline, maxNames, ", "))
	}
	if len(d.Received) == 0 {
		c.Note("warning: only this machine has the rollback; keep its node running until a robot is online")
	}
	if len(d.TooOld) > 0 {
		c.Note("warning: these members run an older version of Starling, and roll back only when there is a quorum: %s", human.JoinFirst(d.TooOld, maxNames, ", "))
		c.Hint("to roll such a robot back now, run on it: sudo starling rollback --local")
	}
}

// watchRollback shows the progress of a rollback until all robots that can roll back automatically
// have done so.
func watchRollback(ctx context.Context, c *cli.Env, cl *api.Client, r *node.RolloutView) (err error) {
	if c.JSON {
		r, err = operator.Watch(ctx, cl, r.ID, nil, nil)
	} else {
		r, err = follow.Rollout(ctx, c, cl, r.ID, nil)
	}
	if err != nil {
		return err
	}
	if err := c.Result(follow.NewRolloutResult(r), func() { follow.HintMissing(c, r) }); err != nil {
		return err
	}
	if len(r.Missing) > 0 {
		return problem.Outcome{Code: api.Missing}
	}
	if r.Counts == nil || r.Missing == nil { // the status does not list the pending robots, so check their own reports
		return awaitRolledBack(ctx, c, cl, r.Component, r.Release.Ref())
	}
	if r.StatusValue() == order.Reverted {
		noteRolledBack(c, r.Release.Describe(r.Component))
	}
	return nil
}

func noteRolledBack(c *cli.Env, version string) {
	c.Note("Rollback completed: no robot runs %s any more", version)
}

// awaitRolledBack waits until all robots that can roll back automatically have stopped running a
// release. It lists the robots that may still run it.
func awaitRolledBack(ctx context.Context, c *cli.Env, cl *api.Client, component string, was manifest.Ref) error {
	stop := follow.NoteWaits(ctx, c, cl, component)
	left, err := operator.AwaitRollback(ctx, cl, component, was)
	stop()
	if err != nil {
		return err
	}
	version := was.Version
	if component == fleetconfig.Component {
		version = fleetconfig.DescribeVersion(version)
	}
	if len(left) == 0 {
		noteRolledBack(c, version)
		return nil
	}
	c.Note("The rollback of %s is pending on %s: %s", version, human.Count(len(left), "robot"), strings.Join(left, ", "))
	c.Hint("to see why a robot has not rolled back, run: starling rollout explain %s", left[0])
	return problem.Outcome{Code: api.Missing}
}
