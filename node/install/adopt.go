package install

import (
	"errors"
	"path/filepath"

	"github.com/starling-swarm/starling/node/update"
)

// Adopt says that what the unit runs lies in the slot: the links point there, and the unit is
// left alone. It is for a unit that ran before Starling knew it.
func (d *Unit) Adopt(slot update.Slot) error {
	return errors.Join(d.Switch(slot), d.point(linkRunning, slot), d.point(linkCommitted, slot))
}

// UnitFiles are the files that the driver keeps for systemd about a unit, in the folder where
// systemd has its own.
func UnitFiles(component, unit string) []string {
	return []string{filepath.Join(unitName(unit)+".d", dropInFile), allowedOf(unit), "starling-" + component + ".target",
		filepath.Join(unitName(unit)+".d", limitsFile)}
}
