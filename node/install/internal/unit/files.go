package unit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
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

// EnvironmentFile returns the path of the unit's environment file in a component's directory.
func EnvironmentFile(dir string) string { return filepath.Join(dir, "environment") }

// dropInFile holds environmentLine, which ties a unit to a component.
const dropInFile = "50-starling.conf"

func environmentLine(dir string) string {
	return "EnvironmentFile=-" + strings.ReplaceAll(EnvironmentFile(dir), "%", "%%") + "\n"
}

// allowed is the target that runs as long as nobody has asked the unit to stop.
func (u *Supervisor) allowed() string { return allowedOf(u.Name) }

func allowedOf(unit string) string {
	return "starling-" + strings.TrimSuffix(unitName(unit), ".service") + "-allowed.target"
}

// tellSystemd writes the files above where it can, and has systemd read them.
func (u *Supervisor) WriteFiles(ctx context.Context) error {
	target := "starling-" + u.Component + ".target"
	files := [][2]string{
		{filepath.Join(unitName(u.Name)+".d", dropInFile),
			"# Kept by starlingd: where this program's data are, and whether somebody has stopped it.\n[Unit]\nWants=" + u.allowed() +
				"\n[Service]\n" + environmentLine(u.Dir)},
		{u.allowed(),
			"# Kept by starlingd.\n[Unit]\nDescription=Nobody has stopped " + u.Name + "\nPartOf=" + unitName(u.Name) + "\n"},
		{target,
			"# Kept by starlingd: lets systemd remember how " + u.Name + " ended.\n[Unit]\nDescription=Memory of " + u.Name +
				"\nPropagatesReloadTo=" + unitName(u.Name) + "\nAfter=" + u.allowed() + "\nIgnoreOnIsolate=yes\n"},
	}
	if err := u.writeUnits(ctx, files); err != nil {
		return err
	}
	_, err := u.Systemctl(ctx, "start", target)
	return err
}

// writeUnits writes files into the first folder of systemd's that takes them, and has it read them.
func (u *Supervisor) writeUnits(ctx context.Context, files [][2]string) error {
	var errs []error
	for _, dir := range u.UnitDirs {
		changed, err := writeAll(dir, files)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if changed {
			_, err = u.Systemctl(ctx, "daemon-reload")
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

// People add, change and remove a component's unit in the configuration while its payload runs. Whatever
// ran it before must not run beside what runs it now.

// unitDirs are where files for systemd are kept, the second for a root that is read-only.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system"}

// formerUnit refuses while another unit than own, which has run this component, runs or would at a boot. It is
// a person's, and is not stopped.
func CheckFormerUnits(ctx context.Context, componentDir, own string) error {
	for _, dir := range unitDirs {
		files, _ := filepath.Glob(filepath.Join(dir, "*.d", dropInFile)) // the pattern is one
		for _, file := range files {
			unit := strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d")
			if text, err := os.ReadFile(file); err != nil || unit == own || !strings.Contains(string(text), environmentLine(componentDir)) {
				continue
			}
			out, err := Systemctl(ctx, "show", "--property=Names,ActiveState,UnitFileState", unit)
			if err != nil {
				return outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
			}
			state := ParseState(string(out))
			if !slices.Contains(strings.Fields(state["Names"]), own) && (!state.down() || state["UnitFileState"] == "enabled") {
				return outcome.Refuse(unit+" runs it: name it in robot.yaml, or stop and disable it", outcome.ErrUnable, outcome.ErrLater)
			}
		}
	}
	return nil
}

// Files returns the files that a Supervisor maintains, relative to systemd's unit directory.
func Files(component, unit string) []string {
	dropIns := unitName(unit) + ".d"
	return []string{filepath.Join(dropIns, dropInFile), allowedOf(unit), "starling-" + component + ".target", filepath.Join(dropIns, limitsFile)}
}

// WriteEnvironment writes the unit's environment file.
func (u *Supervisor) WriteEnvironment(env []string) error {
	_, err := writeAll(u.Dir, [][2]string{{filepath.Base(EnvironmentFile(u.Dir)), systemd.Environment(env)}})
	return err
}
