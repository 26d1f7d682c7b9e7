package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// DataConfig configures a Data driver.
type DataConfig struct {
	// Root contains one directory per component.
	Root      string
	Component string
	// Reload is a command that notifies the users of the data after a switch. Exit code 0 means
	// success, 21 retry later and 22 unsafe now. Any other code rolls the release back.
	Reload []string
	// Launcher starts the Reload command.
	Launcher Launcher
	// Env holds the robot's variables, which override the release's.
	Env map[string]string
	// Logger receives the driver's log; nil discards it.
	Logger *slog.Logger
}

// Data is the driver for components without a program, such as models, maps or sounds. It keeps two
// slots. Other programs read the files through the link "current" and are notified when it changes.
type Data struct {
	slots
	cfg    DataConfig
	log    *slog.Logger
	config *configStore
}

// NewData validates cfg and creates the component's directories.
func NewData(cfg DataConfig) (*Data, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	log := cfg.Logger.With("component", cfg.Component)
	return &Data{s, cfg, log, openConfigStore(s.component, s.dir, cfg.Env, cfg.Launcher, log)}, nil
}

// Find reads the links. It reports the current slot as running.
func (d *Data) Find(context.Context) (Found, error) {
	f := d.links(d.log)
	f.Running, f.Slot = f.Linked, f.Link
	return f, nil
}

// Install prepares p's slot, and checks that its variables can reach the reload command and the probes.
func (d *Data) Install(ctx context.Context, p Payload) error {
	if err := d.slots.Install(ctx, p); err != nil {
		return err
	}
	return d.config.checkRelease(ctx, d.SlotDir(p.Slot), p)
}

// Activate points the link "current" to p's slot and runs the reload command. If the command fails,
// Activate restores the link and runs the command again.
func (d *Data) Activate(ctx context.Context, p Payload, back bool) error {
	before, linked := d.read(linkCurrent)
	if err := d.checkSwitch(p.Slot); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	err := d.reload(ctx, p)
	if err == nil || back || !linked || before == p.Slot {
		return err
	}
	if undo := errors.Join(d.Switch(before), d.reload(ctx, Payload{Slot: before})); undo != nil {
		d.log.Warn("cannot undo the switch; the installed data may be incomplete", "err", undo)
	}
	return err
}

// Start runs the reload command without moving the link.
func (d *Data) Start(ctx context.Context, p Payload) error { return d.reload(ctx, p) }

func (d *Data) reload(ctx context.Context, p Payload) error {
	ctx = d.config.redacting(ctx, p)
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env})
	facts := []string{
		"STARLING_SLOT=" + d.SlotDir(p.Slot), "STARLING_COMPONENT=" + d.component, "STARLING_VERSION=" + p.Release.Version,
		"STARLING_VERB=reload", // so that the process is not mistaken for a payload
	}
	config := d.config.publish(p, robotenv.Reader{}, s, facts) // the probes need it even without a reload command
	if len(d.cfg.Reload) == 0 {
		return nil // a probe reports unreadable settings
	}
	if err != nil {
		return err
	}
	c := command.Script{
		Name: "reload " + filepath.Base(d.cfg.Reload[0]), Argv: d.cfg.Reload, Dir: d.dir, Launcher: d.cfg.Launcher,
		Env: variables(s, config, facts),
	}
	_, err = c.Run(ctx)
	return err
}

// Stop does nothing, because nothing runs.
func (d *Data) Stop(context.Context) error { return nil }

// Exited returns a nil channel, because nothing runs.
func (d *Data) Exited() <-chan Exit { return nil }

// Run blocks until ctx is cancelled.
func (d *Data) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

var _ Driver = (*Data)(nil)
var _ Mover = (*Data)(nil)

// With RestoreData, $STARLING_DATA is backed up before a newer release can modify it, while no
// payload runs. The copies are stored next to the directory:
//
//	data.of-a     the data as the release in slot a left it
//	data.new      a copy in progress
//
// A running slot never has a backup. Every start therefore first restores the slot's backup, if
// there is one. This covers rollbacks, deliberate downgrades and a power cut at any step. The data
// of the other release becomes that slot's backup in turn.
const (
	dataOf  = ".of-"
	dataNew = ".new"

	// reflinkOption makes cp fail unless the file system can share blocks between files.
	reflinkOption = "--reflink=always"
)

// copyData makes a backup of the data for the given slot.
func (d *DirSlot) copyData(ctx context.Context, of update.Slot) error {
	data, tmp := d.cfg.Data, d.cfg.Data+dataNew
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	// Try a reflink copy first, which takes neither time nor disk space.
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

// restoreData restores the data backup of slot s, if there is a backup. Call it only while no
// payload is running. If it is interrupted, it can be called again for either slot.
func (d *DirSlot) restoreData(s update.Slot) error {
	if fsutil.Missing(d.dataOf(s)) {
		return nil
	}
	if !fsutil.Missing(d.cfg.Data) { // otherwise an earlier call was interrupted after this step
		other := d.dataOf(s.Other())
		if err := os.RemoveAll(other); err != nil {
			return err
		}
		if err := os.Rename(d.cfg.Data, other); err != nil {
			return err
		}
		d.log.Info("restored the program's data from its backup; the newer data was moved aside", "slot", s, "aside", other)
	}
	if err := os.Rename(d.dataOf(s), d.cfg.Data); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(d.cfg.Data))
}

// copyTree copies with cp, which preserves owners, links, holes and extended attributes.
func (d *DirSlot) copyTree(ctx context.Context, from, to string, options ...string) error {
	out := &command.Tail{Max: MaxStderr}
	if err := command.Run(ctx, d.cfg.Launcher, command.Job{Argv: append(append([]string{"cp", "-a"}, options...), from, to), Quiet: true, Stdout: out, Stderr: out}); err != nil {
		return fmt.Errorf("cp: %w: %s", err, outcome.Printable(outcome.LastLine(string(out.Data))))
	}
	return nil
}

// checkCopySpace returns an error if the disk has too little space for a copy of dir. It requires
// free space of 1.5 times the size of dir, unless the file system supports reflinks.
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
	if d.copyTree(ctx, largest, probe, reflinkOption) == nil { // reflink copies need no space
		return os.Remove(probe)
	}
	return errors.Join(fmt.Errorf("%d MiB of data, %d MiB free", size>>20, free>>20), os.RemoveAll(probe))
}

// syncDisk flushes the file system that contains path. It has an effect only on Linux.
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

// needsBackup reports whether the data directory must be backed up before switching to p. Backups
// are made only if RestoreData is set, and never for a rollback (back is true). A switch to a newer
// release needs a backup. A switch to an older release needs a backup only if that release has no
// backup of its own to restore.
func (d *DirSlot) needsBackup(from update.Slot, p Payload, back bool) bool {
	older := p.Release.Counter < d.installed(from).Counter && !fsutil.Missing(d.dataOf(p.Slot))
	return d.cfg.RestoreData && !back && !older
}

// checkBackup checks that there is enough disk space for a data backup. It runs before the payload
// is stopped, so that the payload is not stopped for a switch that would then fail.
func (d *DirSlot) checkBackup(ctx context.Context, p Payload, back bool) error {
	if from, linked := d.read(linkCurrent); !linked || from == p.Slot || !d.needsBackup(from, p, back) {
		return nil
	}
	if err := localfs.CheckMoreInodes(d.cfg.Data, localfs.CountFiles(d.cfg.Data)); err != nil {
		return outcome.Refuse(err.Error()+" (for the data backup)", ErrLater)
	}
	if err := d.checkCopySpace(ctx, d.cfg.Data); err != nil {
		return outcome.Refuse("no disk space for the data backup: "+err.Error(), ErrLater)
	}
	return nil
}

// backUpData backs up the data directory, if necessary, after the old payload has stopped and
// before the new one starts. If the backup fails, it restarts the old payload.
func (d *DirSlot) backUpData(ctx context.Context, p Payload, back bool) error {
	from, linked := d.read(linkCurrent)
	switch {
	case !linked || from == p.Slot:
		return nil
	case !d.cfg.RestoreData:
		return d.dropCopies() // backups from when RestoreData was enabled are stale
	case !d.needsBackup(from, p, back):
		return nil
	}
	err := d.copyData(ctx, from)
	if err == nil {
		return nil
	}
	if err := d.Start(ctx, Payload{Slot: from}); err != nil {
		return fmt.Errorf("restart the program after a failed data backup: %w", err)
	}
	return outcome.Refuse("data backup failed: "+strings.ReplaceAll(err.Error(), "\n", "; "), ErrLater)
}

// An installedFile identifies the release in a slot. It ensures that a data backup is restored only
// for the release that the backup was made for.
type installedFile struct {
	Manifest manifest.Digest `json:"manifest"`
	Counter  uint64          `json:"counter"`
}

func (d *DirSlot) installedPath(s update.Slot) string {
	return filepath.Join(d.dir, "installed-"+s.String()+".json")
}

// installed returns a slot's installedFile, or the zero value if it has none.
func (d *DirSlot) installed(s update.Slot) (f installedFile) {
	data, err := os.ReadFile(d.installedPath(s))
	if err == nil {
		err = json.Unmarshal(data, &f)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("cannot read the record of the slot's release", "slot", s, "err", err)
		return installedFile{}
	}
	return f
}

// recordInstalled writes the installedFile for p's slot, and deletes the data backup of the release
// that was in the slot before. If the file cannot be written, the slot's data backup is later
// restored only in a rollback.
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
		d.log.Warn("cannot record the slot's release", "slot", p.Slot, "err", err)
		if err := fsutil.Remove(d.installedPath(p.Slot)); err != nil {
			return err
		}
	}
	return nil
}
