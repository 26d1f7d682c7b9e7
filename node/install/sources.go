package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// maxSourceBytes bounds what a web server or a file may say of metrics; a command has MaxStdout.
const maxSourceBytes = 4 << 20

// ErrNotYet is wrapped by a Prober that was asked too early: the payload is not well yet, and has not failed.
var ErrNotYet = errNotYet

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
		if command, is := all[i].Prober.(ExecProbe); is {
			command.Env = nil // it belongs to no component
			all[i].Prober = command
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

// A reader is a Prober that can say what it was told.
type reader interface {
	read(context.Context) ([]byte, time.Time, error)
}

// measuresOf reads the sources of m by the first watches, which were made of asProbes.
func measuresOf(m manifest.Measure, all []Watch) (Measures, error) {
	out := Measures{Every: m.Every, Thresholds: m.Thresholds}
	for i, s := range m.Sources {
		r, is := all[i].Prober.(reader)
		if !is {
			return Measures{}, all[i].Prober.Probe(context.Background()) // unwatchable, which only says why
		}
		out.Sources = append(out.Sources, Source{s, r.read})
	}
	return out, nil
}

// measureIn is that of the release in a slot's folder; zero if it has none.
func measureIn(dir string) (manifest.Measure, error) {
	data, _, err := FileProbe{Path: filepath.Join(dir, manifest.MeasureFile)}.read(context.Background()) // a file heeds none
	if errors.Is(err, fs.ErrNotExist) {
		return manifest.Measure{}, nil
	}
	if err != nil {
		return manifest.Measure{}, fmt.Errorf("read what the release measures: %w", err)
	}
	return manifest.ParseMeasure(data)
}

// measured is released for sources.
func (at ProbePlace) measured(env map[string]string) (Measures, error) {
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
	m, err := measureIn(d.SlotDir(p.slot))
	if err != nil || len(m.Sources) == 0 {
		return Measures{Every: m.Every, Thresholds: m.Thresholds}, err
	}
	l, err := d.settle(Payload{Slot: p.slot})
	if err != nil {
		return Measures{}, err
	}
	return measuresOf(m, d.asProgram(p, l, asProbes(m, l.settings.Env)))
}

// Measures are those of the release.
func (d *Unit) Measures() (Measures, error) { return d.probePlace().measured(d.cfg.Env) }

// Measures are those of the release.
func (d *Data) Measures() (Measures, error) { return d.probePlace().measured(d.cfg.Env) }

// Measures are those of the release.
func (d *Script) Measures() (Measures, error) { return d.probePlace().measured(d.cfg.Settings.Env) }

// whole is what a source has said, unless that was cut off at limit.
func whole(data []byte, limit int, err error) ([]byte, time.Time, error) {
	if err == nil && len(data) >= limit {
		err = fmt.Errorf("it says %d KiB or more: have it say less", limit>>10)
	}
	return data, time.Time{}, err
}

func (p ExecProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.run(ctx)
	return whole(data, MaxStdout, err)
}

func (p HTTPProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.get(ctx, maxSourceBytes)
	return whole(data, maxSourceBytes, err)
}

func (c containerCheck) read(ctx context.Context) ([]byte, time.Time, error) {
	out, complaints := &head{max: MaxStdout}, &tail{max: MaxStderr}
	err := c.engine.call(ctx, nil, out, complaints, c.args...)
	if last := plain(lastLine(string(complaints.data))); err != nil && last != "" {
		err = fmt.Errorf("%w: %s", err, last)
	}
	return whole(out.data, MaxStdout, err)
}

func (p FileProbe) read(context.Context) ([]byte, time.Time, error) {
	in, err := os.OpenFile(p.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait for a writer
	if err != nil {
		return nil, time.Time{}, err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return nil, time.Time{}, err
	}
	if !st.Mode().IsRegular() {
		return nil, time.Time{}, fmt.Errorf("%s is no plain file", p.Path)
	}
	if p.leadsToPrivate(st) {
		return nil, time.Time{}, fmt.Errorf("%s is a link to a file that not everybody may read: name that file itself", p.Path)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxSourceBytes))
	data, written, err := whole(data, maxSourceBytes, err)
	if !strings.HasPrefix(p.Path, "/sys/") && !strings.HasPrefix(p.Path, "/proc/") { // the kernel makes those as they are read
		written = st.ModTime()
	}
	return data, written, err
}
