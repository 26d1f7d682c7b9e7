package config

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const defaultGrace = 10 * time.Second

// resolve resolves relative paths against base, the file's directory, and fills in the defaults.
func (c *Config) resolve(base string) {
	abs := func(p *string) {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(base, *p)
		}
	}
	for _, p := range []*string{&c.Dir, &c.Join, &c.API} {
		abs(p)
	}
	for _, p := range []*string{&c.Profile, &c.Log.Level, &c.Log.Format, &c.Transfer.CongestionControl} {
		*p = human.Word(*p)
	}
	for i, w := range c.Transfer.OnlyWhen {
		c.Transfer.OnlyWhen[i] = human.Word(w)
	}
	c.Alerts.resolve(base)
	c.Measure.resolve(base)
	c.Dir = StateDir(c.Dir)
	if c.Components == nil {
		c.Components = map[string]Component{manifest.DefaultComponent: {}}
	}
	for name, comp := range c.Components {
		for _, p := range []*string{&comp.Dir, &comp.Script, &comp.Hooks} {
			abs(p)
		}
		comp.Driver, comp.Gate.Mode = human.Word(comp.Driver), human.Word(comp.Gate.Mode)
		if comp.Driver == "" || comp.Driver == "container" || comp.Driver == "compose" || comp.Driver == "unit" && comp.Unit != "" { // the release selects among these
			comp.Driver = "dirslot"
		}
		comp.defaultGrace, comp.Grace = comp.Grace == 0, cmp.Or(comp.Grace, defaultGrace)
		if comp.Dir == "" {
			comp.Dir = filepath.Join(c.Dir, "slots", name)
		}
		for i := range comp.Probes {
			comp.Probes[i].fill()
		}
		c.Components[name] = comp
	}
	c.fill()
}

// StateDir returns the directory that holds the robot's state, which is normally dir. If the
// subdirectory dir/node has a swarm membership file and dir has none, StateDir returns dir/node.
// That is the case after "starling join --dir".
func StateDir(dir string) string {
	joined := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "membership"))
		_, copied := os.Stat(filepath.Join(dir, "membership.copy")) // in case the disk has lost the original
		return err == nil || copied == nil
	}
	if below := filepath.Join(dir, "node"); dir != "" && !joined(dir) && joined(below) {
		return below
	}
	return dir
}

func (c *Config) fill() {
	def := func(p *string, v string) { *p = cmp.Or(*p, v) }
	def(&c.Listen.Gossip, ":7946")
	def(&c.Listen.Bulk, ":7947")
	def(&c.Listen.Control, ":7948")
	def(&c.Profile, "lan")
	def(&c.API, filepath.Join(c.Dir, "api.sock"))
	def(&c.Log.Level, "info")
	def(&c.Log.Format, "text")
	c.Reserve = cmp.Or(c.Reserve, 64<<20)
	c.Store.fill()
}

func (p *Probe) fill() {
	p.Every = cmp.Or(p.Every, 2*time.Second)
	p.Timeout = cmp.Or(p.Timeout, 5*time.Second)
	p.FailAfter = cmp.Or(p.FailAfter, 3)
}
