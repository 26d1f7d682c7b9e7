package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/consensus/window"
)

// Tolerated returns the mistakes in the configuration that Load accepted for compatibility with
// earlier releases, but that Check rejects. It returns nil if there are none.
func (c *Config) Tolerated() error { return c.tolerated }

// Ambiguous describes the values in the file that earlier releases of Starling parsed differently,
// such as a number with a leading zero (0644), and those that people often misread.
func (c *Config) Ambiguous() []string { return c.ambiguous }

// FormerName returns the node's name as earlier releases of Starling parsed it from the file, if
// that differs from Name. For example, they read "name: 010" as the octal number 8. A member that
// joined under the former name keeps it.
func (c *Config) FormerName() string { return c.formerName }

// loadCompatibly is like load, but tries the strict, lenient and legacy parsing modes in turn, and
// uses the first that accepts the file. It records the mistakes that it tolerated; see
// Config.Tolerated.
func (s *source) loadCompatibly() (*Config, *yamlfile.Document, error) {
	c, doc, strictErr := s.load(yamlfile.Strict)
	legacy, legacyDoc, legacyErr := s.load(yamlfile.Legacy)
	if strictErr != nil {
		switch lenient, lenientDoc, err := s.load(yamlfile.Lenient); {
		case err == nil:
			c, doc = lenient, lenientDoc
		case legacyErr == nil:
			c, doc = legacy, legacyDoc
		default:
			return c, doc, strictErr
		}
	}
	all := slices.Concat(s.missingUnits(doc), unusedVariables(s.env), c.Log.faults(), c.countFaults())
	if legacyErr == nil {
		all = append(all, c.keepIdentity(legacy)...)
		all = append(all, c.keepAddresses(legacy)...)
		c.ambiguous = legacyDoc.Changed()
	}
	if w, err := window.Parse(c.Window, time.Now()); err == nil && w.Warning() != "" { // faults reports the error
		c.ambiguous = append(c.ambiguous, w.Warning())
	}
	c.tolerated = errors.Join(strictErr, s.explain(doc, all))
	return c, doc, nil
}

// keepIdentity preserves the names and paths that are already in use and that an earlier release of
// Starling parsed differently. The parameter legacy is the configuration as that release parsed it.
// For example, that release read "dir: 010" as the directory 8, and the node would lose its state
// if it now used the directory 010.
func (c *Config) keepIdentity(legacy *Config) (kept faults) {
	if legacy.Name != c.Name {
		c.formerName = legacy.Name
	}
	keep := func(key string, path *string, former string) {
		if *path != former && !exists(*path) && exists(former) {
			kept.bad(key, "an earlier version of Starling read this path as %q, which is still in use: change the value to that path", former)
			*path = former
		}
	}
	if keep("dir", &c.Dir, legacy.Dir); len(kept) > 0 {
		c.API = legacy.API
		for name, comp := range c.Components {
			if former, ok := legacy.Components[name]; ok {
				comp.Dir = former.Dir
				c.Components[name] = comp
			}
		}
	}
	keep("join", &c.Join, legacy.Join)
	for _, name := range slices.Sorted(maps.Keys(legacy.Components)) {
		if comp, ok := c.Components[name]; ok {
			former := legacy.Components[name]
			keep("components/"+name+"/dir", &comp.Dir, former.Dir)
			keep("components/"+name+"/script", &comp.Script, former.Script)
			keep("components/"+name+"/hooks", &comp.Hooks, former.Hooks)
			c.Components[name] = comp
		} else if exists(filepath.Join(c.Dir, "state", name)) {
			kept.bad("components", "an earlier version of Starling read a component name as %q, which is still in use: rename the component to that name", name)
			c.Components = legacy.Components
		}
	}
	return kept
}

// keepAddresses removes invisible characters from the addresses and names in c, because these
// characters would prevent the node from starting. Earlier releases of Starling removed such
// characters even from quoted text, so existing files may contain them. The parameter legacy is the
// configuration as those releases parsed it.
func (c *Config) keepAddresses(legacy *Config) (kept faults) {
	keep := func(key string, value *string, former string) {
		if *value != former && string(human.Text([]byte(*value))) == former {
			kept.bad(key, "%q contains an invisible character: use %q", *value, former)
			*value = former
		}
	}
	keep("swarm", &c.Swarm, legacy.Swarm)
	keep("advertise", &c.Advertise, legacy.Advertise)
	keep("api_group", &c.APIGroup, legacy.APIGroup)
	keep("listen/gossip", &c.Listen.Gossip, legacy.Listen.Gossip)
	keep("listen/bulk", &c.Listen.Bulk, legacy.Listen.Bulk)
	keep("listen/control", &c.Listen.Control, legacy.Listen.Control)
	return kept
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
