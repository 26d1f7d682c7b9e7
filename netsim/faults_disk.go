package netsim

import (
	"context"
	"math/rand/v2"

	"github.com/starling-swarm/starling/netsim/disk"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// diskFaults lists the faults that need simulated disks.
var diskFaults = []string{"disk_full", "bad_write"}

// insertDisks sets up simulated disks if the scenario has disk faults or power cuts. The disks lose
// unsynced data at each power cut. Simulated disks need a program built by package exact. In any
// other build a power cut loses no data, and Missing reports the disk faults as unavailable.
func (w *World) insertDisks() error {
	power := false
	other := false
	for i := range w.scenario.Faults {
		f := &w.scenario.Faults[i]
		power = power || f.PowerCut != nil || f.SwitchOff != nil && f.SwitchOff.Silent || f.Shifts != nil && f.Shifts.Silent
		other = other || f.DiskFull != nil || f.BadWrite != nil
		w.reserves = w.reserves || f.DiskFull != nil
	}
	if !power && !other || !disk.Available() {
		return nil
	}
	set, err := disk.New(disk.Config{Dir: w.dir, Forgets: power})
	if err != nil {
		return err
	}
	w.disks = set
	return set.Hook()
}

// powerOn starts the machine's disk. Files written before the first start count as synced.
func (m *machine) powerOn(first bool) {
	switch {
	case m.disk == nil:
	case first:
		m.disk.PowerOff()
		fallthrough
	default:
		m.disk.PowerOn()
	}
}

// cutDisk powers off a machine's disk. Unless the shutdown is clean, unsynced data is lost.
func (w *World) cutDisk(m *machine, how powerLoss) {
	switch {
	case m.disk == nil && how == cleanShutdown:
	case m.disk == nil:
		w.truth.note(m.name, "disk", "unsynced writes are kept: losing them requires a netsim build with exact replay")
	case how == cleanShutdown:
		m.disk.PowerOff()
	default:
		l := m.disk.Cut(rand.New(rand.NewPCG(w.random("cut", m.name, m.startCount()).number(), 0)), how == tornWrite)
		w.truth.note(m.name, "disk", "%v", l)
	}
}

// A powerLoss is the way in which a machine loses power.
type powerLoss int

const (
	cleanShutdown powerLoss = iota // the disk is synced first
	suddenLoss
	tornWrite // sudden loss during a disk write
)

// diskFull fills the disks of machines, leaving only the free space that the fault specifies.
func (w *World) diskFull(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	w.eachMachine(names, func(m *machine) {
		m.disk.Fill(int64(f.DiskFull.Free))
		m.disk.ReportInodes(uint64(f.DiskFull.Inodes))
	})
	return func() {
		w.eachMachine(names, func(m *machine) { m.disk.Empty() })
	}, nil
}

// badWrite makes the disks of machines corrupt a share of their writes.
func (w *World) badWrite(_ context.Context, f *scenario.Fault, names []string) (func(), error) {
	rate := float64(f.BadWrite.Rate) / float64(scenario.Whole)
	w.eachMachine(names, func(m *machine) { m.disk.Lie(f.BadWrite.Kind, rate, w.random("lie", m.name, f.Draw).number()) })
	return func() {
		w.eachMachine(names, func(m *machine) {
			spoilt, writes := m.disk.Honest()
			w.truth.note(m.name, "disk", "corrupted %d of %d writes", spoilt, writes)
		})
	}, nil
}
