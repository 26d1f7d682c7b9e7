package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/update"
)

// The symlinks next to the slots. Each points to "a" or "b".
const (
	linkCurrent   = "current"   // the slot that runs after a reboot
	linkCommitted = "committed" // the slot committed last, which runs if all update records are lost
	linkRunning   = "running"   // the slot that a unit's payload was started from
)

// slots manages <root>/<component>/{a,b,current,committed}. All must be on one file system.
type slots struct {
	dir       string
	component string
	config    *configStore // set by the driver's constructor
}

func newSlots(root, component string) (slots, error) {
	if !manifest.ValidName(component) {
		return slots{}, fmt.Errorf("install: component %q: expected 1 to 32 characters from a-z 0-9 . - _", component)
	}
	dir, err := filepath.Abs(filepath.Join(root, component))
	if err != nil {
		return slots{}, fmt.Errorf("install: %w", err)
	}
	s := slots{dir: dir, component: component}
	localfs.AllowTraversal(dir) // it may have been created under a strict umask
	a, b := localfs.MkdirAll(s.SlotDir(update.A)), localfs.MkdirAll(s.SlotDir(update.B))
	if a != nil && b != nil { // one slot is enough to run its release; Install reports a missing one
		return slots{}, fmt.Errorf("install: create the slots: %w", errors.Join(a, b))
	}
	return s, nil
}

// Capabilities returns the capabilities of A/B slots.
func (s *slots) Capabilities() Capabilities {
	return Capabilities{Atomic: true, AB: true, Revert: true, Settings: true, SpaceFactor: 1}
}

// SlotDir returns the slot's directory.
func (s *slots) SlotDir(slot update.Slot) string { return filepath.Join(s.dir, slot.String()) }

// Current returns the slot to which the link "current" points, if there is one.
func (s *slots) Current() (update.Slot, bool) { return s.read(linkCurrent) }

// Install checks that the slot exists, and hides the release's settings from other users.
func (s *slots) Install(_ context.Context, p Payload) error {
	if _, err := os.Stat(s.SlotDir(p.Slot)); err != nil {
		return fmt.Errorf("install slot %s: %w", p.Slot, err)
	}
	return hideSettings(s.SlotDir(p.Slot))
}

// Commit points the link "committed" to the slot.
func (s *slots) Commit(_ context.Context, p Payload) error {
	return s.point(linkCommitted, p.Slot)
}

// Switch atomically points the link "current" to the slot.
func (s *slots) Switch(slot update.Slot) error { return s.point(linkCurrent, slot) }

// Move points the link "current" to the slot of a stopped payload.
func (s *slots) Move(_ context.Context, p Payload) error { return s.Switch(p.Slot) }

// point replaces a link by renaming a new one over it. It then syncs the directory to make the
// rename durable.
func (s *slots) point(link string, slot update.Slot) error {
	path := filepath.Join(s.dir, link)
	tmp := path + ".tmp"
	err := fsutil.Remove(tmp)
	if err == nil {
		err = os.Symlink(slot.String(), tmp)
	}
	if err == nil {
		err = os.Rename(tmp, path)
	}
	if err == nil {
		err = durable.SyncDir(s.dir)
	}
	if localfs.Fault(err) != nil {
		return outcome.Refuse(s.diskFault(err), ErrUnable, err)
	}
	if err != nil {
		return fmt.Errorf("point %s to %s: %w", link, slot, err)
	}
	return nil
}

// read returns the slot that a link points to, or false if the link is missing or invalid.
func (s *slots) read(link string) (update.Slot, bool) {
	to, err := os.Readlink(filepath.Join(s.dir, link))
	if err != nil {
		return update.A, false
	}
	slot, err := update.ParseSlot(to)
	return slot, err == nil
}

// links removes temporary files left by a power cut, restricts private files, and reads the links.
func (s *slots) links(log *slog.Logger) Found {
	if err := durable.Sweep(s.dir); err != nil {
		log.Warn("cannot remove temporary files left by a power cut", "err", err)
	}
	s.hideFiles(log)
	var f Found
	f.Link, f.Linked = s.read(linkCurrent)
	f.Mark, f.Marked = s.read(linkCommitted)
	return f
}

// Files that hold environment values are readable only by this process's user. The payload gets the
// values through its environment and does not need the files. Images record no private modes, so
// the drivers restrict the files at each installation, and at startup for installed releases.

// hideSettings restricts the files with the settings of the release in dir.
func hideSettings(dir string) error {
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := localfs.MakePrivate(in(manifest.SettingsFile), in("starling-release.yaml"), in("starling-release.yml")); err != nil {
		return outcome.Refuse(err.Error(), ErrLater)
	}
	return nil
}

// hideFiles restricts the settings in both slots, and the files next to them that an earlier
// version of Starling may have left readable.
func (s *slots) hideFiles(log *slog.Logger) {
	err := errors.Join(hideSettings(s.SlotDir(update.A)), hideSettings(s.SlotDir(update.B)), localfs.MakePrivate(
		unit.EnvironmentFile(s.dir), filepath.Join(s.dir, "committed-a.json"), filepath.Join(s.dir, "committed-b.json")))
	if err != nil {
		log.Warn(notHidden, "err", err)
	}
}

// hideComposeFiles restricts the compose file and the env files in both slots.
func (d *DirSlot) hideComposeFiles() {
	if err := localfs.MakePrivate(append(d.containers.PrivateFiles(update.A), d.containers.PrivateFiles(update.B)...)...); err != nil {
		d.log.Warn(notHidden, "err", err)
	}
}

const notHidden = "other users can read a file with environment values"

// maxCommittedFile is the size limit of a committedFile, in bytes.
const maxCommittedFile = 16 << 10

// committedFile records the version and command of a committed slot. If all update records are
// lost, this file is the robot's only remaining copy of the command.
type committedFile struct {
	Version string   `json:"version"`
	Run     []string `json:"run"`
}

// Commit records the slot's command and then marks the slot as committed.
func (d *DirSlot) Commit(ctx context.Context, p Payload) error {
	if len(p.Run) > 0 || !p.Release.IsZero() { // otherwise the update record is lost; keep the existing file
		data, err := json.Marshal(committedFile{p.Release.Version, p.Run})
		if err == nil {
			err = durable.WriteVital(d.committedPath(p.Slot), append(data, '\n'), 0o600)
		}
		if err != nil {
			return fmt.Errorf("commit slot %s: %w", p.Slot, err)
		}
	}
	if err := d.stopPrevious(ctx, p.Slot); err != nil { // must precede the mark, because Commit is retried only until the mark is set
		return err
	}
	if err := d.slots.Commit(ctx, p); err != nil {
		return err
	}
	d.commitData(ctx, p.Slot)
	d.containers.PruneImages(ctx, p.Slot)
	if err := d.containers.PruneVolumes(ctx, p.Slot); err != nil {
		d.log.Warn("unused volumes not removed; retrying at the next commit", "err", err)
	}
	return nil
}

// withCommitted returns p with the command and the version from the slot's committedFile. It fills
// them in only if p has neither a command nor a release, as happens when the update record is lost.
// A corrupt file is ignored.
func (d *DirSlot) withCommitted(p Payload) Payload {
	if len(p.Run) > 0 || !p.Release.IsZero() {
		return p
	}
	var f committedFile
	if err := fsutil.ReadJSON(d.committedPath(p.Slot), maxCommittedFile, &f); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("cannot determine which release the slot ran", "slot", p.Slot, "err", err)
		return p
	}
	p.Run, p.Release.Version = f.Run, f.Version
	return p
}

// committedPath returns the path of a slot's committedFile.
func (d *DirSlot) committedPath(s update.Slot) string {
	return filepath.Join(d.dir, "committed-"+s.String()+".json")
}
