package maintenance

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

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

// CollectPeriodically keeps the image cache between the watermarks. It warns once if needed images
// keep the cache above the high watermark.
func (im *Images) CollectPeriodically(ctx context.Context) error {
	if im.StoreHigh.IsZero() {
		return nil
	}
	tick := time.NewTicker(im.Cluster.Timing.Pull)
	defer tick.Stop()
	var schedule scanSchedule
	told := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-im.Cache.Added:
			schedule = scanSchedule{}
		}
		in := scanInputs{view: im.Cluster.ReadyView(), cached: im.Cache.Len()}
		if in.view == nil {
			continue
		}
		if im.StoreHigh.Permille > 0 {
			free, disk, err := store.Disk(string(im.Cluster.Dir))
			in.diskFull = err != nil || im.StoreHigh.excess(free, disk, 0) > 0 // the scan reports the error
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
	all, err := im.Stored()
	if err != nil {
		return 0, err
	}
	tooLarge, surplus := im.StoreHigh.excess(all.Free, all.Disk, all.bytes()) > 0, 0
	if len(all.Images) > maxCached {
		surplus = len(all.Images) - lowCached
	}
	if !tooLarge && surplus == 0 {
		return 0, nil
	}
	out, err := im.collect(ctx, false, func(v *StoreView, s *StoredImage, gone int64) bool {
		if s.Needed != "" {
			return false
		}
		surplus--
		return surplus >= 0 || tooLarge && im.StoreLow.excess(v.Free, v.Disk, v.bytes())-gone > 0
	})
	if err != nil || !tooLarge {
		return 0, err
	}
	return im.StoreLow.excess(all.Free, all.Disk, all.bytes()) - out.Bytes, nil
}
