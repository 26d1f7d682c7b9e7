package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

// Check loads and validates a configuration file for "starlingd --check". It does everything that
// CheckRunnable does. It also rejects the mistakes that Load tolerates, and settings that cannot
// work on this machine, such as an unknown user.
func Check(path string, env []string) (c *Config, notes []string, err error) {
	return check(path, env, true)
}

// CheckRunnable is like Load, but also rejects probes that can never succeed on this machine,
// because they would cause every release to be rolled back. The returned notes are warnings. The
// daemon runs CheckRunnable when it updates itself, so CheckRunnable must accept every file that
// earlier releases of Starling accepted.
func CheckRunnable(path string, env []string) (c *Config, notes []string, err error) {
	return check(path, env, false)
}

func check(path string, env []string, strict bool) (c *Config, notes []string, err error) {
	src, err := open(path, env)
	if err != nil {
		return nil, nil, err
	}
	c, doc, err := src.loadCompatibly()
	if c == nil {
		return nil, nil, err
	}
	var all faults
	if strict {
		all, notes = c.checkMachine()
		err = errors.Join(c.tolerated, err)
	}
	names := slices.Sorted(maps.Keys(c.Components))
	if c.Base { // a base runs no program
		names = nil
	}
	for _, name := range names {
		comp := c.Components[name]
		for i := range comp.Probes {
			p := &comp.Probes[i]
			at := fmt.Sprintf("components/%s/probes/%d/", name, i)
			key, never, yet := p.diagnose(&comp)
			if never != "" {
				all.bad(at+key, "components.%s: probe %q can never succeed, so every release would be rolled back: %s", name, p.Name, never)
			}
			if yet != "" {
				notes = append(notes, fmt.Sprintf("warning: components.%s: probe %q: %s", name, p.Name, yet))
			}
		}
		if l := launchers.Find(comp.Run, nil); l.Name != "" && len(comp.Probes) == 0 {
			notes = append(notes, fmt.Sprintf("warning: components.%s: %s keeps running when one of its child processes crashes: add a probe, unless every release defines its own", name, l.Name))
		}
	}
	for _, text := range c.ambiguous {
		notes = append(notes, "warning: "+text)
	}
	return c, notes, errors.Join(err, src.explain(doc, all))
}

// missingUnits reports sizes and rates whose unit was probably forgotten: plain numbers that are
// too small to be meant as bytes.
func (s *source) missingUnits(doc *yamlfile.Document) (all faults) {
	for _, size := range []struct {
		path  string
		least int64
		hint  string
	}{
		{"reserve", 64 << 10, ""},
		{"store.high", 1 << 20, shareHint},
		{"store.low", 1 << 20, shareHint},
		{"transfer.max_rate.up", 1000, ""},
		{"transfer.max_rate.down", 1000, ""},
		{"transfer.max_rate.peer", 1000, ""},
		{"transfer.max_rate.control", 100, ""},
	} {
		text, overridden := variables(s.env)[variableOf(size.path)]
		if !overridden {
			text = doc.Text(size.path)
		}
		if err := human.MissingUnit(text, size.least); err != nil {
			all.bad(strings.ReplaceAll(size.path, ".", "/"), "%s: %v%s", size.path, err, size.hint)
		}
	}
	return all
}

const shareHint = "; for a percentage of the disk, add a percent sign, as in 85%"
