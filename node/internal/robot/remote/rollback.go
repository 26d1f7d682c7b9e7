package remote

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// executeRollback is like execute, for a rollback.
func executeRollback(ctx context.Context, j *job, robot string, view func() *verified.View) (control.Receipt, cause.Code) {
	r := j.program
	from, to, err := r.RollBack(ctx, human.WithCause("rolled back by "+j.operator, j.Reason), func(to manifest.Ref) error {
		return checkTarget(view(), j.Component, to)
	})
	if receipt, code, ok := refusedReceipt(j, robot, err); ok {
		return receipt, code
	}
	state := "stays stopped"
	if err == nil && !r.Status().StopCause.Code.ManualStop() {
		state, err = "is running", r.AwaitRunning(ctx)
	}
	if s := r.Status(); err == nil && s.Running != to {
		err = fmt.Errorf("%s is still installed: %s", s.Running.Version, cause.DescribeRobot(s.Cause))
	}
	if err != nil {
		return control.Receipt{Outcome: control.Failed, Text: fmt.Sprintf("the rollback of %s to %s on %s failed: %v", j.Component, to.Version, robot, err)}, ""
	}
	return control.Receipt{Outcome: control.Done, Text: fmt.Sprintf("%s has rolled back %s from %s to %s, and it %s", robot, j.Component, from.Version, to.Version, state)}, ""
}

// checkTarget refuses a release that an operator could not roll the swarm back to either. Unlike a person at
// the robot, an operator may not go below the owners' security floor.
func checkTarget(v *verified.View, name string, to manifest.Ref) error {
	why := ""
	switch {
	case v.Withdrawn(to.Digest):
		why = "withdrawn"
	case v.Order == nil:
	case v.Order.Quarantined(to.Digest):
		why = "blocked"
	case v.Order.Component(name) != nil && to.Counter < v.Order.Component(name).Floor:
		why = "below the security floor"
	}
	if why == "" {
		return nil
	}
	return fmt.Errorf("%w: %s is %s", component.ErrNoPrevious, to.Version, why)
}
