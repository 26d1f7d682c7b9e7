package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// What a payload keeps in $STARLING_DATA is copied before a newer release may change it, while no
// payload runs. These lie beside the folder:
//
//	data.of-a     as the release in slot a left it
//	data.new      a copy that is being made
//
// While a slot's payload runs, nothing is aside for that slot. So whatever starts a payload gives it
// first what its slot has aside: after a failure, when an older release is wanted again, and after a
// cut anywhere in between. What the other release had made of the data is kept aside in turn.
const (
	dataOf  = ".of-"
	dataNew = ".new"

	// shareBlocks has cp fail unless the disk lets two files share their blocks.
	reflinkOption = "--reflink=always"
)

// copyData keeps the payload's data as the release in the slot has left it.
func (d *DirSlot) copyData(ctx context.Context, of update.Slot) error {
	data, tmp := d.cfg.Data, d.cfg.Data+dataNew
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	// Blocks that both share cost neither time nor room.
	err := d.copyTree(ctx, data, tmp, reflinkOption)
	if err != nil {
		err = errors.Join(os.RemoveAll(tmp), d.copyTree(ctx, data, tmp))
	}
	if err == nil {
		err = syncDisk(tmp)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(tmp))
	}
	if err := d.dropCopies(); err != nil {
		return err
	}
	if err := os.Rename(tmp, d.dataOf(of)); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(data))
}

func (d *DirSlot) dropCopies() error {
	return errors.Join(os.RemoveAll(d.dataOf(update.A)), os.RemoveAll(d.dataOf(update.B)))
}

func (d *DirSlot) dataOf(s update.Slot) string { return d.cfg.Data + dataOf + s.String() }

// takeData gives the payload in a slot what it had left, if that is aside. Nothing runs meanwhile. It
// may be cut off and called again, for this slot or the other.
func (d *DirSlot) restoreData(s update.Slot) error {
	if fsutil.Missing(d.dataOf(s)) {
		return nil
	}
	if !fsutil.Missing(d.cfg.Data) { // else it was cut off here
		other := d.dataOf(s.Other())
		if err := os.RemoveAll(other); err != nil {
			return err
		}
		if err := os.Rename(d.cfg.Data, other); err != nil {
			return err
		}
		d.log.Info("the program finds its data as it had left it; what came later is kept aside", "slot", s, "aside", other)
	}
	if err := os.Rename(d.dataOf(s), d.cfg.Data); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(d.cfg.Data))
}

// copyTree has cp do it: it knows about owners, links, holes and extended attributes.
func (d *DirSlot) copyTree(ctx context.Context, from, to string, options ...string) error {
	out := &command.Tail{Max: MaxStderr}
	if err := command.Run(ctx, d.cfg.Launcher, command.Job{Argv: append(append([]string{"cp", "-a"}, options...), from, to), Quiet: true, Stdout: out, Stderr: out}); err != nil {
		return fmt.Errorf("cp: %w: %s", err, outcome.Printable(outcome.LastLine(string(out.Data))))
	}
	return nil
}

// roomToCopy reports whether the disk has room for another copy of the folder, and half as much again.
func (d *DirSlot) checkCopySpace(ctx context.Context, dir string) error {
	var size int64
	largest, most := "", int64(-1)
	err := filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		size += info.Size()
		if info.Size() > most {
			largest, most = p, info.Size()
		}
		return nil
	})
	if err != nil {
		return err
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return err
	}
	free := int64(disk.Bavail) * int64(disk.Bsize) //nolint:unconvert // its type differs by system
	if free >= size+size/2 {
		return nil
	}
	probe := dir + dataNew
	if d.copyTree(ctx, largest, probe, reflinkOption) == nil { // copies take no room here
		return os.Remove(probe)
	}
	return errors.Join(fmt.Errorf("it has %d MiB, and %d are free", size>>20, free>>20), os.RemoveAll(probe))
}

// syncDisk has all that was written near path on the disk, on Linux.
func syncDisk(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := durable.SyncFS(int(f.Fd())); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("sync the disk of %s: %w", path, err)
	}
	return nil
}

// copies reports whether a switch is preceded by a copy of the data: one to a newer release, or to an
// older one that has left none.
func (d *DirSlot) needsBackup(from update.Slot, p Payload, back bool) bool {
	older := p.Release.Counter < d.installed(from).Counter && !fsutil.Missing(d.dataOf(p.Slot))
	return d.cfg.RestoreData && !back && !older
}

// mayKeepData is asked while the payload still runs: it need not stop for a copy that has no room.
func (d *DirSlot) checkBackup(ctx context.Context, p Payload, back bool) error {
	if from, linked := d.read(linkCurrent); !linked || from == p.Slot || !d.needsBackup(from, p, back) {
		return nil
	}
	if err := d.checkCopySpace(ctx, d.cfg.Data); err != nil {
		return outcome.Refuse("no room to copy the program's data: "+err.Error(), ErrLater)
	}
	return nil
}

// keepData is called between the stop of one payload and the start of another.
func (d *DirSlot) backUpData(ctx context.Context, p Payload, back bool) error {
	from, linked := d.read(linkCurrent)
	switch {
	case !linked || from == p.Slot:
		return nil
	case !d.cfg.RestoreData:
		return d.dropCopies() // of when it was on: they are not for what comes now
	case !d.needsBackup(from, p, back):
		return nil
	}
	err := d.copyData(ctx, from)
	if err == nil {
		return nil
	}
	if err := d.Start(ctx, Payload{Slot: from}); err != nil {
		return fmt.Errorf("start again what ran, for the program's data was not copied: %w", err)
	}
	return outcome.Refuse("the program's data was not copied: "+strings.ReplaceAll(err.Error(), "\n", "; "), ErrLater)
}

// An installedFile says which release lies in a slot: data that another one left there is not for it.
type installedFile struct {
	Manifest manifest.Digest `json:"manifest"`
	Counter  uint64          `json:"counter"`
}

func (d *DirSlot) installedPath(s update.Slot) string {
	return filepath.Join(d.dir, "installed-"+s.String()+".json")
}

// installed is zero if nobody has said it.
func (d *DirSlot) installed(s update.Slot) (f installedFile) {
	data, err := os.ReadFile(d.installedPath(s))
	if err == nil {
		err = json.Unmarshal(data, &f)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("what a slot holds is not known", "slot", s, "err", err)
		return installedFile{}
	}
	return f
}

// noteInstalled says which release is in a slot now. Without its file no data is put back into the
// slot but after a failure.
func (d *DirSlot) recordInstalled(p Payload) error {
	is := installedFile{p.Manifest, p.Release.Counter}
	if d.installed(p.Slot) == is {
		return nil
	}
	if err := os.RemoveAll(d.dataOf(p.Slot)); err != nil {
		return err
	}
	data, err := json.Marshal(is)
	if err == nil {
		err = durable.WriteVital(d.installedPath(p.Slot), append(data, '\n'), 0o644)
	}
	if err != nil {
		d.log.Warn("what a slot holds is not written down", "slot", p.Slot, "err", err)
		if err := fsutil.Remove(d.installedPath(p.Slot)); err != nil {
			return err
		}
	}
	return nil
}
