package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/api"
)

// A forecast is a rollout that is both done and simulated.
type forecast struct{ robots, mbits, sizeMiB, lossPercent int }

// forecastScenario is the fleet of newFleet, with the plan of rolloutStart.
const forecastScenario = `name: %[1]d-robots-%[2]dmbit-%[3]dmib-loss%[4]d
about: Robots on a switch, with limited uplinks.
world: {links: [{from: all, to: all, rate: %[2]dMbit/s, loss: %[4]d%%, latency: 50us}]}
fleet: [{name: r, count: %[1]d, device: {hash: 1GiB, flash: 1GiB}}]
operators: [{name: laptop, start: %[5]dms}]
releases: [{version: "1.0", size: 1KiB}, {version: "1.1", size: %[3]dMiB}]
story:
  - {after: joined, publish: "1.1"}
  - after: published 1.1 + 2s
    ship: {version: "1.1", waves: [100%%], soak: 1s, exposure: 2s, wave_soak: 0s, final_soak: 0s, min_healthy: 1s, batch: 50%%, prefetch: all}
`

// A phase is a robot that came to one, as netsim beside reads it.
type phase struct {
	Seconds float64 `json:"seconds"`
	Robot   string  `json:"robot"`
	Phase   string  `json:"phase"`
}

func (b *bench) forecasts(ctx context.Context) error {
	_, missing := exec.LookPath("iptables")
	if err := errors.Join(canUseNetns(), missing); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	for _, c := range []forecast{{4, 20, 32, 0}, {4, 20, 32, 2}, {12, 20, 32, 0}, {12, 20, 32, 2}, {4, 100, 128, 0}} {
		c.sizeMiB = max(1, c.sizeMiB/b.scale)
		if err := b.forecast(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// forecast has netsim compare. All that it is told of this machine is how long it took to decide on the release before.
func (b *bench) forecast(ctx context.Context, c forecast) error {
	var runs [][]phase
	var starts []float64
	for range b.rounds {
		run, took, err := b.phases(ctx, c)
		if err != nil {
			return err
		}
		runs, starts = append(runs, run), append(starts, float64(took.Milliseconds()))
	}
	data, err := json.Marshal(map[string]any{"schema": "starling.measured/v1", "runs": runs})
	measured, scenario := filepath.Join(b.dir, "real.json"), filepath.Join(b.dir, "forecast.yaml")
	text := fmt.Appendf(nil, forecastScenario, c.robots, c.mbits, c.sizeMiB, c.lossPercent, int(median(starts)))
	if err := errors.Join(err, os.WriteFile(measured, data, 0o644), os.WriteFile(scenario, text, 0o644)); err != nil {
		return err
	}
	fmt.Fprintln(b.out)
	beside := exec.CommandContext(ctx, "go", "run", "./cmd/netsim", "beside", measured, "--scenario", scenario)
	beside.Dir, beside.Stdout, beside.Stderr = filepath.Join("..", ".."), b.out, os.Stderr
	return beside.Run()
}

// phases has a new fleet roll a release out. start is what timeStart says of an empty release before it.
func (b *bench) phases(ctx context.Context, c forecast) (run []phase, start time.Duration, err error) {
	self, unbuilt := b.starling(ctx)
	im, err := b.image(c.sizeMiB)
	if err := errors.Join(unbuilt, err); err != nil {
		return nil, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	f, err := b.newFleet(ctx, self, c.robots, int64(c.mbits)*1e6/8*segment/(segment+headers))
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	if start, err = f.timeStart(ctx, "1.0.1"); err != nil { // before packets are lost: that is netsim's to forecast
		return nil, 0, err
	}
	const version = "1.1"
	if err := errors.Join(f.netns.onePacketEach(), f.netns.lose(c.lossPercent), f.publish(ctx, version, im)); err != nil {
		return nil, 0, err
	}
	if err := b.settle(); err != nil {
		return nil, 0, err
	}
	began := time.Now()
	each := make([][]phase, c.robots)
	g, ctx := errgroup.WithContext(ctx)
	for i := range each {
		g.Go(func() (err error) {
			each[i], err = f.follow(ctx, i+1, version, began)
			return err
		})
	}
	g.Go(func() error {
		_, err := f.run(ctx, rolloutStart(version)...)
		return err
	})
	err = g.Wait()
	return slices.Concat(each...), start, err
}

// timeStart rolls an empty release out, and returns the time from the command until the operator's node had the
// swarm's decision.
func (f *fleet) timeStart(ctx context.Context, version string) (time.Duration, error) {
	if err := errors.Join(f.publish(ctx, version, nil), f.b.settle()); err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := f.run(ctx, rolloutStart(version)...); err != nil {
		return 0, err
	}
	if _, err := f.run(ctx, "rollout", "wait"); err != nil {
		return 0, err
	}
	c := api.Dial(f.socket(0))
	defer c.Close()
	for h, err := range c.Events(ctx, 0) {
		if err != nil {
			return 0, err
		}
		if e := h.Event; e != nil && e.Rollout > 0 && e.Time.After(began) {
			return e.Time.Sub(began), nil
		}
	}
	return 0, fmt.Errorf("no event tells of the start of %s: %w", version, context.Cause(ctx))
}

// follow collects the phases of robot i until it has committed a release.
func (f *fleet) follow(ctx context.Context, i int, version string, began time.Time) (all []phase, err error) {
	c := api.Dial(f.socket(i))
	defer c.Close()
	for h, err := range c.Events(ctx, 0) {
		if err != nil {
			return nil, fmt.Errorf("robot %d: %w", i, err)
		}
		if e := h.Event; e != nil && e.Kind == "phase" && e.Release == version {
			if all = append(all, phase{e.Time.Sub(began).Seconds(), e.Member, e.Phase}); e.Phase == "committed" {
				return all, nil
			}
		}
	}
	return nil, fmt.Errorf("robot %d has not committed %s: %w", i, version, context.Cause(ctx))
}
