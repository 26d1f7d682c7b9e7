package install

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// People add, change and remove a component's unit in the configuration while its payload runs. Whatever
// ran it before must not run beside what runs it now.

// unitDirs are where files for systemd are kept, the second for a root that is read-only.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system"}

// formerUnit refuses while another unit than own, which has run this component, runs or would at a boot. It is
// a person's, and is not stopped.
func (s *slots) formerUnit(ctx context.Context, own string) error {
	for _, dir := range unitDirs {
		files, _ := filepath.Glob(filepath.Join(dir, "*.d", dropInFile)) // the pattern is one
		for _, file := range files {
			unit := strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d")
			if text, err := os.ReadFile(file); err != nil || unit == own || !strings.Contains(string(text), s.environmentLine()) {
				continue
			}
			out, err := systemctl(ctx, "show", "--property=Names,ActiveState,UnitFileState", unit)
			if err != nil {
				return refuse(err.Error(), ErrUnable, ErrLater)
			}
			state := properties(string(out))
			if !slices.Contains(strings.Fields(state["Names"]), own) && (!state.down() || state["UnitFileState"] == "enabled") {
				return refuse(unit+" runs it: name it in robot.yaml, or stop and disable it", ErrUnable, ErrLater)
			}
		}
	}
	return nil
}

// endFormerPayload ends what a DirSlot has left running in the unit's folder.
func (d *Unit) endFormerPayload(ctx context.Context) error {
	if missing(d.pidPath()) {
		return nil
	}
	former, err := NewDirSlot(DirSlotConfig{Root: d.cfg.Root, Component: d.component, Launcher: d.cfg.Launcher, Logger: d.cfg.Logger})
	if err != nil {
		return err
	}
	if p, err := former.readPid(); err != nil || p == nil || !p.alive() { // a file that names nobody
		return nil
	}
	d.log.Info("the payload that ran without the unit is ended")
	return former.Stop(ctx)
}
