package config

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

// A fault is an invalid setting.
type fault struct {
	at   string // path of the key, such as components/app/grace; may be empty
	text string
}

type faults []fault

func (f *faults) bad(at, format string, args ...any) {
	*f = append(*f, fault{at, fmt.Sprintf(format, args...)})
}

// Validate reports all faults together, each wrapping ErrConfig.
func (c *Config) Validate() error {
	errs := lists.Map(c.faults(), func(f fault) error { return fmt.Errorf("%w: %s", ErrConfig, f.text) })
	return errors.Join(errs...)
}

func (c *Config) faults() (all faults) {
	if c.Dir == "" {
		all.bad("", "the key \"dir\" is missing: set the node's state directory, such as dir: /var/lib/starling")
	}
	if c.Name != "" && !manifest.ValidName(c.Name) {
		all.bad("name", "name %q: expected 1 to 32 characters from a-z 0-9 . - _%s", c.Name, lowerCaseHint(c.Name))
	}
	for key, addr := range map[string]string{"gossip": c.Listen.Gossip, "bulk": c.Listen.Bulk, "control": c.Listen.Control} {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			hint := ""
			if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
				hint = "; use \":" + addr + "\""
			}
			all.bad("listen/"+key, "listen.%s %q: expected HOST:PORT or :PORT%s", key, addr, hint)
		}
	}
	if !slices.Contains([]string{"lan", "mesh", "narrow", "local"}, c.Profile) {
		all.bad("profile", "profile %q: expected lan, mesh, narrow or local", c.Profile)
	}
	if c.Window != "" {
		if _, err := window.Parse(c.Window, time.Now()); err != nil {
			all.bad("window", "window %v", err)
		}
	}
	all = append(append(all, c.Measure.faults()...), c.Network.Metered.faults()...)
	all = append(all, c.Network.addressFaults()...)
	if err := c.Store.check(); err != nil {
		all.bad("store", "store: %v", err)
	}
	all = append(all, c.Audit.faults()...)
	all = append(append(all, c.Alerts.faults()...), c.Scraped.faults()...)
	all = append(all, c.transferFaults()...)
	if err := checkCongestionControl(c.Transfer.CongestionControl); err != nil {
		all.bad("transfer/congestion_control", "transfer.congestion_control %v", err)
	}
	all = append(all, c.sharedFaults()...)
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		if !manifest.ValidName(name) {
			all.bad("components/"+name, "component %q: expected 1 to 32 characters from a-z 0-9 . - _%s", name, lowerCaseHint(name))
		}
		comp := c.Components[name]
		for _, f := range comp.faults() {
			all.bad("components/"+name+"/"+f.at, "components.%s: %s", name, f.text)
		}
	}
	return all
}

// faults returns the invalid settings in l. These checks are separate from Config.faults, because a
// program that embeds a node may use its own logger and ignore these settings.
func (l Log) faults() (all faults) {
	if new(slog.Level).UnmarshalText([]byte(l.Level)) != nil {
		all.bad("log/level", "log.level %q: expected debug, info, warn or error", l.Level)
	}
	if l.Format != "text" && l.Format != "json" {
		all.bad("log/format", "log.format %q: expected text or json", l.Format)
	}
	return all
}

// lowerCaseHint suggests the lower-case form of name, if that is valid.
func lowerCaseHint(name string) string {
	if small := strings.ToLower(name); manifest.ValidName(small) {
		return "; use " + small
	}
	return ""
}

func (c *Component) faults() (all faults) {
	switch c.Driver {
	case "dirslot":
	case "data":
		if len(c.Run) > 0 || c.Unit != "" {
			all.bad("driver", "driver \"data\" runs no program: remove the keys \"run\" and \"unit\", or choose another driver")
		}
	case "exec":
		if c.Script == "" {
			all.bad("driver", "driver \"exec\" requires the key \"script\"")
		}
	default:
		all.bad("driver", "driver %q: expected dirslot, data or exec", c.Driver)
	}
	if len(c.Service) > 0 && (c.Driver != "dirslot" || c.Unit != "") {
		all.bad("service", "\"service\" requires driver \"dirslot\" without \"unit\"; to set the properties of your own unit, use systemctl edit")
	}
	if len(c.Reload) > 0 && c.Driver != "data" {
		all.bad("reload", "\"reload\" requires driver \"data\"; the other drivers restart the program instead")
	}
	if c.RestoreData && (c.Driver != "dirslot" || c.Unit != "") {
		all.bad("restore_data", "restore_data requires driver \"dirslot\" without \"unit\"")
	}
	if c.Gate.Mode != "" && c.Gate.Mode != "permit" && c.Gate.Mode != "hold" && c.Gate.Mode != manifest.NoLock {
		all.bad("gate/mode", "gate.mode %q: expected permit, hold or none", c.Gate.Mode)
	}
	for _, err := range []error{c.checkTrial(), c.checkRun()} {
		if err != nil {
			all.bad("", "%v", err)
		}
	}
	return append(all, c.programFaults()...)
}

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
		{"audit.size", 1 << 20, ""},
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
