package demo

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
)

// demoPathError is the path error that the demo's programs report, in metres. demoWorse is the path
// error of release 1.2.1.
const demoPathError, demoWorse = "0.12", "0.21"

// shipWorse ships version 1.2.1, which passes every probe but has a worse metric. Once the rollout
// is held, shipWorse rolls the release back.
func (d *demo) shipWorse(ctx context.Context) error {
	d.heading("Step 4 of 4: Ship a release that passes its health check but performs worse")
	if err := d.publish(ctx, "1.2.1", "error="+demoWorse+"\n"); err != nil {
		return err
	}
	if err := d.startRollout(ctx, "1.2.1", "1s", "--soak", "3s", "--metrics", "path_error_m"); err != nil {
		return err
	}
	d.printf("Shipped release 1.2.1, which raises the robots' path error from %s m to %s m", demoPathError, demoWorse)
	d.printf("The rollout compares this metric between the canaries and the other robots (--metrics path_error_m)")
	status := func() string {
		if r := d.rollout("1.2.1"); r != nil {
			return r.Status
		}
		return order.Running.String()
	}
	if err := d.until(ctx, "1.2.1 is held", func() bool { d.printRollout("1.2.1"); return status() != order.Running.String() }); err != nil {
		return err
	}
	d.held = d.newest().Rollout
	d.summary.HeldFor = d.held.Text
	d.printf("%s", d.summary.HeldFor)
	if _, err := d.run(ctx, "rollback", "--yes", "--reason", "higher path error"); err != nil {
		return err
	}
	if err := d.until(ctx, "1.2.1 is rolled back", func() bool { return status() == order.Reverted.String() && d.count("1.1") == d.o.Robots }); err != nil {
		return err
	}
	d.printf("The operator ran \"starling rollback\". All %d robots run 1.1 again", d.o.Robots)
	return nil
}

// checkWorse checks the outcome of shipWorse against the robots' records.
func (d *demo) checkWorse(all map[string]records, fact func(held bool, what, seen string, args ...any)) {
	var touched []string
	for _, name := range d.order {
		if slices.ContainsFunc(all[name].events, func(e node.Event) bool { return e.Kind == "phase" && e.Release == "1.2.1" && ran(e.Phase) }) {
			touched = append(touched, name)
		}
	}
	r := d.held
	fact(r.StatusValue() == order.Held && r.StageValue() == order.Canary && r.Code() == cause.RolloutMetricWorse, "the worse metric held 1.2.1 in the canary stage", "%s in %s", terms.Status(r.Status), terms.Stage(r.Stage, r.Wave))
	fact(len(touched) > 0 && subset(touched, r.Opened), "only canaries ran 1.2.1", "ran on %s", strings.Join(touched, ", "))
}
