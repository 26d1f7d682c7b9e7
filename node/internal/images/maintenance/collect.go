package maintenance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// excess returns the number of bytes above the limit. It is zero or negative if the limit holds.
func excess(w model.Watermark, free, disk, images int64) int64 {
	if w.Permille > 0 {
		return disk - free - disk/1000*int64(w.Permille)
	}
	return images - w.Bytes
}

// Collect removes all cached images that are not needed. It keeps the images of releases that the
// swarm runs, is updating to or may roll back to. It also keeps the images of newer releases, pinned
// releases and intermediate releases on an upgrade path. If dryRun is true, it only lists the images
// that it would remove.
func (im *Images) Collect(ctx context.Context, dryRun bool) (*model.Collected, error) {
	return im.collect(ctx, dryRun, func(_ listing, s *model.StoredImage, _ int64) bool { return s.Needed == "" })
}

// RemoveRelease removes the images of a release from the cache. The release stays signed and can be
// imported again. RemoveRelease returns nodeerr.ErrNeeded for a release that the swarm runs, is
// updating to or may roll back to.
func (im *Images) RemoveRelease(ctx context.Context, component, version string) (*model.Collected, error) {
	if !im.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	rel, err := im.releaseNamed(component, version)
	if err != nil {
		return nil, err
	}
	if need := im.needs(im.Cluster.View()).Of(rel.Component, rel.Ref()); need.Required {
		return nil, fmt.Errorf("%w: %s (%s)", nodeerr.ErrNeeded, releaseName(rel), need.Reason)
	}
	out, err := im.collect(ctx, false, func(l listing, s *model.StoredImage, _ int64) bool {
		return !l.required[s.Image] && slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Manifest == s.Image })
	})
	if err != nil {
		return nil, err
	}
	if len(out.Removed) == 0 {
		for _, v := range rel.Variants {
			if im.Cache.IsReserved(v.Manifest) {
				return nil, fmt.Errorf("%w: a running command, such as starling ship, uses the images of %s; try again when it has ended", nodeerr.ErrNeeded, releaseName(rel))
			}
			if im.Cache.InSlot(v.Manifest) {
				return nil, fmt.Errorf("%w: %s is installed in a slot of this robot, and stays until the next release replaces it", nodeerr.ErrNeeded, releaseName(rel))
			}
		}
		return nil, fmt.Errorf("%w: %s has no image to remove, or shares its images with a release that is in use", nodeerr.ErrNoImage, releaseName(rel))
	}
	return out, nil
}

// describeImages formats a number of images and their total size, as in "2 images (1.5 MiB)".
func describeImages(n int, bytes int64) string {
	return fmt.Sprintf("%s (%s)", human.Count(n, "image"), human.FormatBytes(bytes))
}

// collect removes the images that the function pick selects, oldest first. The last argument of
// pick is the number of bytes removed so far.
func (im *Images) collect(ctx context.Context, dryRun bool, pick func(v listing, s *model.StoredImage, gone int64) bool) (*model.Collected, error) {
	done, err := im.Cache.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	all, err := im.list()
	if err != nil {
		return nil, err
	}
	out := &model.Collected{Schema: model.CollectedSchema, DryRun: dryRun, Removed: []model.StoredImage{}}
	var names []string
	for i := range all.Images {
		s := &all.Images[i]
		if !pick(all, s, out.Bytes) {
			continue
		}
		if !dryRun {
			gone, err := im.Cache.RemoveIfUnused(s.Image)
			if err != nil {
				return nil, fmt.Errorf("remove image %s: %w", s.Image.Short(), err)
			}
			if !gone { // an export or a command has started since the image was listed
				continue
			}
		}
		out.Removed = append(out.Removed, *s)
		out.Bytes += s.Bytes
		names = append(names, imageName(s))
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

const (
	// maxCached is a second high watermark, on the number of cached images and packs. Each takes
	// memory and a file descriptor, however small it is. lowCached is its low watermark.
	maxCached, lowCached = 128, 96
	// maxScanDelay is the longest time between two scans of a cache that may be above a watermark.
	maxScanDelay = time.Hour
)

// scanInputs are the conditions that usually decide the result of a scan, and are cheap to read.
type scanInputs struct {
	view     *verified.View
	cached   int  // number of images and packs
	diskFull bool // the disk is above a watermark in per cent
}

// A scanSchedule decides when to scan the cache, which reads the size of every file in it. A scan is
// due at once when its inputs change. Otherwise scans back off exponentially. They still notice
// other changes, such as the end of an export.
type scanSchedule struct {
	inputs scanInputs
	since  time.Time // when the inputs changed
	next   time.Time
}

// due reports whether to scan now.
func (s *scanSchedule) due(now time.Time, in scanInputs) bool {
	if in != s.inputs {
		*s = scanSchedule{inputs: in, since: now}
	}
	if now.Before(s.next) {
		return false
	}
	s.next = now.Add(min(now.Sub(s.since), maxScanDelay))
	return true
}

// CollectPeriodically keeps the image cache between the watermarks, and removes the images of releases
// that have left the trust metadata. It warns once if needed images keep the cache above the high watermark.
func (im *Images) CollectPeriodically(ctx context.Context) error {
	if im.StoreHigh.IsZero() {
		return nil
	}
	tick := time.NewTicker(im.Cluster.Timing.Pull)
	defer tick.Stop()
	var schedule scanSchedule
	var listed *trust.Set // the trust metadata of the last removal of obsolete images
	told := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if v := im.Cluster.ReadyView(); v != nil && v.Trust != listed && im.Cache.Len() > 0 {
				listed = v.Trust
				obsolete := func(v listing, s *model.StoredImage, _ int64) bool {
					if v.obsolete[s.Image] && v.reserved[s.Image] {
						listed = nil // try again at the next tick
					}
					return v.obsolete[s.Image] && s.Needed == ""
				}
				if _, err := im.collect(ctx, false, obsolete); err != nil && ctx.Err() == nil {
					im.Log.Warn("cannot remove unused images", "err", err)
				}
			}
		case <-im.Cache.Added:
			schedule = scanSchedule{}
		}
		in := scanInputs{view: im.Cluster.ReadyView(), cached: im.Cache.Len()}
		if in.view == nil {
			continue
		}
		if im.StoreHigh.Permille > 0 {
			free, disk, err := store.Disk(string(im.Cluster.Dir))
			in.diskFull = err != nil || excess(im.StoreHigh, free, disk, 0) > 0 // the scan reports the error
			if !in.diskFull && in.cached <= maxCached {
				schedule, told = scanSchedule{}, false
				continue
			}
		}
		if !schedule.due(time.Now(), in) {
			continue
		}
		over, err := im.collectAbove(ctx)
		if err != nil && ctx.Err() == nil {
			im.Log.Warn("cannot remove unused images", "err", err)
			continue
		}
		if over > 0 && !told {
			im.Log.Warn("the store is above its high watermark, but all images are in use", "bytes", over)
			im.History.Record(model.Event{Kind: "store", Text: fmt.Sprintf("the image cache is %s above the limit \"store.low\", and all remaining images are needed; free disk space, or run: starling release rm VERSION", human.FormatBytes(over))})
		}
		told = over > 0
	}
}

// collectAbove removes unneeded images if the cache is above a high watermark, and does nothing
// otherwise. It stops removing at the low watermark. It returns the number of bytes that remain
// above the low watermark.
func (im *Images) collectAbove(ctx context.Context) (over int64, err error) {
	all, err := im.list()
	if err != nil {
		return 0, err
	}
	tooLarge, surplus := excess(im.StoreHigh, all.Free, all.Disk, all.bytes()) > 0, 0
	if len(all.Images) > maxCached {
		surplus = len(all.Images) - lowCached
	}
	if !tooLarge && surplus == 0 {
		return 0, nil
	}
	out, err := im.collect(ctx, false, func(v listing, s *model.StoredImage, gone int64) bool {
		if s.Needed != "" {
			return false
		}
		surplus--
		return surplus >= 0 || tooLarge && excess(im.StoreLow, v.Free, v.Disk, v.bytes())-gone > 0
	})
	if err != nil || !tooLarge {
		return 0, err
	}
	return excess(im.StoreLow, all.Free, all.Disk, all.bytes()) - out.Bytes, nil
}

// Sweep removes the temporary files of writes that a power loss interrupted. It only removes files
// with names that the node itself generates.
func Sweep(dir statedir.Dir, log *slog.Logger) {
	folders := []string{dir.Path(), dir.Path("images"), dir.Path("invites"), dir.Path("raft"), dir.Path("chain")}
	for _, above := range []string{"docs", "state", "slots"} { // one subdirectory per document kind or component
		entries, err := os.ReadDir(dir.Path(above))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot scan a directory for temporary files", "err", err)
		}
		for _, e := range entries {
			if e.IsDir() {
				folders = append(folders, dir.Path(above, e.Name()))
			}
		}
	}
	for _, f := range folders {
		if err := durable.Sweep(f); err != nil {
			log.Warn("cannot remove temporary files left by a power cut", "err", err)
		}
	}
}
