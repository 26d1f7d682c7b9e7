package install

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/systemd"
)

// What the driver keeps for systemd:
//
//	<unit>.d/50-starling.conf       has the unit read the file environment beside the slots, and start the next
//	starling-<unit>-allowed.target  is part of the unit: it runs until somebody asks the unit to stop
//	starling-<component>.target     refers to both, and runs: systemd forgets what nobody refers to
//
// The unit itself does not tell whether it has ended or was stopped: a program that is told
// to end may do so with an error, one that fails may end well, and of a stop that comes
// while it waits for its next start it says nothing. A request to stop it reaches what is
// part of it in any case, also when nothing runs; its own end does not.

// furnish makes the files and folders that the unit's payload relies on. What cannot be
// made is said, and no reason not to run: most payloads do without. p is what is about to
// run; nil leaves that as it was.
func (d *Unit) furnish(ctx context.Context, p *Payload) {
	if err := errors.Join(d.environment(ctx, p), d.tellSystemd(ctx)); err != nil {
		d.log.Warn("the unit lacks what it should know; add to it: EnvironmentFile=-"+d.environmentPath(), "err", err)
	}
}

// Folders are $STARLING_DATA and $STARLING_CACHE.
func (d *Unit) Folders() (data, cache string) {
	return filepath.Join(d.dir, "data"), filepath.Join(d.dir, "cache")
}

func (s *slots) environmentPath() string { return filepath.Join(s.dir, "environment") }

// dropInFile holds environmentLine, which ties a unit to a component.
const dropInFile = "50-starling.conf"

func (s *slots) environmentLine() string {
	return "EnvironmentFile=-" + strings.ReplaceAll(s.environmentPath(), "%", "%%") + "\n"
}

// environment makes the folders, and writes down what a payload knows when we run it
// ourselves, and its limits.
func (d *Unit) environment(ctx context.Context, p *Payload) error {
	data, cache := d.Folders()
	for _, dir := range []string{data, cache} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if p == nil {
		return nil
	}
	s, unread := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env}) // a probe fails then
	env := variables(s, []string{
		"STARLING_SLOT=" + d.SlotDir(p.Slot), "STARLING_DATA=" + data, "STARLING_CACHE=" + cache,
		"STARLING_COMPONENT=" + d.component, "STARLING_VERSION=" + p.Release.Version,
	})
	_, err := writeAll(d.dir, [][2]string{{filepath.Base(d.environmentPath()), systemd.Environment(env)}})
	return errors.Join(unread, err, d.limit(ctx, s.Limits))
}

// lend gives folders to the user that a service runs as, unless they belong to somebody already.
func lend(name string, folders ...string) error {
	if name == "" || name == "root" || os.Getuid() != 0 {
		return nil
	}
	a, err := accountOf(manifest.Settings{User: name})
	if err != nil {
		return err
	}
	for _, dir := range folders {
		st, err := os.Stat(dir)
		if err != nil {
			return err
		}
		if sys, ok := st.Sys().(*syscall.Stat_t); !ok || sys.Uid != 0 {
			continue
		}
		if err := os.Chown(dir, int(a.uid), int(a.gid)); err != nil {
			return err
		}
	}
	return nil
}

// allowed is the target that runs as long as nobody has asked the unit to stop.
func (d *Unit) allowed() string { return allowedOf(d.cfg.Unit) }

func allowedOf(unit string) string {
	return "starling-" + strings.TrimSuffix(unitName(unit), ".service") + "-allowed.target"
}

// tellSystemd writes the files above where it can, and has systemd read them.
func (d *Unit) tellSystemd(ctx context.Context) error {
	target := "starling-" + d.component + ".target"
	files := [][2]string{
		{filepath.Join(unitName(d.cfg.Unit)+".d", dropInFile),
			"# Kept by starlingd: where this program's data are, and whether somebody has stopped it.\n[Unit]\nWants=" + d.allowed() +
				"\n[Service]\n" + d.environmentLine()},
		{d.allowed(),
			"# Kept by starlingd.\n[Unit]\nDescription=Nobody has stopped " + d.cfg.Unit + "\nPartOf=" + unitName(d.cfg.Unit) + "\n"},
		{target,
			"# Kept by starlingd: lets systemd remember how " + d.cfg.Unit + " ended.\n[Unit]\nDescription=Memory of " + d.cfg.Unit +
				"\nPropagatesReloadTo=" + unitName(d.cfg.Unit) + "\nAfter=" + d.allowed() + "\nIgnoreOnIsolate=yes\n"},
	}
	if err := d.writeUnits(ctx, files); err != nil {
		return err
	}
	_, err := d.cfg.Systemctl(ctx, "start", target)
	return err
}

// writeUnits writes files into the first folder of systemd's that takes them, and has it read them.
func (d *Unit) writeUnits(ctx context.Context, files [][2]string) error {
	var errs []error
	for _, dir := range d.cfg.UnitDirs {
		changed, err := writeAll(dir, files)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if changed {
			_, err = d.cfg.Systemctl(ctx, "daemon-reload")
		}
		return err
	}
	return errors.Join(errs...)
}

// unitName is the whole name of a unit: systemctl takes "nav" for "nav.service".
func unitName(unit string) string {
	if filepath.Ext(unit) == "" {
		return unit + ".service"
	}
	return unit
}

// writeAll writes files below dir, by name and content, and reports whether any was not so
// before.
func writeAll(dir string, files [][2]string) (changed bool, err error) {
	for _, f := range files {
		path := filepath.Join(dir, f[0])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return changed, err
		}
		was, err := os.ReadFile(path)
		if err == nil && string(was) == f[1] {
			continue
		}
		if err := durable.WriteFile(path, []byte(f[1]), 0o644); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}
