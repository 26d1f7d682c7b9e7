package unit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
)

// A Supervisor maintains these files for systemd:
//
//	<unit>.d/50-starling.conf       loads the environment file and starts the marker target
//	starling-<unit>-allowed.target  the marker target: PartOf the unit, active until a stop request
//	starling-<component>.target     references both, so that systemd keeps them loaded
//
// The unit's own state does not show whether it exited or was stopped. A stopped program may exit
// with an error, a failing one may exit with 0, and a stop during the restart delay leaves no
// trace. A stop request always propagates to the marker target, even if the unit is not running. An
// exit does not.

// EnvironmentFile returns the path of the unit's environment file in a component's directory.
func EnvironmentFile(dir string) string { return filepath.Join(dir, "environment") }

// dropInFile is the name of the systemd drop-in that ties a unit to a component. It contains
// environmentLine, which loads the component's environment file.
const dropInFile = "50-starling.conf"

func environmentLine(dir string) string {
	return "EnvironmentFile=-" + strings.ReplaceAll(EnvironmentFile(dir), "%", "%%") + "\n"
}

// allowed returns the name of the marker target. This auxiliary systemd target stays active until a
// stop of the unit is requested. Its state therefore shows whether the unit was stopped manually or
// exited on its own.
func (u *Supervisor) allowed() string { return allowedOf(u.Name) }

func allowedOf(unit string) string {
	return "starling-" + strings.TrimSuffix(unitName(unit), ".service") + "-allowed.target"
}

// WriteFiles writes the drop-in and the targets, and loads them into systemd. The Debian package's
// postrm script recognizes these files by the words "# Kept by starlingd".
func (u *Supervisor) WriteFiles(ctx context.Context) error {
	target := "starling-" + u.Component + ".target"
	environment := environmentLine(u.Dir)
	if u.SpareDir != "" {
		environment += environmentLine(u.SpareDir)
	}
	files := [][2]string{
		{filepath.Join(unitName(u.Name)+".d", dropInFile),
			"# Kept by starlingd. Sets the program's environment and tracks manual stops.\n[Unit]\nWants=" + u.allowed() +
				"\n[Service]\n" + environment},
		{u.allowed(),
			"# Kept by starlingd.\n[Unit]\nDescription=Active unless " + u.Name + " was stopped manually\nPartOf=" + unitName(u.Name) + "\n"},
		{target,
			"# Kept by starlingd. Makes systemd retain the exit status of " + u.Name + ".\n[Unit]\nDescription=Retains the exit status of " + u.Name +
				"\nPropagatesReloadTo=" + unitName(u.Name) + "\nAfter=" + u.allowed() + "\nIgnoreOnIsolate=yes\n"},
	}
	if err := u.writeUnits(ctx, files); err != nil {
		return err
	}
	_, err := u.Systemctl(ctx, "start", target)
	return err
}

// writeUnits writes files to the first writable unit directory, and reloads systemd if they
// changed.
func (u *Supervisor) writeUnits(ctx context.Context, files [][2]string) error {
	var errs []error
	for _, dir := range u.UnitDirs {
		changed, err := writeAll(dir, files, 0o644)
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

// unitName returns the full name of a unit, such as "nav.service" for "nav".
func unitName(unit string) string {
	if filepath.Ext(unit) == "" {
		return unit + ".service"
	}
	return unit
}

// writeAll writes files below dir, and reports whether any file changed. Each element of files
// holds a file's name and its content.
func writeAll(dir string, files [][2]string, mode fs.FileMode) (changed bool, err error) {
	for _, f := range files {
		path := filepath.Join(dir, f[0])
		if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return changed, err
		}
		was, err := os.ReadFile(path)
		if err == nil && string(was) == f[1] {
			continue
		}
		if err := durable.WriteVital(path, []byte(f[1]), mode); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}

// Users may add, change or remove a component's unit in the configuration while the payload runs.
// The old and the new instance must never run at the same time.

// unitDirs lists the default directories for unit files. The second is for a read-only root file
// system.
var unitDirs = []string{"/etc/systemd/system", "/run/systemd/system"}

// CheckFormerUnits returns an error if another systemd unit has run this component before and is
// still active or enabled. The parameter own is the name of the component's current unit.
// CheckFormerUnits does not stop the other unit, because that unit belongs to the user.
func CheckFormerUnits(ctx context.Context, componentDir, own string) error {
	units := UnitsOf(componentDir)
	if name, err := os.ReadFile(filepath.Join(componentDir, directFile)); err == nil { // it outlasts "adopt --undo"
		units = append(units, unitName(string(name)))
	}
	for _, unit := range units {
		if unit != own {
			out, err := Systemctl(ctx, "show", "--property=Names,ActiveState,UnitFileState", unit)
			if err != nil {
				return outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
			}
			state := ParseState(string(out))
			if !slices.Contains(strings.Fields(state["Names"]), own) && (!state.down() || state["UnitFileState"] == "enabled") {
				return outcome.Refuse(unit+" runs this program: set \"unit\" in robot.yaml, or stop and disable it", outcome.ErrUnable, outcome.ErrLater)
			}
		}
	}
	return nil
}

// UnitsOf returns the units that a Supervisor has tied to a component's directory.
func UnitsOf(componentDir string) (units []string) {
	for _, dir := range unitDirs {
		files, _ := filepath.Glob(filepath.Join(dir, "*.d", dropInFile)) // the pattern is valid
		for _, file := range files {
			if text, err := os.ReadFile(file); err == nil && strings.Contains(string(text), environmentLine(componentDir)) {
				units = append(units, strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d"))
			}
		}
	}
	return units
}

// Files returns the files that a Supervisor maintains, relative to systemd's unit directory.
func Files(component, unit string) []string {
	dropIns := unitName(unit) + ".d"
	return []string{filepath.Join(dropIns, dropInFile), allowedOf(unit), "starling-" + component + ".target", filepath.Join(dropIns, limitsFile)}
}

// SystemdVersion is a systemd.VersionFunc that also works without root.
func (u *Supervisor) SystemdVersion(ctx context.Context) (int, error) {
	out, err := u.Systemctl(ctx, "show", "--property=Version")
	if err != nil {
		return 0, err
	}
	return systemd.ParseVersion(ParseState(string(out))["Version"])
}

// WriteEnvironment writes a result of systemd.Environment to the unit's environment file. Only systemd
// needs to read it. If the disk is full or read-only, it writes a second file to SpareDir, which
// overrides the first.
func (u *Supervisor) WriteEnvironment(environment string) error {
	files := [][2]string{{filepath.Base(EnvironmentFile(u.Dir)), environment}}
	_, err := writeAll(u.Dir, files, 0o600)
	switch {
	case u.SpareDir == "":
		return err
	case err == nil:
		return fsutil.Remove(EnvironmentFile(u.SpareDir))
	}
	u.Log.Warn("cannot write the unit's environment file; its new variables last only until a reboot", "err", err)
	_, err = writeAll(u.SpareDir, files, 0o600)
	return err
}
