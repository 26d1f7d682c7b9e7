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

	"github.com/starling-swarm/starling/artifacts/manifest"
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
	var errs []error
	for _, f := range c.faults() {
		errs = append(errs, fmt.Errorf("%w: %s", ErrConfig, f.text))
	}
	return errors.Join(errs...)
}

func (c *Config) faults() (all faults) {
	if c.Dir == "" {
		all.bad("", "dir is missing: say where the node keeps its state, such as dir: /var/lib/starling")
	}
	if c.Name != "" && !manifest.ValidName(c.Name) {
		all.bad("name", "name %q: want 1 to 32 of a-z 0-9 . - _%s", c.Name, lowerCaseHint(c.Name))
	}
	for key, addr := range map[string]string{"gossip": c.Listen.Gossip, "bulk": c.Listen.Bulk, "control": c.Listen.Control} {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			hint := ""
			if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
				hint = ": write \":" + addr + "\""
			}
			all.bad("listen/"+key, "listen.%s %q: want host:port or :port%s", key, addr, hint)
		}
	}
	if !slices.Contains([]string{"lan", "mesh", "narrow", "local"}, c.Profile) {
		all.bad("profile", "profile %q: want lan, mesh, narrow or local", c.Profile)
	}
	all = append(all, c.Measure.faults()...)
	if err := c.Store.check(); err != nil {
		all.bad("store", "store: %v", err)
	}
	all = append(append(all, c.Alerts.faults()...), c.Scraped.faults()...)
	for _, err := range c.checkTransfer() {
		all.bad("transfer", "transfer: %v", err)
	}
	if err := checkCongestionControl(c.Transfer.CongestionControl); err != nil {
		all.bad("transfer/congestion_control", "transfer.congestion_control %v", err)
	}
	for _, err := range c.checkShared() {
		all.bad("components", "components: %v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		if !manifest.ValidName(name) {
			all.bad("components/"+name, "component %q: want 1 to 32 of a-z 0-9 . - _%s", name, lowerCaseHint(name))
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
		all.bad("log/level", "log.level %q: want debug, info, warn or error", l.Level)
	}
	if l.Format != "text" && l.Format != "json" {
		all.bad("log/format", "log.format %q: want text or json", l.Format)
	}
	return all
}

// lowerCaseHint suggests the lower-case form of name, if that is valid.
func lowerCaseHint(name string) string {
	if small := strings.ToLower(name); manifest.ValidName(small) {
		return ": write " + small
	}
	return ""
}

func (c *Component) faults() (all faults) {
	switch c.Driver {
	case "dirslot":
	case "data":
		if len(c.Run) > 0 || c.Unit != "" {
			all.bad("driver", "driver data runs nothing: leave out run and unit, or the driver")
		}
	case "exec":
		if c.Script == "" {
			all.bad("driver", "driver exec needs script")
		}
	default:
		all.bad("driver", "driver %q: want dirslot, data or exec", c.Driver)
	}
	if len(c.Service) > 0 && (c.Driver != "dirslot" || c.Unit != "") {
		all.bad("service", "service is for a program that the node itself runs: a unit has properties of its own (systemctl edit)")
	}
	if len(c.Reload) > 0 && c.Driver != "data" {
		all.bad("reload", "reload is for driver data: other programs are started anew")
	}
	if c.RestoreData && (c.Driver != "dirslot" || c.Unit != "") {
		all.bad("restore_data", "restore_data is for a program that the node itself runs: nobody else has $STARLING_DATA")
	}
	if c.Gate.Mode != "" && c.Gate.Mode != "permit" && c.Gate.Mode != "hold" {
		all.bad("gate/mode", "gate.mode %q: want permit or hold", c.Gate.Mode)
	}
	for _, err := range []error{c.checkTrial(), c.checkRun()} {
		if err != nil {
			all.bad("", "%v", err)
		}
	}
	return append(all, c.programFaults()...)
}
