package maintenance

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/model"
)

// A Watermark is a limit for the image cache, which holds the images outside the slots. Permille
// limits the total usage of the disk, and Bytes limits the size of the cached images. The zero
// value means no limit.
type Watermark struct {
	Permille int
	Bytes    int64
}

// IsZero reports whether w sets no limit.
func (w Watermark) IsZero() bool { return w == Watermark{} }

// excess returns the number of bytes above the limit. It is zero or negative if the limit holds.
func (w Watermark) excess(free, disk, images int64) int64 {
	if w.Permille > 0 {
		return disk - free - disk/1000*int64(w.Permille)
	}
	return images - w.Bytes
}

// A Collected lists the images that were removed or, with DryRun, would be removed.
type Collected struct {
	Schema  string        `json:"schema"`
	DryRun  bool          `json:"dry_run"`
	Removed []StoredImage `json:"removed"`
	Bytes   int64         `json:"bytes"`
	Text    string        `json:"text"`
}

// Collect removes all cached images that are not needed. It keeps the images of releases that the
// swarm runs, is updating to or may roll back to. It also keeps the images of newer releases, pinned
// releases and intermediate releases on an upgrade path. If dryRun is true, it only lists the images
// that it would remove.
func (im *Images) Collect(ctx context.Context, dryRun bool) (*Collected, error) {
	return im.collect(ctx, dryRun, func(_ *StoreView, s *StoredImage, _ int64) bool { return s.Needed == "" })
}

// RemoveRelease removes the images of a release from the cache. The release stays signed and can be
// imported again. RemoveRelease returns model.ErrNeeded for a release that the swarm runs, is
// updating to or may roll back to.
func (im *Images) RemoveRelease(ctx context.Context, component, version string) (*Collected, error) {
	if !im.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	rel, err := im.releaseNamed(component, version)
	if err != nil {
		return nil, err
	}
	if need := im.needs(im.Cluster.View()).Of(rel.Component, rel.Ref()); need.Required {
		return nil, fmt.Errorf("%w: %s (%s)", model.ErrNeeded, releaseName(rel), need.Reason)
	}
	out, err := im.collect(ctx, false, func(_ *StoreView, s *StoredImage, _ int64) bool {
		return !s.required && slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Manifest == s.Image })
	})
	if err != nil {
		return nil, err
	}
	if len(out.Removed) == 0 {
		for _, v := range rel.Variants {
			if im.Cache.InSlot(v.Manifest) {
				return nil, fmt.Errorf("%w: %s is installed in a slot of this robot, and stays until the next release replaces it", model.ErrNeeded, releaseName(rel))
			}
		}
		return nil, fmt.Errorf("%w: %s has no image to remove, or shares its images with a release that is in use", model.ErrNoImage, releaseName(rel))
	}
	return out, nil
}

// describeImages formats a number of images and their total size, as in "2 images (1.5 MiB)".
func describeImages(n int, bytes int64) string {
	return fmt.Sprintf("%s (%s)", human.Count(n, "image"), human.FormatBytes(bytes))
}

// collect removes the images that the function pick selects, oldest first. The last argument of
// pick is the number of bytes removed so far.
func (im *Images) collect(ctx context.Context, dryRun bool, pick func(v *StoreView, s *StoredImage, gone int64) bool) (*Collected, error) {
	done, err := im.Cache.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	all, err := im.Stored()
	if err != nil {
		return nil, err
	}
	out := &Collected{Schema: model.CollectedSchema, DryRun: dryRun, Removed: []StoredImage{}}
	var names []string
	for i := range all.Images {
		s := &all.Images[i]
		if !pick(all, s, out.Bytes) {
			continue
		}
		if !dryRun {
			gone, err := im.Cache.Refs.RemoveIfUnused(s.Image, func() error { return im.Cache.Remove(s.Image) })
			if err != nil {
				return nil, fmt.Errorf("remove image %s: %w", s.Image.Short(), err)
			}
			if !gone { // an export has started since the image was listed
				continue
			}
		}
		out.Removed = append(out.Removed, *s)
		out.Bytes += s.Bytes
		names = append(names, s.name())
	}
	out.Text = "no unused images to remove"
	if len(names) > 0 {
		list := describeImages(len(names), out.Bytes) + ": " + strings.Join(names, ", ")
		if dryRun {
			out.Text = "would remove " + list
		} else {
			out.Text = "removed " + list
			im.Log.Info("images removed", "bytes", out.Bytes, "images", strings.Join(names, ", "))
			im.History.Record(model.Event{Kind: "store", Text: out.Text})
		}
	}
	return out, nil
}
