package demo

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node"
)

// demoPathError is the path error that the demo's programs report, in metres. demoWorse is the path
// error of release 1.2.1.
const demoPathError, demoWorse = "0.12", "0.21"

// shipWorse ships version 1.2.1, which passes every probe but has a worse metric. Once the rollout
// is held, shipWorse rolls the release back.
func (d *demo) shipWorse(ctx context.Context) error {
	if err := d.publish(ctx, "1.2.1", "error="+demoWorse+"\n"); err != nil {
		return err
	}
	if err := d.startRollout(ctx, "1.2.1", "1s", "--watch", "3s,path_error_m"); err != nil {
		return err
	}
	d.printf("release 1.2.1 shipped with --watch path_error_m: it is healthy, and drives worse")
	status := func() string {
		if s := d.newest(); s != nil && s.Rollout != nil && s.Rollout.Release.Version == "1.2.1" {
			return s.Rollout.Status
		}
		return order.Running.String()
	}
	if err := d.until(ctx, "1.2.1 is held", func() bool { d.printRollout("1.2.1"); return status() != order.Running.String() }); err != nil {
		return err
	}
	d.held = d.newest().Rollout
	d.summary.HeldFor = d.held.Text
	d.printf("%s", d.summary.HeldFor)
	if _, err := d.run(ctx, "rollback", "--yes", "--reason", "it drives worse"); err != nil {
		return err
	}
	if err := d.until(ctx, "1.2.1 is taken back", func() bool { return status() == order.Reverted.String() && d.count("1.1") == d.o.Robots }); err != nil {
		return err
	}
	d.printf("the operator takes 1.2.1 back: all %d robots run 1.1", d.o.Robots)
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
	fact(r.Status == order.Held.String() && r.Stage == order.Canary.String() && strings.Contains(r.Text, "path_error_m "+demoWorse), "its metric alone held 1.2.1 at the canary", "%s in %s", r.Status, r.Stage)
	fact(len(touched) > 0 && subset(touched, r.Opened), "no robot but the canaries ever ran 1.2.1", "ran on %s", strings.Join(touched, " "))
}
