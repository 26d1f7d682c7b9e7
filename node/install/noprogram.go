package install

import (
	"errors"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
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

// emptySuffix names the file beside a slot that makes the slot count as a release without a program, whatever
// was downloaded into it. The first release rolls back to such a slot.
const emptySuffix = ".empty"

// markEmpty prepares the slot of the placeholder update.Packaged. It does nothing for a release.
func (d *DirSlot) markEmpty(p Payload) error {
	dir := d.SlotDir(p.Slot)
	if p.Release != update.Packaged || d.cfg.Contents == ProgramsOnly || !fsutil.Missing(dir+emptySuffix) {
		return nil
	}
	return errors.Join(durable.MkdirAll(dir, 0o755), durable.WriteVital(dir+emptySuffix, nil, 0o644))
}

// unmarkEmpty precedes the installation of a release in a slot.
func (d *DirSlot) unmarkEmpty(slot update.Slot) error {
	marker := d.SlotDir(slot) + emptySuffix
	if fsutil.Missing(marker) {
		return nil
	}
	return errors.Join(fsutil.Remove(marker), durable.SyncDir(d.dir))
}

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
