package install

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// A Watching driver knows of more questions to put to what it has started, besides those that the
// configuration has.
type Watching interface {
	Watches() []Watch
}

// healthcheck is what an image says of its own check (moby, image/spec/v1.2.md). Times are in nanoseconds.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

// usualHealthcheck is what engines take for what an image leaves out.
var usualHealthcheck = healthcheck{Interval: 30 * time.Second, Timeout: 30 * time.Second, Retries: DefaultFailAfter}

// Watches has the HEALTHCHECK of a container asked, as its image says.
func (d *DirSlot) Watches() []Watch {
	d.mu.Lock()
	p := d.proc
	d.mu.Unlock()
	if p == nil {
		return nil
	}
	if p.container == "" {
		return d.composeWatches(p.slot)
	}
	e, err := d.engine()
	if err != nil {
		return nil
	}
	h := healthcheckIn(d.SlotDir(p.slot))
	var test []string
	switch {
	case len(h.Test) < 2:
		return nil // none, or "NONE"
	case h.Test[0] == "CMD-SHELL":
		test = []string{"/bin/sh", "-c", h.Test[1]}
	default:
		test = h.Test[1:]
	}
	for _, f := range []struct{ said, usual *time.Duration }{{&h.Interval, &usualHealthcheck.Interval}, {&h.Timeout, &usualHealthcheck.Timeout}} {
		if *f.said <= 0 {
			*f.said = *f.usual
		}
	}
	return []Watch{{
		Name: "healthcheck", Prober: containerCheck{e, append([]string{"exec", p.container}, test...)},
		Every: h.Interval, Timeout: h.Timeout, FailAfter: max(h.Retries, 0), StartAfter: max(h.StartPeriod, 0),
	}}
}

// composeWatches ask how the services of a compose file are.
func (d *DirSlot) composeWatches(s update.Slot) []Watch {
	if composeIn(d.SlotDir(s)) == "" {
		return nil
	}
	_, e, err := d.composer()
	if err != nil {
		return nil
	}
	return []Watch{{Name: "services", Prober: &composeWatch{e, d.project(), map[string]int{}}, Every: composeEvery, Timeout: time.Minute}}
}

// A containerCheck runs a command in a container; exit 0 is well.
type containerCheck struct {
	engine *engine
	args   []string
}

// Probe runs it. What it prints says why, wherever it prints that.
func (c containerCheck) Probe(ctx context.Context) error {
	out := &tail{max: MaxStderr}
	err := c.engine.call(ctx, nil, out, out, c.args...)
	if err == nil {
		return nil
	}
	if last := plain(lastLine(string(out.data))); last != "" {
		return fmt.Errorf("%w: %s", err, last)
	}
	return err
}

// healthcheckIn reads the check of the container image in a slot; empty is none.
func healthcheckIn(dir string) (h healthcheck) {
	i := containerIn(dir)
	if i == nil || !filepath.IsLocal(i.Config) {
		return h
	}
	var config struct {
		Config struct{ Healthcheck healthcheck }
	}
	if readDocument(filepath.Join(dir, i.Config), &config) != nil { // the engine says what is wrong with it
		return healthcheck{}
	}
	return config.Config.Healthcheck
}
