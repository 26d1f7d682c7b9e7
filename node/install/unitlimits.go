package install

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// limitsFile is the drop-in with the limits of the release. It comes after override.conf, which systemctl edit
// writes.
const limitsFile = "zz-starling-limits.conf"

// limit gives the unit, which does not run, those limits of a release that are lower than its own. To learn its
// own, those of the release before are taken away first.
func (d *Unit) limit(ctx context.Context, want manifest.Limits) error {
	name := filepath.Join(unitName(d.cfg.Unit)+".d", limitsFile)
	for _, dir := range d.cfg.UnitDirs {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err != nil {
			continue
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		if _, err := d.cfg.Systemctl(ctx, "daemon-reload"); err != nil {
			return err
		}
	}
	if len(limitProperties(want)) == 0 {
		return nil
	}
	out, err := d.cfg.Systemctl(ctx, "show", "--property=MemoryMax,CPUQuotaPerSecUSec,TasksMax", d.cfg.Unit)
	if err != nil {
		return err
	}
	s := properties(string(out))
	own := manifest.Limits{MemoryBytes: s.number("MemoryMax"), Tasks: s.number("TasksMax")}
	if quota, err := time.ParseDuration(strings.ReplaceAll(s["CPUQuotaPerSecUSec"], " ", "")); err == nil { // else "infinity"
		own.CPUPercent = int64(100 * quota / time.Second)
	}
	text := "# Kept by starlingd: the limits of the release, or the unit's where those are lower.\n[Service]\n" + strings.Join(limitProperties(want.Narrow(own)), "\n") + "\n"
	if command := noSwapCommand(want.Narrow(own), memoryCgroupV1); command != "" {
		text += "ExecStartPre=-+" + command + "\n"
	}
	return d.writeUnits(ctx, [][2]string{{name, text}})
}
