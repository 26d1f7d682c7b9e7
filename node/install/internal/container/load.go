package container

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/update"
)

// loadNewLayers loads the images of slot s, which are in dir. It first tries without the layers that the
// engine has for the other slot. An engine does not read the file of such a layer, and fails if it needs
// one after all, because it checks each layer against the image's config. An engine that is known to need
// all layers gets them at once.
func (r *Runtime) loadNewLayers(ctx context.Context, e *Engine, s update.Slot, dir string, all []Image) error {
	other, _ := imagesIn(filepath.Join(r.slotDir(s.Other()), strings.TrimPrefix(dir, r.slotDir(s)))) // it may have none
	other = slices.DeleteFunc(other, func(i Image) bool { return len(i.RepoTags) == 0 || !e.hasImage(ctx, i.Tag()) })
	if known := sharedLayers(all, other); len(known) > 0 && !e.needsAllLayers(ctx) {
		err := r.load(ctx, *e, dir, all, known)
		if err == nil || ctx.Err() != nil {
			return err
		}
		r.Log.Info("the engine needs all layers of the image", "err", err)
	}
	return r.load(ctx, *e, dir, all, nil)
}

// sharedLayers returns the layers that the images of next need only on top of the same layers as an image of
// loaded. Engines store a layer once for each such stack. A layer's file is named after its digest.
func sharedLayers(next, loaded []Image) map[string]bool {
	known, needed := map[string]bool{}, []string{}
	for _, i := range next {
		shared := 0
		for _, old := range loaded {
			n := 0
			for n < min(len(i.Layers), len(old.Layers)) && i.Layers[n] == old.Layers[n] {
				n++
			}
			shared = max(shared, n)
		}
		for _, name := range i.Layers[:shared] {
			known[name] = true
		}
		needed = append(needed, i.Layers[shared:]...)
	}
	for _, name := range needed {
		delete(known, name)
	}
	return known
}

// needsAllLayers reports whether the engine is Docker with the containerd image store, which reads a whole
// archive and then refuses it if a layer is missing. The store can change between updates.
func (e *Engine) needsAllLayers(ctx context.Context) bool {
	if e.isPodman() {
		return false
	}
	out, err := e.query(ctx, "info", "--format", "{{json .}}")
	var info struct{ DriverStatus [][2]string }
	if err != nil || json.NewDecoder(strings.NewReader(out)).Decode(&info) != nil {
		return false // the attempt to load decides
	}
	return slices.Contains(info.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"})
}

// isPodman reports whether the engine is podman, which requires a file for every layer.
func (e *Engine) isPodman() bool { return filepath.Base(e.path) == "podman" }

// load loads the images in dir into the engine, without the known layers. podman first copies the images to a temporary file,
// which a power cut would leave behind in /var/tmp. This method therefore points TMPDIR to a
// directory that the next call clears.
func (r *Runtime) load(ctx context.Context, e Engine, dir string, all []Image, known map[string]bool) (err error) {
	tmp := filepath.Join(r.Dir, "loading")
	if err := errors.Join(os.RemoveAll(tmp), os.Mkdir(tmp, 0o700)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	e.env = []string{"TMPDIR=" + tmp}
	archive, w := io.Pipe()
	packed := make(chan error, 1)
	go func() { // ends when the engine has read everything or has exited
		err := pack(w, dir, all, known, e.isPodman())
		packed <- err
		w.CloseWithError(err)
	}()
	_, err = e.run(ctx, loadTimeout, archive, "load")
	archive.CloseWithError(io.ErrClosedPipe)
	if bad := <-packed; bad != nil && !errors.Is(bad, io.ErrClosedPipe) {
		return bad // the engine would only report truncated input
	}
	return err
}

// pack writes the images as an archive for "podman load" and "docker load". It leaves out the known layers,
// or writes empty files in their place if stubs is set.
func pack(to io.Writer, dir string, all []Image, known map[string]bool, stubs bool) error {
	w := tar.NewWriter(to)
	names, done := []string{containerList}, map[string]bool{}
	for _, i := range all {
		names = append(append(names, i.Config), i.Layers...)
	}
	for _, name := range names {
		if done[name] || !filepath.IsLocal(name) {
			continue
		}
		done[name] = true
		var err error
		if !known[name] {
			err = packFile(w, dir, name)
		} else if stubs {
			err = w.WriteHeader(&tar.Header{Name: name, Mode: 0o644})
		}
		if err != nil {
			return err
		}
	}
	return w.Close()
}

func packFile(w *tar.Writer, dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: info.Size()}); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
