package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
	"github.com/starling-swarm/starling/node"
)

const (
	largeMiB     = 1638 // 1.6 GiB
	largeChanges = 40
)

// large measures how soon robots start to download a large image, and how much memory the
// operator's node needs. It measures this first for a new image and then for a slightly changed
// version of that image.
func (b *bench) large(ctx context.Context) (err error) {
	if err := canUseNetns(); err != nil {
		return fmt.Errorf("%w: %w", errSkip, err)
	}
	self, unbuilt := b.starling(ctx)
	im, err := b.image(max(1, largeMiB/b.scale))
	if err := errors.Join(unbuilt, err); err != nil {
		return err
	}
	delete(b.images, int(im.size/mib)) // the file is modified below
	f, err := b.newFleet(ctx, self, 4, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	var t table
	t.add("image", "first download after", "operator's peak MiB", "pack")
	if err := f.rollOutLarge(ctx, &t, "new", "1.1", im); err != nil {
		return err
	}
	if err := errors.Join(im.scatter(largeChanges), f.rollOutLarge(ctx, &t, "changed", "1.2", im)); err != nil {
		return err
	}
	return t.print(b.out)
}

// rollOutLarge rolls out a release to all robots and adds a row with the results to t.
func (f *fleet) rollOutLarge(ctx context.Context, t *table, what, version string, im *image) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	if err := errors.Join(f.publish(ctx, version, im), f.b.settle()); err != nil {
		return err
	}
	began := time.Now()
	if _, err := f.run(ctx, rolloutStart(version)...); err != nil {
		return err
	}
	e, err := f.event(ctx, 1, func(e *node.Event) bool { return e.Kind == "phase" && e.Release == version })
	if err != nil {
		return err
	}
	took := e.Time.Sub(began)
	if _, err := f.run(ctx, "rollout", "wait"); err != nil {
		return err
	}
	pack := "none"
	if _, err := f.event(ctx, 1, func(e *node.Event) bool {
		if e.Kind == "patched" && e.Time.After(began) {
			pack = e.Text
		}
		return e.Release == version && e.Phase == "committed"
	}); err != nil {
		return err
	}
	t.add(what, number(took.Seconds(), 2)+" s", number(float64(peer.PeakRSS(fmt.Sprint(f.nodes[0].Process.Pid)))/mib, 0), pack)
	return nil
}

// scatter overwrites a few bytes of the file at the given number of random places.
func (im *image) scatter(places int) (err error) {
	f, err := os.OpenFile(im.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	change, random := []byte("changed"), rand.New(rand.NewPCG(1, 1))
	for ; places > 0 && err == nil; places-- {
		_, err = f.WriteAt(change, random.Int64N(im.size-int64(len(change))))
	}
	return errors.Join(err, f.Close())
}
