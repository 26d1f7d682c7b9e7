package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

// ErrNotYet is wrapped by a Prober when the payload is not healthy yet but has not failed.
var ErrNotYet = outcome.ErrNotYet

// A Source is a metric source with the function that reads it.
type Source struct {
	manifest.Source
	// Read returns the source's output and when it was written. The zero time means now.
	Read func(context.Context) (data []byte, written time.Time, err error)
}

// Measures is a manifest.Measure with readable sources.
type Measures struct {
	Every      time.Duration
	Sources    []Source
	Thresholds []manifest.Threshold
}

// A Measuring driver provides the metric sources of the running release. They are read in the same
// way and with the same privileges as the release's probes.
type Measuring interface {
	Measures() (Measures, error)
}

// MachineMeasures returns the metric sources that the machine's own configuration defines. Their
// commands run in dir and are started by the given Launcher.
func MachineMeasures(m manifest.Measure, dir string, by Launcher) Measures {
	all := ProbePlace{Slot: dir, Data: dir, Launcher: by}.Watches(asProbes(m, nil))
	for i := range all {
		if check, is := all[i].Prober.(ExecProbe); is {
			check.Env = nil // the source belongs to no component
			all[i].Prober = check
		}
	}
	out, _ := measuresOf(m, all, nil, nil) // cannot fail: all of these probes are readable
	return out
}

// asProbes returns settings that describe each metric source of m as a probe, so that the sources
// can be run in the same way as probes.
func asProbes(m manifest.Measure, env map[string]string) manifest.Settings {
	s := manifest.Settings{Env: env}
	for _, x := range m.Sources {
		s.Probes = append(s.Probes, manifest.Probe{Name: x.Name, Exec: x.Exec, HTTP: x.HTTP, File: x.File})
	}
	return s
}

// measuresOf pairs each metric source of m with the function that reads the source. For each source
// i, all[i] must hold the probe that asProbes returned for that source. d and secrets may be
// nil.
func measuresOf(m manifest.Measure, all []Watch, d starter, secrets *redact.Redactor) (Measures, error) {
	guardProbes(context.Background(), all, d) // an engine query has its own timeout
	out := Measures{Every: m.Every, Thresholds: m.Thresholds}
	for i, s := range m.Sources {
		read := readerOf(all[i].Prober)
		if read == nil {
			return Measures{}, all[i].Prober.Probe(context.Background()) // a probe.Failing watch, which only returns its error
		}
		out.Sources = append(out.Sources, Source{s, func(ctx context.Context) ([]byte, time.Time, error) {
			return read(redact.NewContext(ctx, secrets))
		}})
	}
	return out, nil
}

// measureIn reads the measure file of the release in dir. It returns the zero value if there is
// none.
func measureIn(dir string) (manifest.Measure, error) {
	data, _, err := readerOf(FileProbe{Path: filepath.Join(dir, manifest.MeasureFile)})(context.Background()) // reading a file ignores the context
	if errors.Is(err, fs.ErrNotExist) {
		return manifest.Measure{}, nil
	}
	if err != nil {
		return manifest.Measure{}, fmt.Errorf("read the release's metric settings: %w", err)
	}
	return manifest.ParseMeasure(data)
}

// releaseMeasures returns the metric sources of the release in Slot.
func (at ProbePlace) releaseMeasures(config *configStore, d starter) (Measures, error) {
	m, err := measureIn(at.Slot)
	if err != nil {
		return Measures{}, err
	}
	s, err := settingsIn(at.Slot, manifest.Settings{Env: config.robot})
	if err != nil {
		return Measures{}, err
	}
	return measuresOf(m, at.watches(asProbes(m, s.Env), config.running()), d, config.Redactor(config.running()))
}

// Measures returns the release's metric sources. Commands run as the payload's user or in its
// container.
func (d *DirSlot) Measures() (Measures, error) {
	p := d.payload()
	if p == nil {
		return Measures{}, nil
	}
	m, err := measureIn(d.SlotDir(p.Slot))
	if err != nil || len(m.Sources) == 0 {
		return Measures{Every: m.Every, Thresholds: m.Thresholds}, err
	}
	l, err := d.resolve(Payload{Slot: p.Slot})
	if err != nil {
		return Measures{}, err
	}
	return measuresOf(m, d.payloadWatches(p, l, asProbes(m, l.settings.Env)), d, d.config.Redactor(l.config))
}

// Measures returns the release's metric sources.
func (d *Unit) Measures() (Measures, error) { return d.probePlace().releaseMeasures(d.config, d) }

// Measures returns the release's metric sources.
func (d *Data) Measures() (Measures, error) { return d.probePlace().releaseMeasures(d.config, nil) }

// Measures returns the release's metric sources.
func (d *Script) Measures() (Measures, error) {
	return d.probePlace().releaseMeasures(d.config, nil)
}
