package daemon

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

const (
	// placementsFile, in the state directory, lists the placements of all configurations so far.
	placementsFile = "placements"
	// maxPlacements bounds that list. The oldest entries are dropped.
	maxPlacements = 64
)

// A placement records where a component's program runs, so that the program can be found after the
// configuration has changed.
type placement struct {
	Name   string `json:"name"`
	Dir    string `json:"dir"`              // config.Component.Dir
	Script string `json:"script,omitempty"` // of driver exec
}

// slots returns the directory that contains the slots.
func (p placement) slots() string {
	if p.Script != "" {
		return p.Dir
	}
	return filepath.Join(placeOf(p.Name, p.Dir).root, p.Name)
}

// formerComponents records the placements of c, and returns the drivers for earlier placements in
// which a program may still run.
func formerComponents(c *config.Config, log *slog.Logger) (former []node.Component) {
	current := addedPlacements(c)
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		if comp := c.Components[name]; comp.Driver == "exec" && !c.Base {
			current = append(current, placement{name, comp.Dir, comp.Script})
		} else if comp.Driver != "data" && !c.Base {
			current = append(current, placement{Name: name, Dir: comp.Dir})
		}
	}
	for _, p := range earlierPlacements(c.Dir, current, log) {
		d, err := formerDriver(c, p, log)
		if err != nil {
			log.Warn("cannot determine whether the program of a former component runs", "component", p.Name, "err", err)
		} else if d != nil {
			former = append(former, node.Component{Name: p.Name, Installer: d})
		}
	}
	return former
}

// earlierPlacements adds the current placements to the placementsFile, and returns the others.
func earlierPlacements(dir string, current []placement, log *slog.Logger) (earlier []placement) {
	file := filepath.Join(dir, placementsFile)
	saved, _, err := statedir.Load[[]placement](file)
	all := slices.Clone(saved)
	entries, _ := os.ReadDir(filepath.Join(dir, "slots")) // earlier versions of Starling wrote no file
	for _, e := range entries {
		if p := (placement{Name: e.Name(), Dir: filepath.Join(dir, "slots", e.Name())}); exists(filepath.Join(p.Dir, "pid")) || install.UnitsOf(p.Dir) != nil {
			all = append(all, p)
		}
	}
	for _, p := range all {
		// A script that manages the same directory manages the same program, even if it was renamed.
		same := func(q placement) bool { return sameDir(q.slots(), p.slots()) && (q.Script == "") == (p.Script == "") }
		if manifest.ValidName(p.Name) && !slices.ContainsFunc(current, same) && !slices.ContainsFunc(earlier, same) {
			earlier = append(earlier, p)
		}
	}
	all = slices.Concat(earlier, current)
	if all = all[max(0, len(all)-maxPlacements):]; !slices.Equal(all, saved) && exists(dir) {
		err = errors.Join(err, statedir.Save(file, all))
	}
	if err != nil {
		log.Warn("components are not recorded; after a change of the configuration, check that no former program runs", "err", err)
	}
	return earlier
}

// sameDir reports whether two paths name one directory. One of them may be relative, or use a link.
func sameDir(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return a == b || errA == nil && errB == nil && os.SameFile(x, y)
}

// formerDriver returns the driver that controls the program of an earlier placement. It returns nil
// if no program can be running there.
func formerDriver(c *config.Config, p placement, log *slog.Logger) (install.Driver, error) {
	root, units := filepath.Dir(p.slots()), install.UnitsOf(p.slots())
	switch {
	case !exists(p.slots()):
	case p.Script != "" && exists(p.Script):
		return install.NewScript(install.ScriptConfig{Path: p.Script, Root: p.Dir, Component: p.Name, Launcher: launcher(p.Name, p.Dir, log)})
	case p.Script != "":
	case len(units) > 0 && !usesUnit(c, units[0]):
		return install.NewUnit(install.UnitConfig{Root: root, Component: p.Name, Unit: units[0], Logger: log})
	case exists(filepath.Join(p.slots(), "pid")):
		return install.NewDirSlot(install.DirSlotConfig{Root: root, Component: p.Name, Launcher: launcher(p.Name, p.Dir, log), Logger: log})
	}
	return nil, nil
}

func usesUnit(c *config.Config, unit string) bool {
	for _, comp := range c.Components {
		if !c.Base && (comp.Unit == unit || comp.Unit+".service" == unit) {
			return true
		}
	}
	return false
}
