package install

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/update"
)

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
		return nil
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
	all := ProbePlace{d.component, l.dir, d.cfg.Data, d.cfg.Cache, d.cfg.Launcher}.watches(s, l.config)
	if p.container != "" {
		return d.containers.Watches(p.Slot, p.container, all)
	}
	for i := range all {
		if check, is := all[i].Prober.(ExecProbe); is {
			check.Env = append(slices.Clone(check.Env), "STARLING_VERB=probe") // so that the process is not mistaken for a payload
			if cache := d.pythonCache(p.Slot); cache != "" {
				check.Env = append(check.Env, "PYTHONPYCACHEPREFIX="+cache)
			}
			all[i].Prober = probe.WithAccount(check, l.as)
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
