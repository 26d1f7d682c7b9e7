package install

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/update"
)

// The defaults of a Watch.
const (
	DefaultProbeEvery   = installtypes.DefaultProbeEvery   // interval between checks
	DefaultProbeTimeout = installtypes.DefaultProbeTimeout // timeout of one check
	DefaultFailAfter    = installtypes.DefaultFailAfter    // consecutive failures that fail the payload
)

// Package installtypes documents the fields and methods of these types.
type (
	Exit        = installtypes.Exit
	ProbeAnswer = installtypes.ProbeAnswer
	Prober      = installtypes.Prober
	ScriptError = installtypes.ScriptError
	Turn        = installtypes.Turn
	Watch       = installtypes.Watch
)

// Probes runs all watches (scheduled health probes) of one payload and combines their results. The
// payload is healthy when the latest check of every watch passed, and failed when a watch has
// failed FailAfter times in a row. If neither is the case, no result is sent.
type Probes struct {
	monitor    *probe.Monitor
	more       Watching   // may be nil
	starter    starter    // may be nil
	configured configured // may be nil
}

// NewProbes validates the watches. Without watches, a payload is healthy as long as it runs.
func NewProbes(watches []Watch) (*Probes, error) {
	m, err := probe.NewMonitor(watches)
	return &Probes{monitor: m}, err
}

// A Watching driver provides probes for the running release, in addition to the configured ones.
type Watching interface {
	Watches() []Watch
}

// Also adds the probes that the driver d provides to the configured probes. The driver's probes run
// each time the payload starts. If d is a driver of this package that starts programs, a FileProbe
// or HTTPProbe also ignores the files and servers that an earlier run left behind. Call this method
// before Run.
func (p *Probes) Also(d Driver) {
	p.more, _ = d.(Watching)
	p.starter, _ = d.(starter)
	p.configured, _ = d.(configured)
}

// Run runs the probes until ctx is cancelled. Call it again each time the payload starts, because
// the period in which failures are ignored (Watch.StartAfter) is measured from the call.
func (p *Probes) Run(ctx context.Context) error { return p.RunWith(ctx, nil) }

// RunWith is Run with additional watches for this start of the payload.
func (p *Probes) RunWith(ctx context.Context, further []Watch) error {
	if p.more != nil {
		further = slices.Concat(further, p.more.Watches())
	}
	if p.configured != nil {
		ctx = p.configured.configs().redacting(ctx, Payload{})
	}
	return p.monitor.Run(ctx, further, func(all []Watch) { guardProbes(ctx, all, p.starter) })
}

// Results returns the channel on which Run sends the combined results.
func (p *Probes) Results() <-chan update.Probe { return p.monitor.Results() }

// Last returns the latest result of each probe since the payload started. While Run is not active,
// it returns the configured probes without results.
func (p *Probes) Last() []ProbeAnswer { return p.monitor.Last() }

// A ProbePlace holds the directories in which a component's probes run.
type ProbePlace struct {
	Component string
	// Slot is the release's directory. Commands run there, so a relative path refers to a file of
	// the release.
	Slot string
	// Data and Cache are the payload's directories. A relative file path is resolved against Data.
	Data, Cache string
	// Launcher starts commands.
	Launcher Launcher
}

// Watches returns the probes defined in s. Probe commands run with the environment variables of s.
func (at ProbePlace) Watches(s manifest.Settings) []Watch { return at.watches(s, robotenv.Config{}) }

// watches is like Watches, and adds the variables of c.
func (at ProbePlace) watches(s manifest.Settings, c robotenv.Config) (out []Watch) {
	env := variables(s, c, []string{
		"STARLING_COMPONENT=" + at.Component, "STARLING_SLOT=" + at.Slot, "STARLING_DATA=" + at.Data, "STARLING_CACHE=" + at.Cache,
	})
	for _, p := range s.Probes {
		p.File = expand(p.File, env)
		w := Watch{Name: p.Name, Every: p.Every, Timeout: p.Timeout, FailAfter: p.FailAfter, StartAfter: p.StartAfter}
		switch {
		case len(p.Exec) > 0:
			w.Prober = ExecProbe{Argv: p.Exec, Dir: at.Slot, Env: env, Launcher: at.Launcher}
		case p.HTTP != "":
			w.Prober = HTTPProbe{URL: p.HTTP}
		case filepath.IsAbs(p.File):
			w.Prober = FileProbe{Path: p.File, Contains: p.Contains, MaxAge: p.MaxAge}
		default:
			w.Prober = FileProbe{Path: filepath.Join(at.Data, p.File), Contains: p.Contains, MaxAge: p.MaxAge}
		}
		out = append(out, w)
	}
	return out
}

// releaseWatches returns the probes of the release in Slot.
func (at ProbePlace) releaseWatches(config *configStore) []Watch {
	s, err := settingsIn(at.Slot, manifest.Settings{Env: config.robot})
	if err != nil {
		return probe.Failing(err)
	}
	return at.watches(s, config.running())
}

// Watches returns the release's probes, which run as the payload's user or in its container. It
// includes the health checks of an image or a compose file.
func (d *DirSlot) Watches() []Watch {
	p := d.payload()
	if p == nil {
		return d.dataWatches()
	}
	l, err := d.resolve(Payload{Slot: p.Slot})
	if err != nil {
		return probe.Failing(err)
	}
	all := d.payloadWatches(p, l, l.settings)
	if p.container != "" {
		// The engine may be slow to report an exit. The container must not count as healthy
		// meanwhile.
		return append(all, Watch{Name: "container", Prober: probe.Func(func(context.Context) error {
			if !p.Alive() {
				return ErrNotYet
			}
			return nil
		})})
	}
	return append(all, d.containers.ComposeWatches(p.Slot)...)
}

// payloadWatches returns the probes of s, with commands that run as p's user or in its container.
func (d *DirSlot) payloadWatches(p *process, l *launch, s manifest.Settings) []Watch {
	config := l.config
	if container.ComposeFile(l.dir) != "" { // its probes run on the host, and often call the engine
		config = config.ForHost()
	}
	all := ProbePlace{d.component, l.dir, d.cfg.Data, d.cfg.Cache, d.cfg.Launcher}.watches(s, config)
	if p.container != "" {
		return d.containers.Watches(p.Slot, p.container, all, func(p Prober) []string {
			check, _ := p.(ExecProbe)
			return check.Argv
		})
	}
	for i := range all {
		if check, is := all[i].Prober.(ExecProbe); is {
			check.Env = append(slices.Clone(check.Env), "STARLING_VERB=probe") // so that the process is not mistaken for a payload
			if cache := pythonCache(d.cfg.Cache).dir(p.Slot); cache != "" {
				check.Env = append(check.Env, "PYTHONPYCACHEPREFIX="+cache)
			}
			check.as = l.as
			all[i].Prober = check
		}
	}
	return all
}

// Watches returns the release's probes.
func (d *Unit) Watches() []Watch { return d.probePlace().releaseWatches(d.config) }

func (d *Unit) probePlace() ProbePlace {
	data, cache := d.Folders()
	return ProbePlace{d.component, filepath.Join(d.dir, linkCurrent), data, cache, d.cfg.Launcher}
}

// Watches returns the release's probes.
func (d *Data) Watches() []Watch { return d.probePlace().releaseWatches(d.config) }

func (d *Data) probePlace() ProbePlace {
	in := func(name string) string { return filepath.Join(d.dir, name) }
	return ProbePlace{d.component, in(linkCurrent), in("data"), in("cache"), d.cfg.Launcher}
}

// Watches returns the release's probes.
func (d *Script) Watches() []Watch { return d.probePlace().releaseWatches(d.config) }

func (d *Script) probePlace() ProbePlace {
	in := func(name string) string { return filepath.Join(d.cfg.Root, name) }
	return ProbePlace{d.cfg.Component, d.SlotDir(update.Slot(d.slot.Load())), in("data"), in("cache"), d.cfg.Launcher}
}
