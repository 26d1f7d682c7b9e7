package install

import (
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/update"
)

// Contents selects the releases that a DirSlot accepts. A release without a program (manifest.Settings.NoProgram)
// counts as running once its slot is current, like a release of the driver Data.
type Contents uint8

// The kinds of Contents.
const (
	ProgramsOnly Contents = iota
	ProgramsAndData
	DataOnly
)

// checkContents defers a release of a kind that the driver does not accept.
func (d *DirSlot) checkContents(l *launch) error {
	if d.cfg.Contents == DataOnly && !l.settings.NoProgram {
		return outcome.Refuse("a program needs an entry in robot.yaml here, because the others run in their own unit or script", ErrUnable, ErrLater)
	}
	return nil
}

// hasNoProgram reports whether a slot holds a release without a program.
func (d *DirSlot) hasNoProgram(slot update.Slot) bool {
	s, err := settingsIn(d.SlotDir(slot), d.cfg.Settings)
	return err == nil && s.NoProgram
}

// dataWatches returns the probes of the current release, if it has no program.
func (d *DirSlot) dataWatches() []Watch {
	slot, linked := d.Current()
	if !linked || !d.hasNoProgram(slot) {
		return nil
	}
	l, err := d.resolve(Payload{Slot: slot})
	if err != nil {
		return probe.Failing(err)
	}
	return d.payloadWatches(&process{}, l, l.settings)
}
