package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// demoModels are the two robot models.
var demoModels = []string{"mk1", "mk2"}

// programBytes is the amount of random data in each image, so that downloads take visible time.
const programBytes = 3 << 20

// demoScript is the program that the robots run. It reports itself healthy unless a fault is
// inserted.
const demoScript = `#!/bin/sh
# release %s for %s
echo "ok %s" > "$STARLING_DATA/health"
error=` + demoPathError + `
%swhile echo $error > "$STARLING_DATA/path_error"; do sleep 1; done
`

// demoSettings is the settings file of every release. The probe is here and not in the robots'
// configuration, where it would also fail the program that a user ships after --keep.
const demoSettings = `probes: [{name: health, file: health, contains: ok, every: 200ms, fail_after: 2, start_after: 5s}]
measure: {every: 500ms, sources: [{name: path_error_m, file: path_error}]}
`

// play runs the whole scenario, from creating the swarm to printing the summary.
func (d *demo) play(ctx context.Context) error {
	d.summary = Summary{Schema: "starling.demo/v1", Robots: d.o.Robots}
	for _, act := range []func(context.Context) error{d.createSwarm, d.shipGood, d.shipBad, d.shipWorse, d.summarize} {
		if err := act(ctx); err != nil {
			return err
		}
	}
	if d.o.Keep {
		return d.writePids()
	}
	return nil
}

// createSwarm creates the keys and release 1.0, and starts the operator's node and the robots.
func (d *demo) createSwarm(ctx context.Context) error {
	d.heading("Step 1 of 4: Create a swarm on this machine")
	// The default ports cannot be used, because all nodes run on one machine.
	if _, err := d.run(ctx, "init", "orchard", "--dir", d.home(), "--profile", "local", "--listen", "127.0.0.1:0"); err != nil {
		return err
	}
	d.printf("Created the swarm and its signing keys")
	if err := d.startOperator(ctx); err != nil {
		return err
	}
	if err := d.publish(ctx, "1.0", ""); err != nil {
		return err
	}
	d.printf("Started the operator's node (normally on your laptop) and published release 1.0")
	for _, m := range demoModels {
		if _, err := d.run(ctx, "invite", "--model", m, "--uses", fmt.Sprint(d.o.Robots), "-o", filepath.Join(d.dir, "invite-"+m)); err != nil {
			return err
		}
	}
	for i := range d.o.Robots {
		if err := d.startRobot(ctx, demoRobotName(i), demoModels[i%2]); err != nil {
			return err
		}
	}
	d.printf("Started %d robots of 2 models. Each robot is a process with its own key, ports and directory", d.o.Robots)
	began := time.Now()
	err := d.until(ctx, "all robots run 1.0", func() bool { return d.count("1.0") == d.o.Robots })
	if err != nil {
		return err
	}
	voters := d.voters()
	d.printf("All %d robots joined and run 1.0", d.o.Robots)
	d.printf("There is no server: the voters (%s) elect a leader and coordinate rollouts", strings.Join(voters, ", "))
	d.summary.Voters, d.summary.JoinSeconds = voters, time.Since(began).Seconds()
	return nil
}

// publish builds a release with one variant per model, signs it, and imports it into the operator's
// node for robots to download.
func (d *demo) publish(ctx context.Context, version, fault string) error {
	args := []string{"--run", "run"}
	if prev := d.active(); prev != "" {
		args = append(args, "--fallback", prev)
	}
	for _, m := range demoModels {
		src := filepath.Join(d.dir, "build", version, m)
		if err := writeProgram(src, version, m, fault); err != nil {
			return err
		}
		args = append(args, "--variant", fmt.Sprintf("%s=%s,model=%s", m, src, m))
	}
	return d.buildAndImport(ctx, version, args)
}

// buildAndImport builds a release with the given further arguments, signs it and imports it.
func (d *demo) buildAndImport(ctx context.Context, version string, args []string) error {
	star := filepath.Join(d.dir, "app-"+version+".star")
	for _, args := range [][]string{append([]string{"release", "build", "--version", version, "-o", star}, args...), {"release", "sign", star}, {"release", "import", star}} {
		if _, err := d.run(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

func writeProgram(dir, version, model, fault string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	script := fmt.Sprintf(demoScript, version, model, version, fault)
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "starling-release.yaml"), []byte(demoSettings), 0o644); err != nil {
		return err
	}
	ballast := make([]byte, programBytes)
	rand.Read(ballast)
	return os.WriteFile(filepath.Join(dir, "model.bin"), ballast, 0o644)
}

// until waits for cond to return true. It calls cond periodically, and whenever a robot's status
// changes.
func (d *demo) until(ctx context.Context, what string, cond func() bool) error {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting until %s: %w", what, context.Cause(ctx))
		case <-d.changed:
		case <-tick.C:
		}
	}
	return nil
}

// count returns how many robots report that they run this version and have committed it.
func (d *demo) count(version string) int {
	return lists.Count(d.order, func(name string) bool {
		a := d.robots[name].app()
		return a.Running != nil && a.Committed != nil && a.Running.Version == version && a.Committed.Version == version
	})
}

// newest returns the newest status of any robot, or nil if there is none yet.
func (d *demo) newest() *node.Status {
	if r := d.newestRobot(); r != nil {
		return r.latest()
	}
	return nil
}

// rollout returns the latest rollout if it is of the given version, and otherwise nil.
func (d *demo) rollout(version string) *node.RolloutView {
	if s := d.newest(); s != nil && s.Rollout != nil && s.Rollout.Release.Version == version {
		return s.Rollout
	}
	return nil
}

// newestRobot returns the robot that has the newest order.
func (d *demo) newestRobot() *demoRobot {
	var best *demoRobot
	var told *node.Status
	for _, r := range d.robots {
		s := r.latest()
		if s == nil || s.Order == nil {
			continue
		}
		if told == nil || s.Order.Index > told.Order.Index || (s.Order.Index == told.Order.Index && s.Time.After(told.Time)) {
			best, told = r, s
		}
	}
	return best
}

// active returns the swarm's active version, or "" before the swarm is bootstrapped.
func (d *demo) active() string {
	if s := d.newest(); s != nil && len(s.Components) > 0 && s.Components[0].Active != nil {
		return s.Components[0].Active.Version
	}
	return ""
}

func (d *demo) voters() []string {
	var out []string
	if s := d.newest(); s != nil {
		for _, v := range s.Quorum.Voters {
			out = append(out, string(v.ID))
		}
	}
	return out
}

// startRollout starts a rollout with a canary and two waves. Its times are short, so that the demo
// takes about a minute.
func (d *demo) startRollout(ctx context.Context, version, minHealthy string, more ...string) error {
	_, err := d.run(ctx, append([]string{"rollout", "start", version, "--yes", "--canary", "5%", "--canary-min", "2", "--waves", "50%,100%",
		"--soak", "1s", "--robot-hours", "2s", "--wave-soak", "0s", "--final-soak", "0s", "--min-healthy", minHealthy, "--healthy-deadline", "20s", "--silence-deadline", "40s",
		"--install-deadline", "60s", "--batch", "50%", "--prefetch", "next"}, more...)...)
	return err
}

// shipGood ships 1.1 while three faults are injected.
func (d *demo) shipGood(ctx context.Context) error {
	d.heading("Step 2 of 4: Ship a good release, and kill three nodes during the rollout")
	began := time.Now()
	if err := d.publish(ctx, "1.1", ""); err != nil {
		return err
	}
	if err := d.startRollout(ctx, "1.1", "1s"); err != nil {
		return err
	}
	d.printf("Signed and shipped release 1.1. Canary robots update first, then 50%% of the robots, then 100%%")
	m := &demoFaults{d: d}
	err := d.until(ctx, "all robots run 1.1", func() bool {
		d.printRollout("1.1")
		if m.err == nil {
			m.inject(ctx)
		}
		r := d.rollout("1.1")
		return m.err != nil || r != nil && r.Final && (r.StatusValue() != order.Finished || !m.leaderless && d.count("1.1") == d.o.Robots)
	})
	if err := cmp.Or(err, m.err); err != nil {
		return err
	}
	d.summary.ShipSeconds = time.Since(began).Seconds()
	d.summary.Killed = m.done()
	d.printf("%d of %d robots run 1.1", d.count("1.1"), d.o.Robots)
	return nil
}

// printRollout prints the progress of a rollout if it has changed.
func (d *demo) printRollout(version string) {
	r := d.rollout(version)
	if r == nil {
		return
	}
	permille, fetching, back := 0, 0, 0
	for _, r := range d.robots {
		a := r.app()
		if a.Release == nil || a.Release.Version != version {
			continue
		}
		switch a.PhaseValue() {
		case member.Fetching:
			fetching++
			permille += int(a.Progress)
		case member.Reverting, member.Reverted:
			back++
		}
	}
	state := terms.Status(r.Status)
	if r.StatusValue() == order.Running {
		state = terms.Stage(r.Stage, r.Wave)
	}
	counts := fmt.Sprintf("%d of %d updated", d.count(version), d.o.Robots)
	if fetching > 0 { // steps of 25% keep the output short
		counts += fmt.Sprintf(", %d downloading at %d%%", fetching, permille/fetching/250*25)
	}
	if back > 0 {
		counts += fmt.Sprintf(", %d rolled back", back)
	}
	if fetching > 0 && time.Since(d.progressAt) < time.Second {
		return
	}
	d.progressAt = time.Now()
	d.printf("Rollout %d (%s %s): %s (%s)", r.ID, r.Component, version, state, counts)
}

// shipBad ships 1.2, whose program fails its probe two seconds after it started.
func (d *demo) shipBad(ctx context.Context) error {
	d.heading("Step 3 of 4: Ship a broken release, which the swarm rolls back automatically")
	if err := d.startOperator(ctx); err != nil {
		return err
	}
	d.printf("Restarted the operator's node")
	const fault = "sleep 2\necho 'navigation lost its heartbeat' > \"$STARLING_DATA/health\"\n"
	if err := d.publish(ctx, "1.2", fault); err != nil {
		return err
	}
	began := time.Now()
	if err := d.startRollout(ctx, "1.2", "10s"); err != nil {
		return err
	}
	d.printf("Shipped release 1.2, which fails its health check two seconds after it starts")
	err := d.until(ctx, "1.2 is rolled back", func() bool {
		d.printRollout("1.2")
		r := d.rollout("1.2")
		return r != nil && r.Final && d.count("1.1") == d.o.Robots
	})
	if err != nil {
		return err
	}
	d.summary.RevertSeconds, d.rolledBack = time.Since(began).Seconds(), d.newest()
	text, err := d.run(ctx, "rollout", "explain", "--addr", "unix:"+d.newestRobot().socket)
	if err != nil {
		return err
	}
	d.summary.Explain = strings.TrimSpace(strings.SplitN(text, "\n", 2)[0])
	d.printf("%s", d.summary.Explain)
	d.printf("All %d robots run 1.1 again, without any action by the operator", d.o.Robots)
	return nil
}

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
