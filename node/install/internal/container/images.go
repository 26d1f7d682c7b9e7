package container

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
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// loadedFile lists the images that this component has loaded into the engine. They are removed from
// the engine when no slot holds them.
const loadedFile = "loaded"

// Install loads the images of a slot into the engine. For a compose release, it first checks that
// this robot supports the release. If rollback is set, it checks only the variables.
func (r *Runtime) Install(ctx context.Context, spec Spec, rollback bool) error {
	dir := r.slotDir(spec.Slot)
	held, err := r.imagesOf(spec.Slot)
	if err != nil || len(held) == 0 {
		return err
	}
	e, err := r.ReadyEngine(ctx, dir)
	if err != nil {
		return err
	}
	if ComposeFile(dir) != "" {
		c := r.Compose(spec)
		if err = c.CheckVariables(); err == nil && !rollback {
			err = c.check(ctx, e)
		}
		if err != nil {
			return outcome.Refuse(err.Error(), outcome.ErrLater)
		}
	}
	// Images that the engine already had are not recorded, so that they are never removed.
	held = slices.DeleteFunc(held, func(i string) bool { return e.hasImage(ctx, i) })
	all, err := r.loaded()
	if err == nil && len(held) > 0 {
		err = r.recordLoaded(append(all, held...))
	}
	if err != nil { // the only effect is an image that is never removed
		r.Log.Warn("cannot record the loaded container images", "err", err)
	}
	began := time.Now()
	if i := ImageIn(dir); i == nil {
		err = r.loadComposeImages(ctx, e, spec.Slot)
	} else if !e.hasImage(ctx, i.Tag()) {
		err = r.loadNewLayers(ctx, e, spec.Slot, dir, []Image{*i})
	}
	if errors.Is(err, syscall.ENOSPC) {
		return outcome.Refuse("no disk space to load the container image", outcome.ErrLater)
	}
	if err != nil {
		return fmt.Errorf("install slot %s: %w", spec.Slot, err)
	}
	r.Log.Info("container images loaded", "images", len(held), "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// ownTags reports whether a compose image has tags that Starling derived from its content. Releases
// built by an older Starling keep the author's tags instead, and the release in the other slot may
// use the same tag for a different image.
func (i Image) ownTags() bool {
	return len(i.RepoTags) > 0 && strings.HasSuffix(i.RepoTags[0], fmt.Sprintf("%.24s", i.id()))
}

// handles returns the names by which an engine finds and removes a compose image.
func (i Image) handles() []string {
	if i.ownTags() {
		return i.RepoTags
	}
	return []string{i.id()}
}

// hasOwnTags reports whether the images of the compose release in dir have content-derived tags;
// see Image.ownTags.
func hasOwnTags(dir string) bool {
	all, err := imagesIn(filepath.Join(dir, manifest.ComposeImages))
	return err == nil && slices.ContainsFunc(all, Image.ownTags)
}

// loadComposeImages makes the images of a slot available under the names in its compose file.
func (r *Runtime) loadComposeImages(ctx context.Context, e *Engine, s update.Slot) error {
	dir := filepath.Join(r.slotDir(s), manifest.ComposeImages)
	all, err := imagesIn(dir)
	if err != nil {
		return err
	}
	for _, image := range all {
		if slices.ContainsFunc(image.handles(), func(name string) bool { return !e.hasImage(ctx, name) }) {
			return r.loadNewLayers(ctx, e, s, dir, all)
		}
	}
	for _, image := range slices.DeleteFunc(all, Image.ownTags) {
		for _, tag := range image.RepoTags {
			if _, err := e.query(ctx, "tag", image.id(), tag); err != nil {
				return err
			}
		}
	}
	return nil
}

// imagesOf returns the tags or IDs by which the engine removes the images of a slot.
func (r *Runtime) imagesOf(s update.Slot) (out []string, err error) {
	dir := r.slotDir(s)
	if i := ImageIn(dir); i != nil {
		return []string{i.Tag()}, nil
	}
	if ComposeFile(dir) == "" {
		return nil, nil
	}
	all, err := imagesIn(filepath.Join(dir, manifest.ComposeImages))
	for i := range all {
		out = append(out, all[i].handles()...)
	}
	return out, err
}

// engineOf returns the engine for the release in dir. Compose releases may use a different engine
// than single containers.
func (r *Runtime) engineOf(ctx context.Context, dir string) (*Engine, error) {
	if ComposeFile(dir) == "" {
		return r.engine()
	}
	return r.composeEngine(ctx)
}

// PruneImages removes the images that this component loaded into the engine and that neither slot
// holds any more. It uses the engine of the release in slot s.
func (r *Runtime) PruneImages(ctx context.Context, s update.Slot) {
	all, err := r.loaded()
	if err != nil || len(all) == 0 {
		return
	}
	e, err := r.engineOf(ctx, r.slotDir(s))
	if err != nil {
		return
	}
	a, errA := r.imagesOf(update.A)
	b, errB := r.imagesOf(update.B)
	if errA != nil || errB != nil {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(all), func(tag string) bool {
		if slices.Contains(a, tag) || slices.Contains(b, tag) {
			return false
		}
		_, err := e.query(ctx, "rmi", tag)
		if err != nil { // probably in use by another container
			r.Log.Info("cannot remove a container image", "image", tag, "err", err)
		}
		return err == nil || !e.hasImage(ctx, tag) && e.ping(ctx) == nil // it may have been removed just before a power cut
	})
	if len(kept) == len(all) {
		return
	}
	if err := r.recordLoaded(kept); err != nil {
		r.Log.Warn("cannot record the loaded container images", "err", err)
	}
}

func (r *Runtime) loaded() (all []string, err error) {
	data, err := os.ReadFile(filepath.Join(r.Dir, loadedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return all, json.Unmarshal(data, &all)
}

func (r *Runtime) recordLoaded(all []string) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return durable.WriteVital(filepath.Join(r.Dir, loadedFile), append(data, '\n'), 0o644)
}

// An Image is an entry of the manifest.json in a slot, in the format of "docker save". See
// bundle.ContainerDriver.
type Image struct {
	Config   string
	RepoTags []string
	Layers   []string
}

const containerList = "manifest.json"

// maxDocument limits the size of the image manifests and configs that are read, as registries do.
// The limit is needed because a release without containers may have an unrelated, large file with
// the same name.
const maxDocument = 4 << 20

func readDocument(path string, into any) error { return fsutil.ReadJSON(path, maxDocument, into) }

// imagesIn returns the container images in dir.
func imagesIn(dir string) (all []Image, err error) {
	return all, readDocument(filepath.Join(dir, containerList), &all)
}

// ImageIn returns the image of the single-container release in dir, or nil for another kind of
// release.
func ImageIn(dir string) *Image {
	all, err := imagesIn(dir)
	if err != nil || len(all) != 1 || len(all[0].RepoTags) != 1 || !strings.HasPrefix(all[0].RepoTags[0], "localhost/starling:") {
		return nil
	}
	return &all[0]
}

// Tag returns the name under which the engine knows the image of a single container.
func (i *Image) Tag() string { return i.RepoTags[0] }

// id returns the digest of a compose image's config. It is the image's ID, except in Docker's
// containerd store.
func (i *Image) id() string { return strings.TrimSuffix(filepath.Base(i.Config), ".json") }
