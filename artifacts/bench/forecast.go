package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node"
)

// A forecast describes a rollout that is both run for real and simulated.
type forecast struct{ robots, mbits, sizeMiB, lossPercent int }

func (c forecast) name() string {
	return fmt.Sprintf("%d-robots-%dmbit-%dmib-loss%d", c.robots, c.mbits, c.sizeMiB, c.lossPercent)
}

// latency returns the one-way delay of the virtual switch that connects the members. The switch is
// the link emulator if the case has packet loss, and a Linux bridge otherwise.
func (c forecast) latency() time.Duration {
	if c.lossPercent > 0 {
		return 250 * time.Microsecond
	}
	return 50 * time.Microsecond
}

func (c forecast) network(ctx context.Context, b *bench, round int) (*netnsNetwork, error) {
	if c.lossPercent > 0 {
		return b.newEmulatedNetwork(ctx, c.robots+1, radioUplink(c.mbits), round)
	}
	w, err := newNetnsNetwork(c.robots+1, int64(c.mbits)*1e6/8*segment/(segment+headers))
	if err != nil {
		return nil, err
	}
	if err := w.onePacketEach(); err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// lose sets the packet loss rate of every member. If the network uses a Linux bridge instead of the
// link emulator, percent must be zero.
func (w *netnsNetwork) lose(percent int) error {
	if w.emulator == nil && percent == 0 {
		return nil
	}
	return w.emulator.set(link{Loss: float64(percent) / 100})
}

// forecastScenario is the netsim scenario that matches the fleet of newFleet and the plan of
// rolloutStart.
const forecastScenario = `name: %[8]s
about: Robots on a switch, with limited uplinks.
world: {links: [{from: all, to: all, rate: %[2]dMbit/s, loss: %[4]d%%, latency: %[9]dus}]}
fleet: [{name: r, count: %[1]d, device: {hash: %[7]dKiB, flash: 1GiB}}]
operators: [{name: laptop, start: %[5]dms}]
releases: [{version: "1.0", size: 1KiB}, {version: "1.1", size: %[3]dMiB}]
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + %[6]v
    ship: {version: "1.1", waves: [100%%], soak: 1s, exposure: 2s, wave_soak: 0s, final_soak: 0s, min_healthy: 1s, batch: 50%%, prefetch: all}
`

// A phase records the time at which a robot entered one phase of an update. It has the format that
// the command `netsim beside` reads.
type phase struct {
	Seconds float64 `json:"seconds"`
	Robot   string  `json:"robot"`
	Phase   string  `json:"phase"`
}

func (b *bench) forecasts(ctx context.Context) error {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	var all []benchCase
	for _, c := range []forecast{{4, 20, 32, 0}, {4, 20, 32, 2}, {12, 20, 32, 0}, {12, 20, 32, 2}, {4, 100, 128, 0}} {
		c.sizeMiB = max(1, c.sizeMiB/b.scale)
		all = append(all, benchCase{name: c.name(), run: func(b *bench, ctx context.Context) error { return b.forecast(ctx, c) }})
	}
	for _, c := range forecastLinkCases {
		all = append(all, benchCase{name: c.name, run: c.forecast})
	}
	var others []string
	for _, c := range all {
		if b.only != "" && b.only != c.name {
			others = append(others, c.name)
		} else if err := c.run(b, ctx); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	if len(others) == len(all) {
		return fmt.Errorf("invalid -only %s: expected one of %s", b.only, strings.Join(others, ", "))
	}
	return nil
}

// forecast measures real rollouts and compares them with the prediction of the simulator, netsim.
// netsim is calibrated with only two measurements of this machine. The first is the time to start a
// rollout, which is measured with separate releases. The second is the rate at which a stored image
// is read from disk.
func (b *bench) forecast(ctx context.Context, c forecast) error {
	var runs [][]phase
	var starts startTimes
	var rates []float64
	for round := range b.rounds {
		r, err := b.round(ctx, c, round)
		if err != nil {
			return err
		}
		runs, rates = append(runs, r.phases), append(rates, r.readBack)
		starts.decided, starts.fetching = append(starts.decided, r.decided...), append(starts.fetching, r.fetching...)
	}
	scenario := filepath.Join(b.dir, "forecast.yaml")
	start, rate := trimmedMean(starts.decided), median(rates)
	text := fmt.Appendf(nil, forecastScenario, c.robots, c.mbits, c.sizeMiB, c.lossPercent, int(1000*start), beforeStart, int64(rate)>>10, c.name(), c.latency().Microseconds())
	if err := os.WriteFile(scenario, text, 0o644); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "\nnetsim parameters: start %.2f s, hash %.0f MiB/s\n", start, rate/(1<<20))
	return b.beside(ctx, scenario, runs, starts.fetching)
}

// beside runs `netsim beside`, which prints its prediction for a scenario next to the measured
// runs.
func (b *bench) beside(ctx context.Context, scenario string, runs [][]phase, starts []float64) error {
	netsim, unbuilt := b.program(ctx, "netsim", repository, "./cmd/netsim")
	data, err := json.Marshal(map[string]any{"schema": "starling.measured/v1", "runs": runs, "starts": starts})
	measured := filepath.Join(b.dir, "real.json")
	if err := errors.Join(unbuilt, err, os.WriteFile(measured, data, 0o644)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, netsim, "calibrate", measured, "--scenario", scenario)
	cmd.Dir, cmd.Stdout, cmd.Stderr = repository, b.out, os.Stderr
	return cmd.Run()
}

// trimmedMean returns the mean of the values, excluding the lowest and the highest 10 %. `netsim
// beside` averages the times to start a rollout in the same way. The median would be too low,
// because these times have a long tail on a busy machine.
func trimmedMean(times []float64) (mean float64) {
	tenth := len(times) / 10
	kept := slices.Sorted(slices.Values(times))[tenth : len(times)-tenth]
	for _, t := range kept {
		mean += t
	}
	return mean / float64(len(kept))
}

// startsPerRound is how many times each round measures the time to start a rollout without packet
// loss, and again with packet loss. Individual measurements vary by about 20 %.
const startsPerRound = 8

// beforeStart is the delay between publishing a release and starting its rollout, both in the real
// run and in the simulation. A rollout that started earlier would be delayed by packets that are
// still being retransmitted from the publishing step.
const beforeStart = 1500 * time.Millisecond

// startTimes holds the results of timeStarts, in seconds.
type startTimes struct{ decided, fetching []float64 }

// A forecastRound holds the measurements from one fleet.
type forecastRound struct {
	phases   []phase
	readBack float64 // see readBackRate
	startTimes
}

// round rolls out a release on a new fleet. It then measures how fast the robots read the image
// from disk, and how long it takes to start a rollout.
func (b *bench) round(ctx context.Context, c forecast, round int) (r forecastRound, err error) {
	self, unbuilt := b.starling(ctx)
	im, err := b.image(c.sizeMiB)
	if err := errors.Join(unbuilt, err); err != nil {
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	network, err := c.network(ctx, b, round)
	if err != nil {
		return r, err
	}
	f, err := b.newFleetOn(ctx, self, network, node.DefaultProfile)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	const version = "1.1"
	if err := errors.Join(f.netns.lose(c.lossPercent), f.publish(ctx, version, im)); err != nil {
		return r, err
	}
	if err := b.settle(); err != nil {
		return r, err
	}
	began := time.Now()
	each := make([][]phase, c.robots)
	g, rolling := errgroup.WithContext(ctx)
	for i := range each {
		g.Go(func() (err error) {
			each[i], err = f.follow(rolling, i+1, version, began)
			return err
		})
	}
	g.Go(func() error {
		_, err := f.run(rolling, rolloutStart(version)...)
		return err
	})
	if err := g.Wait(); err != nil {
		return r, err
	}
	if _, err := f.run(ctx, "rollout", "wait"); err != nil {
		return r, err
	}
	r.phases = slices.Concat(each...)
	if r.readBack, err = f.readBackRate(ctx, im); err != nil {
		return r, err
	}
	r.startTimes, err = f.timeStarts(ctx, c.lossPercent)
	return r, err
}

// timeStarts measures how long it takes to start a rollout, by repeatedly starting a rollout and
// rolling it back. It takes two kinds of measurement. Kind A has no packet loss, shows how long the
// operator's command takes on this machine, and is used to calibrate netsim. Kind B has packet loss
// and is used only to check netsim's prediction. The measurements run in the order A B B A, so that
// neither kind always runs later.
func (f *fleet) timeStarts(ctx context.Context, lossPercent int) (t startTimes, err error) {
	for i := range 2 * startsPerRound {
		version := fmt.Sprintf("2.%d", i)
		if i%4 == 0 || i%4 == 3 {
			decided, _, err := f.timeStart(ctx, version, 0)
			if err != nil {
				return t, err
			}
			t.decided = append(t.decided, decided)
			continue
		}
		_, fetching, err := f.timeStart(ctx, version, lossPercent)
		if err != nil {
			return t, err
		}
		t.fetching = append(t.fetching, fetching)
	}
	return t, nil
}

// timeStart starts a rollout and returns two times, in seconds since the command was issued.
// decided is when the first robot received the swarm's decision, and fetching is when the first
// robot began to download. The rollout gets no further, because it requires robots to be charging
// and no robot is charging.
func (f *fleet) timeStart(ctx context.Context, version string, lossPercent int) (decided, fetching float64, err error) {
	note := &image{path: filepath.Join(f.dir, "note-"+version)}
	if err := errors.Join(os.WriteFile(note.path, []byte(version), 0o644), f.netns.lose(lossPercent), f.publish(ctx, version, note)); err != nil {
		return 0, 0, err
	}
	time.Sleep(beforeStart)
	began := time.Now()
	if _, err := f.run(ctx, append(rolloutStart(version), "--only-when", "charging")...); err != nil {
		return 0, 0, err
	}
	first := func(kind string) (seconds float64, err error) {
		seconds = math.Inf(1)
		for i := 1; i <= f.robots; i++ {
			e, err := f.event(ctx, i, func(e *node.Event) bool { return e.Kind == kind && e.Release == version })
			if err != nil {
				return 0, err
			}
			seconds = min(seconds, e.Time.Sub(began).Seconds())
		}
		return seconds, nil
	}
	if decided, err = first("order"); err != nil {
		return 0, 0, err
	}
	if fetching, err = first("phase"); err != nil {
		return 0, 0, err
	}
	_, err = f.run(ctx, "rollback", "--yes", "--reason", "timed")
	return decided, fetching, err
}

// follow returns the update phases that robot i passes through until it has committed the release
// with the given version.
func (f *fleet) follow(ctx context.Context, i int, version string, began time.Time) (all []phase, err error) {
	_, err = f.event(ctx, i, func(e *node.Event) bool {
		if e.Kind != "phase" || e.Release != version {
			return false
		}
		all = append(all, phase{e.Time.Sub(began).Seconds(), e.Member, e.Phase})
		return e.Phase == "committed"
	})
	return all, err
}

// forecastLinkCases lists the link cases that have a scenario of the same name in the directory
// swarms.
var forecastLinkCases = []linkCase{delayCase, lossCase, burstsCase, canaryCase, weakUplinksCase, oneChannelCase}

// forecast prints netsim's prediction for case c side by side with the results of real rollouts.
func (c linkCase) forecast(b *bench, ctx context.Context) error {
	if b.scale != 1 {
		b.say("%s skipped: its scenario has a fixed size, so -scale must be 1", c.name)
		return nil
	}
	im, err := b.image(c.sizeMiB)
	if err != nil {
		return err
	}
	fmt.Fprintln(b.out)
	var runs [][]phase
	for round := range b.rounds {
		phases, err := c.phases(ctx, b, im, round)
		if errors.Is(err, errTimeLimit) {
			b.say("%s skipped: the rollout did not complete within -limit %v", c.name, b.limit)
			return nil
		} else if err != nil {
			return err
		}
		runs = append(runs, phases)
	}
	return b.beside(ctx, "artifacts/bench/swarms/"+c.name+".yaml", runs, nil)
}

// phases runs one rollout until the receiving robots have committed the release. It returns the
// update phases that these robots passed through.
func (c linkCase) phases(ctx context.Context, b *bench, im *image, round int) (all []phase, err error) {
	t, err := c.prepareNodes(ctx, b, nodes, im, round)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	if err := c.impair(ctx, t.network()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, b.limit, errTimeLimit)
	defer cancel()
	began := time.Now()
	each := make([][]phase, t.robots+1)
	_, _, err = t.rollOut(ctx, func(ctx context.Context, i int) (err error) {
		each[i], err = t.follow(ctx, i, nextVersion, began)
		return err
	})
	return slices.Concat(each...), err
}

// readBackRate measures the rate, in bytes per second, at which a robot of f reads an image from
// disk and hashes it. All robots do so at the same time. The result is the value for the device
// parameter "hash" of the simulator, netsim.
//
// The measurement uses copies of the image and involves no node. The copies stay on disk until the
// fleet is removed, because deleting them would cause disk activity that disturbs the measurements.
func (f *fleet) readBackRate(ctx context.Context, im *image) (rate float64, err error) {
	dir := filepath.Dir(im.path)
	m, err := bundle.BuildImage(ctx, dir, nil)
	if err != nil {
		return 0, err
	}
	source, err := store.Open(store.Config{Dir: dir, ReadOnly: true, Manifest: m})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	var copies []*store.Image
	for i := range f.robots {
		to := filepath.Join(f.dir, fmt.Sprintf("read-back-%d", i))
		c, unopened := store.Open(store.Config{Dir: to, Journal: to + ".journal", Manifest: m})
		if unopened != nil {
			return 0, unopened
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		_, _, uncopied := c.CopyFrom(source)
		if err := errors.Join(uncopied, c.Flush()); err != nil {
			return 0, err
		}
		copies = append(copies, c)
	}
	if err := f.b.settle(); err != nil {
		return 0, err
	}
	began := time.Now()
	var g errgroup.Group
	for _, c := range copies {
		g.Go(func() error { return c.Seal(ctx) })
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}
	return float64(im.size) / time.Since(began).Seconds(), nil
}
