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
	"github.com/starling-swarm/starling/node/install/internal/probe"
)

// ErrNotYet is wrapped by a Prober that was asked too early: the payload is not well yet, and has not failed.
var ErrNotYet = outcome.ErrNotYet

// A Source is one of metrics, and the way to it.
type Source struct {
	manifest.Source
	// Read returns what it says now, and when that was written; the zero time is just now.
	Read func(context.Context) (data []byte, written time.Time, err error)
}

// Measures are a manifest.Measure whose sources can be read.
type Measures struct {
	Every      time.Duration
	Sources    []Source
	Thresholds []manifest.Threshold
}

// A Measuring driver knows what the release that it has started wants measured. Sources are reached as the
// release's probes are, with their rights.
type Measuring interface {
	Measures() (Measures, error)
}

// MachineMeasures are those of a machine's own configuration: commands run in dir, started by a launcher.
func MachineMeasures(m manifest.Measure, dir string, by Launcher) Measures {
	all := ProbePlace{Slot: dir, Data: dir, Launcher: by}.Watches(asProbes(m, nil))
	for i := range all {
		if check, is := all[i].Prober.(ExecProbe); is {
			check.Env = nil // it belongs to no component
			all[i].Prober = check
		}
	}
	out, _ := measuresOf(m, all) // each of these can be read
	return out
}

// asProbes are settings with a probe in the place of each source.
func asProbes(m manifest.Measure, env map[string]string) manifest.Settings {
	s := manifest.Settings{Env: env}
	for _, x := range m.Sources {
		s.Probes = append(s.Probes, manifest.Probe{Name: x.Name, Exec: x.Exec, HTTP: x.HTTP, File: x.File})
	}
	return s
}

// measuresOf reads the sources of m by the first watches, which were made of asProbes.
func measuresOf(m manifest.Measure, all []Watch) (Measures, error) {
	out := Measures{Every: m.Every, Thresholds: m.Thresholds}
	for i, s := range m.Sources {
		read := probe.Reader(all[i].Prober)
		if read == nil {
			return Measures{}, all[i].Prober.Probe(context.Background()) // unwatchable, which only says why
		}
		out.Sources = append(out.Sources, Source{s, read})
	}
	return out, nil
}

// measureIn is that of the release in a slot's folder; zero if it has none.
func measureIn(dir string) (manifest.Measure, error) {
	data, _, err := probe.Reader(FileProbe{Path: filepath.Join(dir, manifest.MeasureFile)})(context.Background()) // a file heeds none
	if errors.Is(err, fs.ErrNotExist) {
		return manifest.Measure{}, nil
	}
	if err != nil {
		return manifest.Measure{}, fmt.Errorf("read what the release measures: %w", err)
	}
	return manifest.ParseMeasure(data)
}

// measured is released for sources.
func (at ProbePlace) releaseMeasures(env map[string]string) (Measures, error) {
	m, err := measureIn(at.Slot)
	if err != nil {
		return Measures{}, err
	}
	s, err := settingsIn(at.Slot, manifest.Settings{Env: env})
	if err != nil {
		return Measures{}, err
	}
	return measuresOf(m, at.Watches(asProbes(m, s.Env)))
}

// Measures are those of the release. Commands run as its program does: as its user, or in its container.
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
	return measuresOf(m, d.payloadWatches(p, l, asProbes(m, l.settings.Env)))
}

// Measures are those of the release.
func (d *Unit) Measures() (Measures, error) { return d.probePlace().releaseMeasures(d.cfg.Env) }

// Measures are those of the release.
func (d *Data) Measures() (Measures, error) { return d.probePlace().releaseMeasures(d.cfg.Env) }

// Measures are those of the release.
func (d *Script) Measures() (Measures, error) {
	return d.probePlace().releaseMeasures(d.cfg.Settings.Env)
}
