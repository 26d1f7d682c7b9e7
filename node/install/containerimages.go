package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// loadedFile lists the images that this component has given to the engine: one that lies in no slot any
// more is taken from it.
const loadedFile = "loaded"

// installContainer gives the engine the image in a slot.
func (d *DirSlot) installContainer(ctx context.Context, l *launch) error {
	p := l.Payload
	dir := d.SlotDir(p.Slot)
	held, err := d.imagesOf(p.Slot)
	if err != nil || len(held) == 0 {
		return err
	}
	e, err := d.engineOf(ctx, dir)
	if err != nil {
		return err
	}
	if err := e.answers(ctx); err != nil {
		return err
	}
	if composeIn(dir) != "" && !p.Rollback {
		if err := d.composeRelease(l).check(ctx, e); err != nil {
			return refuse(err.Error(), ErrLater)
		}
	}
	// What the engine has without us is not ours to remove.
	held = slices.DeleteFunc(held, func(i string) bool { return e.knows(ctx, i) })
	all, err := d.loaded()
	if err == nil && len(held) > 0 {
		err = d.noteLoaded(append(all, held...))
	}
	if err != nil { // an image too many stays in the engine
		d.log.Warn("not written down which images were loaded", "err", err)
	}
	began := time.Now()
	if i := containerIn(dir); i == nil {
		err = d.loadComposeImages(ctx, e, dir)
	} else if !e.knows(ctx, i.tag()) {
		err = d.load(ctx, *e, dir, []containerImage{*i})
	}
	if errors.Is(err, syscall.ENOSPC) {
		return refuse("no room for the engine's own copy of the image", ErrLater)
	}
	if err != nil {
		return fmt.Errorf("install slot %s: %w", p.Slot, err)
	}
	d.log.Info("container images loaded", "images", len(held), "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// ownTags reports whether a compose image has tags that identify its content. Releases built by an
// older Starling use the author's tags, which the other slot may use for another image.
func (i containerImage) ownTags() bool {
	return len(i.RepoTags) > 0 && strings.HasSuffix(i.RepoTags[0], fmt.Sprintf("%.24s", i.id()))
}

// handles returns the names by which an engine finds and removes a compose image.
func (i containerImage) handles() []string {
	if i.ownTags() {
		return i.RepoTags
	}
	return []string{i.id()}
}

// hasOwnTags is ownTags for the compose release in a slot.
func hasOwnTags(dir string) bool {
	all, err := imagesIn(filepath.Join(dir, manifest.ComposeImages))
	return err == nil && slices.ContainsFunc(all, containerImage.ownTags)
}

// loadComposeImages makes the images of a slot available under the names in its compose file.
func (d *DirSlot) loadComposeImages(ctx context.Context, e *engine, dir string) error {
	dir = filepath.Join(dir, manifest.ComposeImages)
	all, err := imagesIn(dir)
	if err != nil {
		return err
	}
	for _, image := range all {
		if slices.ContainsFunc(image.handles(), func(name string) bool { return !e.knows(ctx, name) }) {
			return d.load(ctx, *e, dir, all)
		}
	}
	for _, image := range slices.DeleteFunc(all, containerImage.ownTags) {
		for _, tag := range image.RepoTags {
			if _, err := e.ask(ctx, "tag", image.id(), tag); err != nil {
				return err
			}
		}
	}
	return nil
}

// imagesOf are the images of a slot's release, by what takes them from the engine: a name, or an ID.
func (d *DirSlot) imagesOf(s update.Slot) (out []string, err error) {
	dir := d.SlotDir(s)
	if i := containerIn(dir); i != nil {
		return []string{i.tag()}, nil
	}
	if composeIn(dir) == "" {
		return nil, nil
	}
	all, err := imagesIn(filepath.Join(dir, manifest.ComposeImages))
	for i := range all {
		out = append(out, all[i].handles()...)
	}
	return out, err
}

// engineOf is the engine for the release in a folder: compose may have another.
func (d *DirSlot) engineOf(ctx context.Context, dir string) (*engine, error) {
	if composeIn(dir) == "" {
		return d.engine()
	}
	return d.composeEngine(ctx)
}

// dropImages takes from the engine of the slot's release what lies in no slot any more.
func (d *DirSlot) dropImages(ctx context.Context, s update.Slot) {
	all, err := d.loaded()
	if err != nil || len(all) == 0 {
		return
	}
	e, err := d.engineOf(ctx, d.SlotDir(s))
	if err != nil {
		return
	}
	a, errA := d.imagesOf(update.A)
	b, errB := d.imagesOf(update.B)
	if errA != nil || errB != nil {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(all), func(tag string) bool {
		if slices.Contains(a, tag) || slices.Contains(b, tag) {
			return false
		}
		_, err := e.ask(ctx, "rmi", tag)
		if err != nil { // somebody else uses it
			d.log.Info("container image not removed", "image", tag, "err", err)
		}
		return err == nil || !e.knows(ctx, tag) && e.answers(ctx) == nil // a cut may have come after its removal
	})
	if len(kept) == len(all) {
		return
	}
	if err := d.noteLoaded(kept); err != nil {
		d.log.Warn("not written down which images are loaded", "err", err)
	}
}

func (d *DirSlot) loaded() (all []string, err error) {
	data, err := os.ReadFile(filepath.Join(d.dir, loadedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return all, json.Unmarshal(data, &all)
}

func (d *DirSlot) noteLoaded(all []string) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return durable.WriteVital(filepath.Join(d.dir, loadedFile), append(data, '\n'), 0o644)
}
