package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node"
)

const (
	changeRobots = 4
	// fastestPlan updates all robots without canaries or soak times. Voters still take turns.
	fastestPlan = "--yes --lockfile none --canary 0% --canary-min 0 --waves 100% --batch 100% --soak 0s --robot-hours 0s " +
		"--wave-soak 0s --final-soak 0s --min-healthy 1s --prefetch all"
)

// A changeRun holds the measurements of one changed line. Sizes are those of one robot.
type changeRun struct{ staged, running, rsync, ostree, cpu, written, received, growth float64 }

// smallChange returns a case that changes one line in Go's source tree, beside rsync and ostree. The tree
// gets a further extraMiB in one file, and extraFiles small files.
func smallChange(extraMiB, extraFiles int) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) (err error) {
		_, noRsync := exec.LookPath("rsync")
		_, noOSTree := exec.LookPath("ostree")
		if err := errors.Join(canUseNetns(), noRsync, noOSTree); err != nil {
			return fmt.Errorf("%w: %w", errSkip, err)
		}
		self, err := b.starling(ctx)
		if err != nil {
			return err
		}
		f, err := b.newFleet(ctx, self, changeRobots, 0)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.close()) }()
		if err := f.writeTree(ctx, extraMiB/b.scale, extraFiles/b.scale); err != nil {
			return err
		}
		runs := make([]changeRun, 2+b.rounds) // the first two fill the slots
		for i := range runs {
			if runs[i], err = f.change(ctx, fmt.Sprintf("2.%d", i)); err != nil {
				return err
			}
		}
		var t table
		t.add("release", "staged s", "running s", "rsync s", "ostree s", "robot: CPU s", "MiB written", "kB received", "laptop: MiB added")
		for i, r := range runs {
			t.add(fmt.Sprint(i+1), number(r.staged, 1), number(r.running, 1), number(r.rsync, 2), number(r.ostree, 2),
				number(r.cpu, 2), number(r.written/mib, 1), number(r.received/1000, 0), number(r.growth/mib, 1))
		}
		return t.print(b.out)
	}
}

// shell runs a script in the fleet's directory.
func (f *fleet) shell(ctx context.Context, script string) error {
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = f.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}

// writeTree creates the directory "tree", and ostree's repositories.
func (f *fleet) writeTree(ctx context.Context, extraMiB, extraFiles int) error {
	source, err := goSource(ctx)
	if err == nil {
		err = f.shell(ctx, fmt.Sprintf(`cp -rL %q tree; chmod -R u+w tree; head -c %dM /dev/urandom >tree/model
			for i in $(seq 0 %d); do ostree init --mode=bare --repo=repo$i; done`, source, extraMiB, changeRobots))
	}
	for i := 0; i < extraFiles && err == nil; i++ {
		dir := filepath.Join(f.dir, "tree", "many", fmt.Sprint(i/100))
		err = errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), fmt.Appendf(nil, "%0100d\n", i), 0o644))
	}
	return err
}

// change edits the tree and distributes it with each tool.
func (f *fleet) change(ctx context.Context, version string) (r changeRun, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*runLimit)
	defer cancel()
	tree := filepath.Join(f.dir, "tree")
	err = os.WriteFile(filepath.Join(tree, "run"), []byte("#!/bin/sh\n# "+version+"\nexec sleep 3600\n"), fs.ModePerm)
	unsynced := f.shell(ctx, "sync")
	before, unread := f.counters()
	if err = errors.Join(err, unsynced, unread); err != nil {
		return r, err
	}
	began := time.Now()
	if _, err := f.run(ctx, append([]string{"ship", tree, "--version", version}, strings.Fields(fastestPlan)...)...); err != nil {
		return r, err
	}
	after, err := f.counters()
	r = changeRun{cpu: after.cpu - before.cpu, written: after.written - before.written, received: after.received - before.received, growth: after.growth - before.growth}
	for i := 1; i <= f.robots && err == nil; i++ {
		staged := 0.0
		_, err = f.event(ctx, i, func(e *node.Event) bool {
			since := e.Time.Sub(began).Seconds()
			if e.Release == version && staged == 0 && (e.Phase == "staged" || e.Phase == "armed") {
				staged = since
			}
			r.staged, r.running = max(r.staged, staged), max(r.running, since)
			return e.Release == version && e.Phase == "trial"
		})
	}
	if err == nil {
		r.rsync, err = f.inParallel(ctx, "true", "rsync -a --fsync --delete tree/ copy%d/")
	}
	if err == nil {
		r.ostree, err = f.inParallel(ctx, "ostree --repo=repo0 commit -b app tree",
			"ostree --repo=repo%[1]d pull-local repo0 app; ostree --repo=repo%[1]d checkout -H app deploy%[1]d-"+version)
	}
	return r, err
}

// inParallel runs the script first, and then the script each for all robots. It returns the total seconds.
func (f *fleet) inParallel(ctx context.Context, first, each string) (float64, error) {
	began := time.Now()
	if err := f.shell(ctx, first); err != nil {
		return 0, err
	}
	var all errgroup.Group
	for i := 1; i <= f.robots; i++ {
		all.Go(func() error { return f.shell(ctx, fmt.Sprintf(each, i)) })
	}
	err := all.Wait()
	return time.Since(began).Seconds(), err
}

// counters returns the totals of the last robot, and the size of the laptop's directory.
func (f *fleet) counters() (c changeRun, err error) {
	pid := f.nodes[f.robots].Process.Pid
	io, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, written, _ := strings.Cut(string(io), "\nwrite_bytes:")
	_, unparsed := fmt.Sscan(written, &c.written)
	_, received, unread := f.netns.traffic(f.robots)
	size, unmeasured := store.Size(f.home())
	c.cpu, c.received, c.growth = peer.CPUSecondsOf(pid), float64(received), float64(size)
	return c, errors.Join(err, unparsed, unread, unmeasured)
}
