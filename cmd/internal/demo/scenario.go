package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/order"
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

// demoSettings is the settings file of every release.
const demoSettings = "measure: {every: 500ms, sources: [{name: path_error_m, file: path_error}]}\n"

// play runs the whole scenario, from creating the swarm to printing the summary.
func (d *demo) play(ctx context.Context) error {
	var err error
	if d.self, err = os.Executable(); err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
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
	// The default ports cannot be used, because all nodes run on one machine.
	if _, err := d.run(ctx, "init", "orchard", "--dir", d.home(), "--profile", "local", "--listen", "127.0.0.1:0"); err != nil {
		return err
	}
	d.printf("swarm made: owner and operator keys, root of trust")
	if err := d.startOperator(ctx); err != nil {
		return err
	}
	if err := d.publish(ctx, "1.0", ""); err != nil {
		return err
	}
	d.printf("operator's node runs, release 1.0 is published and seeded")
	for _, m := range demoModels {
		if _, err := d.run(ctx, "invite", "--model", m, "--uses", fmt.Sprint(d.o.Robots), "-o", filepath.Join(d.dir, "invite-"+m)); err != nil {
			return err
		}
	}
	news := make(chan struct{}, 1)
	for i := range d.o.Robots {
		if err := d.startRobot(ctx, demoRobotName(i), demoModels[i%2], news); err != nil {
			return err
		}
	}
	d.printf("%d robots of 2 models started, each a process with its own key, ports and directory", d.o.Robots)
	began := time.Now()
	err := d.until(ctx, "all robots run 1.0", func() bool { return d.count("1.0") == d.o.Robots })
	if err != nil {
		return err
	}
	voters := d.voters()
	d.printf("the swarm has started: %s decide; all %d robots run 1.0", strings.Join(voters, " "), d.o.Robots)
	d.summary.Voters, d.summary.JoinSeconds = voters, time.Since(began).Seconds()
	return nil
}

// publish builds a release with one variant per model, signs it, and imports it into the operator's
// node for robots to download.
func (d *demo) publish(ctx context.Context, version, fault string) error {
	args := []string{"release", "build", "--version", version, "--run", "run", "-o", d.star(version)}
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
	if _, err := d.run(ctx, args...); err != nil {
		return err
	}
	if _, err := d.run(ctx, "release", "sign", d.star(version)); err != nil {
		return err
	}
	_, err := d.run(ctx, "release", "import", d.star(version))
	return err
}

func (d *demo) star(version string) string { return filepath.Join(d.dir, "app-"+version+".star") }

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
	r := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for i := range ballast {
		ballast[i] = byte(r.Uint32())
	}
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
		case <-d.anyRobot().changed:
		case <-tick.C:
		}
	}
	return nil
}

func (d *demo) anyRobot() *demoRobot { return d.robots[d.order[0]] }

// count returns how many robots report that they run this version and have committed it.
func (d *demo) count(version string) int {
	n := 0
	for _, r := range d.robots {
		a := r.app()
		if a.Running != nil && a.Committed != nil && a.Running.Version == version && a.Committed.Version == version {
			n++
		}
	}
	return n
}

// newest returns the newest status of any robot, or nil if there is none yet.
func (d *demo) newest() *node.Status {
	if r := d.newestRobot(); r != nil {
		return r.latest()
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
		"--watch", "1s", "--robot-hours", "2s", "--wave-watch", "0s", "--final-watch", "0s", "--min-healthy", minHealthy, "--healthy-deadline", "20s", "--silence-deadline", "40s",
		"--install-deadline", "60s", "--batch", "50%", "--prefetch", "next"}, more...)...)
	return err
}

// shipGood ships 1.1 while three faults are injected.
func (d *demo) shipGood(ctx context.Context) error {
	began := time.Now()
	if err := d.publish(ctx, "1.1", ""); err != nil {
		return err
	}
	if err := d.startRollout(ctx, "1.1", "1s"); err != nil {
		return err
	}
	d.printf("release 1.1 signed and shipped: a canary, then waves of 50 %% and 100 %%")
	m := &demoFaults{d: d}
	err := d.until(ctx, "1.1 is done and all robots run it", func() bool {
		d.printRollout("1.1")
		if m.err == nil {
			m.inject(ctx)
		}
		s := d.newest()
		over := s != nil && s.Rollout != nil && s.Rollout.Release.Version == "1.1" && s.Rollout.Final
		return m.err != nil || (over && s.Rollout.Status != order.Finished.String()) || (over && !m.leaderless && d.count("1.1") == d.o.Robots)
	})
	if err == nil {
		err = m.err
	}
	if err != nil {
		return err
	}
	d.summary.ShipSeconds = time.Since(began).Seconds()
	d.summary.Killed = m.done()
	d.printf("1.1 runs on %d of %d robots", d.count("1.1"), d.o.Robots)
	return nil
}

// printRollout prints the progress of a rollout if it has changed.
func (d *demo) printRollout(version string) {
	s := d.newest()
	if s == nil || s.Rollout == nil || s.Rollout.Release.Version != version {
		return
	}
	permille, fetching, back := 0, 0, 0
	for _, r := range d.robots {
		a := r.app()
		if a.Release == nil || a.Release.Version != version {
			continue
		}
		switch a.Phase {
		case member.Fetching.String():
			fetching++
			permille += int(a.Progress)
		case member.Reverting.String(), member.Reverted.String():
			back++
		}
	}
	line := fmt.Sprintf("%s is %s in %s", version, s.Rollout.Status, s.Rollout.Stage)
	if s.Rollout.Wave > 0 && s.Rollout.Stage == order.Wave.String() {
		line += fmt.Sprintf(" %d", s.Rollout.Wave)
	}
	if s.Rollout.Final {
		line = fmt.Sprintf("%s is %s", version, s.Rollout.Status)
	}
	line += fmt.Sprintf(": %d of %d robots run it", d.count(version), d.o.Robots)
	if fetching > 0 { // steps of 25 % keep the output short
		line += fmt.Sprintf(", %d fetch it (%d %%)", fetching, permille/fetching/250*25)
	}
	if back > 0 {
		line += fmt.Sprintf(", %d went back", back)
	}
	if fetching > 0 && time.Since(d.progressAt) < time.Second {
		return
	}
	d.progressAt = time.Now()
	d.printf("%s", line)
}

// shipBad ships 1.2, whose payload fails its probe two seconds after it started.
func (d *demo) shipBad(ctx context.Context) error {
	if err := d.startOperator(ctx); err != nil {
		return err
	}
	d.printf("the operator is back")
	const fault = "sleep 2\necho 'navigation lost its heartbeat' > \"$STARLING_DATA/health\"\n"
	if err := d.publish(ctx, "1.2", fault); err != nil {
		return err
	}
	began := time.Now()
	if err := d.startRollout(ctx, "1.2", "10s"); err != nil {
		return err
	}
	d.printf("release 1.2 shipped: it starts well and fails two seconds later")
	err := d.until(ctx, "1.2 is taken back", func() bool {
		d.printRollout("1.2")
		s := d.newest()
		return s != nil && s.Rollout != nil && s.Rollout.Release.Version == "1.2" && s.Rollout.Final && d.count("1.1") == d.o.Robots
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
	return nil
}
