package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// deltas compares how much each method transfers to update a robot from an old version to a new
// one.
func (b *bench) deltas(ctx context.Context) error {
	pairs, err := b.pairs(ctx)
	if err != nil {
		return err
	}
	for _, p := range pairs {
		if err := b.packBoth(ctx, p); err != nil {
			return err
		}
		if err := b.compareDeltas(ctx, p); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// packBoth creates a tar file of each version.
func (b *bench) packBoth(ctx context.Context, p *pair) error {
	own, err := os.MkdirTemp(b.dir, "pair-")
	if err != nil {
		return err
	}
	p.olderOne, p.newOne = filepath.Join(own, "old.tar"), filepath.Join(own, "new.tar")
	for dir, one := range map[string]string{p.older: p.olderOne, p.newer: p.newOne} {
		if err := runTool(ctx, "tar", "--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner", "-C", dir, "-cf", one, "."); err != nil {
			return err
		}
	}
	info, err := os.Stat(p.newOne)
	if err == nil {
		p.bytes = info.Size()
	}
	return err
}

// A delta holds the cost of one update method.
type delta struct {
	wire        int64 // bytes sent to the robot
	list        int64 // the part of wire that is metadata, such as manifests or block lists
	make, apply usage // zero if not measured
}

func (b *bench) compareDeltas(ctx context.Context, p *pair) error {
	b.say("%s: %.1f MiB as tar (load %s)", p.name, float64(p.bytes)/mib, load())
	var t table
	t.add("method", "bytes to the robot", "index bytes", "% of raw", "create CPU s", "create peak MiB", "apply CPU s", "apply peak MiB")
	for _, way := range deltaMethods {
		d, err := b.update(ctx, way, p)
		switch {
		case errors.Is(err, errSkip):
			b.say("%s skipped: %v", way.name, err)
			continue
		case err != nil:
			return fmt.Errorf("%s: %w", way.name, err)
		}
		list := "-"
		if d.list > 0 {
			list = fmt.Sprint(d.list)
		}
		cells := []string{way.name, fmt.Sprint(d.wire), list, fmt.Sprintf("%.2f", 100*float64(d.wire)/float64(p.bytes))}
		for _, u := range []usage{d.make, d.apply} {
			if u == (usage{}) {
				cells = append(cells, "-", "-")
				continue
			}
			peak := "-"
			if u.peakRSS > 0 {
				peak = fmt.Sprintf("%.0f", float64(u.peakRSS)/mib)
			}
			cells = append(cells, fmt.Sprintf("%.2f", u.cpuSeconds), peak)
		}
		t.add(cells...)
	}
	return t.print(b.out)
}

// updateLimit is the timeout for one method. At its highest level, zstd needs minutes for a large
// tree.
const updateLimit = 15 * time.Minute

// update measures one method of updating from the old version in p to the new version, with
// updateLimit as the timeout.
func (b *bench) update(ctx context.Context, way deltaMethod, p *pair) (delta, error) {
	ctx, cancel := context.WithTimeout(ctx, updateLimit)
	defer cancel()
	return way.run(ctx, b, p)
}
