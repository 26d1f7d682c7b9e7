package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	robot "github.com/starling-swarm/starling/node/update"
)

// Adopt puts an existing systemd unit under the node's control, so that the unit runs a component's
// program. It returns the component's name.
//
// After a power loss at any step, exactly one program runs on the next boot. During the change, the
// configuration suspends installs, so the node runs no program. Meanwhile systemd starts the unit's
// original program, either directly or through the "current" symlink. Only the last write gives the
// node control of the unit.
func (m Machine) Adopt(ctx context.Context, unit, component string) (string, error) {
	file := m.Path(ConfigFile)
	cfg, err := config.Load(file, os.Environ())
	if err != nil {
		return "", err
	}
	if component, err = componentFor(cfg, unit, component); err != nil {
		return "", err
	}
	if cfg.Components[component].Unit == unit && !cfg.Base {
		return component, nil // an earlier adoption completed
	}
	if err := validateWithUnit(*cfg, component, unit); err != nil {
		return "", problem.New(api.Refused, "remove that setting from "+file+", then run the command again", "cannot adopt %s: %v", unit, err)
	}
	if err := m.removeUnitFiles(ctx, dropInOf(unit)); err != nil { // left by an interrupted attempt
		return "", err
	}
	p, err := m.Adoptable(ctx, unit)
	if err != nil {
		return "", err
	}
	if err := p.checkVisible(cmp.Or(cfg.Components[component].Dir, filepath.Join(cfg.Dir, "slots", component))); err != nil {
		return "", err
	}
	return component, m.WithNodeStopped(ctx, func() error {
		if err := errors.Join(suspendInstalls(file), stopOwnProcess(ctx, cfg, component)); err != nil {
			return err
		}
		if err := m.replaceProgram(ctx, cfg, p, component); err != nil {
			return err
		}
		return resumeInstalls(file, component, unit)
	})
}

// validateWithUnit returns an error if assigning the systemd unit to the component would make the
// configuration invalid.
func validateWithUnit(cfg config.Config, component, unit string) error {
	c, there := cfg.Components[component]
	if !there {
		return nil
	}
	c.Unit = unit
	cfg.Components = map[string]config.Component{component: c}
	return cfg.Validate()
}

// Unadopt undoes Adopt, and returns the component's name. The node installs nothing afterwards.
func (m Machine) Unadopt(ctx context.Context, unit string) (string, error) {
	file := m.Path(ConfigFile)
	cfg, err := config.Load(file, os.Environ())
	if err != nil {
		return "", err
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Components)) {
		if cfg.Components[name].Unit != unit {
			continue
		}
		return name, m.WithNodeStopped(ctx, func() error {
			if err := errors.Join(suspendInstalls(file), m.removeUnitFiles(ctx, append(install.UnitFiles(name, unit), dropInOf(unit))...)); err != nil {
				return err
			}
			if _, err := m.Systemctl(ctx, "restart", unit); err != nil {
				return err
			}
			record := recordfile.New(filepath.Join(cfg.Dir, "state", name, "record"), name)
			if err := record.Save(robot.NewRecord(name)); err != nil { // otherwise the node might start the recorded program itself
				return err
			}
			return SetConfigKey(file, `""`, "components", name, "unit")
		})
	}
	return "", problem.New(api.Refused, "starling adopt "+human.ShellQuote(unit), "%s is not adopted", unit)
}

// removeUnitFiles removes files from systemd's unit directory, and reloads systemd if any existed.
func (m Machine) removeUnitFiles(ctx context.Context, files ...string) error {
	found := false
	for _, f := range files {
		path := filepath.Join(m.Path(unitDir), f)
		if safefile.Missing(path) {
			continue
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		if dir := filepath.Dir(path); dir != m.Path(unitDir) {
			_ = os.Remove(dir) // fails if the directory holds other files
		}
		found = true
	}
	if !found {
		return nil
	}
	_, err := m.Systemctl(ctx, "daemon-reload")
	return err
}

// componentFor returns the component whose releases will replace the unit's program.
func componentFor(cfg *config.Config, unit, component string) (string, error) {
	if component == "" {
		component = manifest.DefaultComponent
		if _, ok := cfg.Components[component]; !ok && len(cfg.Components) == 1 {
			component = slices.Sorted(maps.Keys(cfg.Components))[0]
		}
	}
	if !manifest.ValidName(component) {
		return "", problem.Usage(fmt.Sprintf("invalid --component %q: expected 1 to 32 characters (a-z 0-9 . - _)", component))
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Components)) {
		if cfg.Components[name].Unit == unit && name != component {
			return "", problem.New(api.Refused, "starling status", "%s is already adopted for component %s", unit, name)
		}
	}
	switch comp := cfg.Components[component]; {
	case comp.Unit != "" && comp.Unit != unit:
		return "", problem.New(api.Refused, "choose another component with --component NAME", "component %s already runs in %s", component, comp.Unit)
	case comp.Driver == "exec":
		return "", problem.New(api.Refused, "choose another component with --component NAME", "component %s is installed by a custom script (driver: exec)", component)
	}
	return component, nil
}

// WithNodeStopped stops the node and calls f. If the node was running before, it is then started
// again.
func (m Machine) WithNodeStopped(ctx context.Context, f func() error) error {
	p, err := m.Properties(ctx, NodeUnit, "ActiveState")
	if err != nil {
		return err
	}
	if s := p["ActiveState"]; s == "inactive" || s == "failed" {
		return f()
	}
	if _, err := m.Systemctl(ctx, "stop", NodeUnit); err != nil {
		return err
	}
	err = f()
	_, again := m.Systemctl(context.WithoutCancel(ctx), "start", NodeUnit)
	return errors.Join(err, again)
}

// stopOwnProcess stops the component's program if the node runs it directly, without a unit.
func stopOwnProcess(ctx context.Context, cfg *config.Config, component string) error {
	own := *cfg
	own.Base = false
	n, err := daemon.Config(&own, nil)
	if err != nil {
		return err
	}
	for _, comp := range n.Components {
		if d, ok := comp.Installer.(*install.DirSlot); ok && comp.Name == component {
			if _, err := d.Find(ctx); err != nil {
				return err
			}
			return d.Stop(ctx)
		}
	}
	return nil
}

// replaceProgram records the unit's program as the component's committed release, and makes the
// unit start that program from the release's slot.
func (m Machine) replaceProgram(ctx context.Context, cfg *config.Config, p *adoptedUnit, component string) error {
	own := *cfg
	comp := cfg.Components[component]
	comp.Unit, comp.Driver, comp.Dir = p.unit, "dirslot", cmp.Or(comp.Dir, filepath.Join(cfg.Dir, "slots", component))
	own.Base, own.Components = false, map[string]config.Component{component: comp}
	n, err := daemon.Config(&own, nil)
	if err != nil {
		return err
	}
	unit, ok := n.Components[0].Installer.(*install.Unit)
	if !ok {
		return fmt.Errorf("component %s is not run by systemd", component)
	}
	slots := filepath.Dir(unit.SlotDir(robot.A))
	if err := errors.Join(allowTraversal(cfg.Dir), p.checkAccess(slots)); err != nil {
		return err
	}
	if err := writeBaseline(filepath.Join(cfg.Dir, "state", component), unit, component, p); err != nil {
		return err
	}
	return m.redirect(ctx, p, filepath.Join(slots, "current"))
}

// writeBaseline writes slot a and the installation record, so that the adopted program appears as
// the robot's only release.
func writeBaseline(state string, unit *install.Unit, component string, p *adoptedUnit) error {
	dir := unit.SlotDir(robot.A)
	// Removing the journals forces verification of any images left in the slots before they are
	// used.
	if err := errors.Join(durable.MkdirAll(state, 0o700), os.RemoveAll(filepath.Join(state, "journal-a")), os.RemoveAll(filepath.Join(state, "journal-b"))); err != nil {
		return err
	}
	if err := errors.Join(store.Remove(dir), durable.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil { // whatever the umask
		return err
	}
	rec := robot.Baseline(component, robot.A, robot.SlotRecord{Release: robot.Adopted, Run: []string{"run"}})
	return errors.Join(
		durable.WriteFile(filepath.Join(dir, "run"), []byte(p.script()), 0o755), durable.SyncDir(filepath.Dir(dir)),
		unit.Adopt(robot.A), recordfile.New(filepath.Join(state, "record"), component).Save(rec),
	)
}

// allowTraversal lets the program's user traverse the node's directory to reach the slots. Secret
// files in the directory are protected by their own modes.
func allowTraversal(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	return os.Chmod(dir, info.Mode().Perm()|0o011)
}

// checkAccess returns an error if the unit runs as a user other than root, and dir or one of its
// parents does not allow other users to traverse it.
func (p *adoptedUnit) checkAccess(dir string) error {
	for ; p.user != "" && p.user != "root" && dir != "/"; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil {
			return err
		}
		if info.Mode()&0o001 == 0 {
			return problem.New(api.Refused, "sudo chmod o+x "+human.ShellQuote(dir)+", then run the command again", "%s runs as user %s, who cannot access the releases: directory %s has no execute permission for other users", p.unit, p.user, dir)
		}
	}
	return nil
}

func dropInOf(unit string) string { return filepath.Join(unit+".d", "90-starling.conf") }

// redirect installs a systemd drop-in that makes the unit run the release that a symlink points to.
// The parameter current is the symlink's path. The change takes effect when the unit next starts.
func (m Machine) redirect(ctx context.Context, p *adoptedUnit, current string) error {
	file := filepath.Join(m.Path(unitDir), dropInOf(p.unit))
	if err := errors.Join(durable.MkdirAll(filepath.Dir(file), 0o755), safefile.Write(file, []byte(p.dropIn(current)), 0o644)); err != nil {
		return err
	}
	if _, err := m.Systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	now := &adoptedUnit{unit: p.unit}
	if err := m.readExecStart(ctx, now); err != nil {
		return err
	}
	if !slices.Equal(now.argv, p.command(current)) {
		return problem.New(api.Refused, "remove ExecStart from the other drop-in, which is listed by: systemctl cat "+human.ShellQuote(p.unit), "another drop-in of %s sets ExecStart and overrides %s", p.unit, file)
	}
	return nil
}
