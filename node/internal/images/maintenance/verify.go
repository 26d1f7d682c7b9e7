package maintenance

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// A storeReader reads images for a StoreCheck.
type storeReader struct {
	*model.StoreCheck
	uses     inventory.Uses
	progress func(read int64)
}

// VerifyStore reads and verifies every image in the slots and the cache. The node stops serving
// chunks that are damaged. To repair a cached image, import its .star file again. A slot is
// repaired when a release is installed in it.
func (im *Images) VerifyStore(ctx context.Context) (*model.StoreCheck, error) {
	v := im.Cluster.ReadyView()
	if v == nil {
		return nil, nodeerr.ErrNotReady
	}
	done, err := im.Cache.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	out := &model.StoreCheck{Schema: model.StoreCheckSchema, OK: true, Images: []model.CheckedImage{}}
	all, _, err := im.Cache.List()
	if err != nil {
		return nil, err
	}
	progress, end := im.operations.begin("verify", "")
	defer end()
	r := storeReader{out, im.Cache.Uses(v, im.Cluster.Releases, im.needs(v), append(im.Cache.Held(), all...)), im.verifyProgress(all, progress)}
	for _, d := range all {
		if err := im.verifyCached(ctx, d, r); err != nil {
			return nil, err
		}
	}
	for _, c := range im.Programs.Visible() {
		for _, slot := range []update.Slot{update.A, update.B} {
			if err := r.verifySlot(ctx, c, slot); err != nil {
				return nil, err
			}
		}
		c.CheckImage(ctx)
	}
	out.Text = "checked " + describeImages(len(out.Images), out.Bytes) + ": no damage found"
	if !out.OK {
		out.Text = "checked " + describeImages(len(out.Images), out.Bytes) + ": damage found"
		im.History.Record(model.Event{Kind: "store", Text: "image verification " + out.Text})
	}
	return out, nil
}

// verifySlot verifies the contents, sizes and modes of a slot's files, and lists added files.
func (c storeReader) verifySlot(ctx context.Context, of *component.Runner, slot update.Slot) error {
	img := of.Images().At(slot)
	if img == nil || !img.Sealed() && !of.Installed(slot) {
		return nil // empty or still downloading; the robot verifies a download itself
	}
	_, err := c.read(ctx, img, of.Name()+"/"+slot.String(), "")
	if err != nil {
		return err
	}
	out := &c.Images[len(c.Images)-1]
	if out.Modified, err = of.Images().Modified(ctx, slot); err == nil {
		out.Added, err = of.Images().Added(ctx, slot)
	}
	if err != nil {
		return fmt.Errorf("check the files in slot %s: %w", out.Place, err)
	}
	if len(out.Modified) > 0 {
		c.OK = false
		out.Text = "modified or damaged: " + human.JoinFirst(out.Modified, wording.MaxNamed, ", ") + "; the next release runs from intact files, and an update into this slot repairs it"
	}
	if len(out.Added) > 0 {
		out.Text += "; added files, which the next update discards: " + human.JoinFirst(out.Added, wording.MaxNamed, ", ")
	}
	return nil
}

// verifyProgress wraps a progress callback so that the caller passes only the number of bytes read.
// The wrapper supplies the total, which is the size of all images in the given list and in the
// slots.
func (im *Images) verifyProgress(images []manifest.Digest, progress func(done, total int64)) func(read int64) {
	all := lists.Map(images, im.Cache.At)
	for _, c := range im.Programs.Visible() {
		all = append(all, c.Images().At(update.A), c.Images().At(update.B))
	}
	var total int64
	for _, img := range all {
		if img != nil {
			total += img.Manifest().Bytes()
		}
	}
	return func(read int64) { progress(min(read, total), total) }
}

// verifyCached verifies a cached image. It removes damaged chunks from the image's journal, so that an
// import writes them again.
func (im *Images) verifyCached(ctx context.Context, d manifest.Digest, r storeReader) error {
	img := im.Cache.At(d)
	if img == nil {
		r.OK = false
		r.Images = append(r.Images, model.CheckedImage{
			Image: d, Place: "images", Releases: r.uses.Names(d),
			Text: "not served, because its manifest is missing or its import was interrupted; import its .star file again, or run: starling store gc",
		})
		return nil
	}
	bad, err := r.read(ctx, img, "images", "; import its .star file again, or an export from another member")
	if err != nil || len(bad) == 0 || im.Cache.IsPooled(d) { // a pool has removed the chunks itself
		return err
	}
	dir, journal := im.Cache.Paths(d)
	w, err := store.Open(store.Config{Dir: dir, Journal: journal, Manifest: img.Manifest(), Log: im.Log})
	if err != nil {
		return fmt.Errorf("record the damage of image %s: %w", d.Short(), err)
	}
	for _, c := range bad {
		if _, err := w.ReadChunk(c, nil); err != nil && !errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrNotHeld) {
			return errors.Join(fmt.Errorf("record the damage of image %s: %w", d.Short(), err), w.Close())
		}
	}
	return w.Close()
}

// read verifies all chunks of an image, adds the result to c's report, and returns the indexes of
// the damaged chunks. The parameter mend is the repair advice to show if there is damage.
func (c storeReader) read(ctx context.Context, img *store.Image, place, mend string) (bad []int, err error) {
	m := img.Manifest()
	out := model.CheckedImage{Image: img.Digest(), Place: place, Releases: c.uses.Names(img.Digest()), Chunks: len(m.Chunks)}
	buf := make([]byte, manifest.MaxChunkBytes)
	for i := range m.Chunks {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		data, err := img.ReadChunk(i, buf)
		switch {
		case err == nil:
			c.Bytes += int64(len(data))
			c.progress(c.Bytes)
		case errors.Is(err, store.ErrDamaged):
			out.Damaged++
			bad = append(bad, i)
		case errors.Is(err, store.ErrNotHeld):
			out.Missing++
		default:
			return nil, fmt.Errorf("read image %s: %w", img.Digest().Short(), err)
		}
	}
	out.Text = "intact"
	if out.Damaged+out.Missing > 0 {
		c.OK = false
		out.Text = fmt.Sprintf("%d of %d chunks are damaged or missing%s", out.Damaged+out.Missing, out.Chunks, mend)
	}
	c.Images = append(c.Images, out)
	return bad, nil
}
