package robotconfig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// A stagedFile is stored beside a slot when its release is staged. It fixes the name and labels with
// which the document is resolved, so that a restart cannot change the values.
type stagedFile struct {
	Format   uint              `json:"format"`
	Document manifest.Digest   `json:"document"` // zero if the slot counts as empty
	Robot    fleetconfig.Robot `json:"robot"`
}

func (sv *Service) slotsPath(parts ...string) string {
	return filepath.Join(sv.Cluster.Dir.Path("slots", fleetconfig.Component), filepath.Join(parts...))
}

func (sv *Service) stagedPath(s update.Slot) string {
	return sv.slotsPath("staged-" + s.String() + ".json")
}

// linked returns the slot that a link points to.
func (sv *Service) linked(link string) (update.Slot, bool) {
	to, unread := os.Readlink(sv.slotsPath(link))
	s, err := update.ParseSlot(to)
	return s, unread == nil && err == nil
}

// inUse reports whether the slots have been created.
func (sv *Service) inUse() bool {
	_, current := sv.linked("current")
	_, committed := sv.linked("committed")
	return current || committed
}

// openSlots returns the driver of the links. On first use it commits an empty slot, which stands for
// "no configuration", so that the first release can be rolled back like any other.
func (sv *Service) openSlots(stateDir string) (*install.Data, error) {
	links, err := install.NewData(install.DataConfig{Root: sv.Cluster.Dir.Path("slots"), Component: fleetconfig.Component, Logger: sv.Log})
	if err != nil || sv.inUse() {
		return links, err
	}
	empty := update.Baseline(fleetconfig.Component, update.A, update.SlotRecord{Release: update.Packaged})
	if err := errors.Join(os.MkdirAll(stateDir, 0o700), durable.SyncDir(filepath.Dir(stateDir))); err != nil {
		return nil, err
	}
	if err := recordfile.New(filepath.Join(stateDir, "record"), fleetconfig.Component).Save(empty); err != nil {
		return nil, err
	}
	return links, links.Switch(update.A)
}

// emptySlot makes a slot stand for "no configuration" again, whatever was downloaded into it.
func (sv *Service) emptySlot(s update.Slot) error {
	if v, unreadable := sv.load(s, false); unreadable != nil || !v.document.IsZero() { // no write otherwise: the disk may be full
		if err := statedir.SaveVital(sv.stagedPath(s), stagedFile{Format: 1}); err != nil {
			return err
		}
	}
	sv.slots[s].Store(&version{})
	return nil
}

func (sv *Service) readDocument(s update.Slot) ([]byte, error) {
	return bounded.ReadFile(sv.slotsPath(s.String(), fleetconfig.File), "a fleet configuration", fleetconfig.MaxLargeBytes)
}

// reload is load, and makes the result the slot's values.
func (sv *Service) reload(s update.Slot, stage bool) (*version, error) {
	sv.loading <- struct{}{}
	defer func() { <-sv.loading }()
	v, err := sv.load(s, stage)
	sv.slots[s].Store(v)
	return v, err
}

// Include resolves the stored documents again, for a component that is about to be added.
func (sv *Service) Include(ctx context.Context, name string) error {
	select {
	case sv.loading <- struct{}{}:
		defer func() { <-sv.loading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if names := *sv.names.Load(); !slices.Contains(names, name) {
		sv.names.Store(new(append(slices.Clip(names), name)))
	}
	for _, s := range []update.Slot{update.A, update.B} {
		old := sv.slots[s].Load()
		if old == nil || old.document.IsZero() {
			continue
		}
		v, err := sv.load(s, false)
		if err != nil && s == sv.activeSlot() { // the other slot may hold a partial download
			return err
		}
		sv.slots[s].CompareAndSwap(old, v) // unless it was emptied meanwhile
	}
	return nil
}

// load resolves the document in a slot. If stage is set, the slot has just been verified, and load
// records it with the robot's present identity. It does the same if that record is lost.
func (sv *Service) load(s update.Slot, stage bool) (*version, error) {
	staged, found, unread := statedir.Load[stagedFile](sv.stagedPath(s))
	data, err := sv.readDocument(s)
	switch {
	case !stage && !found && unread == nil && errors.Is(err, fs.ErrNotExist), !stage && found && staged.Document.IsZero():
		return &version{}, nil
	case err != nil:
		return nil, err
	case !stage && found && staged.Document != manifest.Sum(data):
		return nil, fmt.Errorf("%s in slot %s is damaged", fleetconfig.File, s)
	}
	stage = stage || !found
	doc, err := fleetconfig.Decode(data)
	if err != nil {
		return nil, err
	}
	key, err := sv.Cluster.Dir.ReadKey()
	if err != nil {
		return nil, err
	}
	if stage {
		_, me := sv.identity()
		if me == nil {
			return nil, fmt.Errorf("%w: this robot is not in the member list", install.ErrLater)
		}
		staged = stagedFile{Format: 1, Document: manifest.Sum(data)}
		staged.Robot, _ = doc.Robot(me)
	}
	v, err := resolve(doc, staged.Robot, key, *sv.names.Load())
	if err == nil {
		v.document = staged.Document
	}
	sv.rememberSecrets(v, key)
	if err == nil && stage {
		err = statedir.Save(sv.stagedPath(s), staged)
	}
	return v, err
}
