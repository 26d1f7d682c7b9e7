package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/bench/peer"
	product "github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/node/join"
)

// A deltaMethod is a tool and its options for updating an old version to a new one.
type deltaMethod struct {
	name string
	run  func(ctx context.Context, b *bench, p *pair) (delta, error)
}

// deltaMethods lists all methods, starting with Starling's.
var deltaMethods = []deltaMethod{
	{"starling, pack", starlingPack},
	{"starling, chunks", starlingChunks},
	{"rsync -z", rsyncDelta},
	{"zsync", zsyncPlain},
	{"zsync -z", zsyncPacked},
	{"zstd --patch-from -3", zstdPatch("-3")},
	{"zstd --patch-from -19", zstdPatch("-19")},
	{"bsdiff", bsdiffPatch},
}

// usage is the resource usage of a process.
type usage struct {
	cpuSeconds float64
	peakRSS    int64 // bytes; sampled every few milliseconds if below the harness's own peak
}

// measureCommand runs a command and returns its output and its resource usage.
func measureCommand(ctx context.Context, argv ...string) (out string, u usage, err error) {
	if _, err := exec.LookPath(argv[0]); err != nil {
		return "", u, fmt.Errorf("%w: %s is not installed", errSkip, argv[0])
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var text, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &text, &errs
	if err := cmd.Start(); err != nil {
		return "", u, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			if err != nil {
				return "", u, fmt.Errorf("%s: %w: %s", argv[0], err, errs.String())
			}
			if r, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
				u.cpuSeconds = peer.Seconds(r.Utime) + peer.Seconds(r.Stime)
				// Maxrss also covers the harness, from which the process was forked.
				if peak := r.Maxrss << 10; peak > peer.PeakRSS("self") {
					u.peakRSS = peak
				}
			}
			return text.String(), u, nil
		case <-time.After(3 * time.Millisecond):
			u.peakRSS = max(u.peakRSS, peer.PeakRSS(strconv.Itoa(cmd.Process.Pid)))
		}
	}
}

// rsyncDelta updates a copy of the old file with rsync, using the delta algorithm as it would over
// a network.
func rsyncDelta(ctx context.Context, b *bench, p *pair) (d delta, err error) {
	target := filepath.Join(b.dir, "rsync-target")
	if err := runTool(ctx, "cp", p.olderOne, target); err != nil {
		return d, err
	}
	out, u, err := measureCommand(ctx, "rsync", "--no-whole-file", "--inplace", "--ignore-times", "-z", "--stats", p.newOne, target)
	if err != nil {
		return d, err
	}
	d.apply = usage{u.cpuSeconds, 0}
	for line := range strings.Lines(out) {
		for _, head := range []string{"Total bytes sent: ", "Total bytes received: "} {
			if rest, ok := strings.CutPrefix(line, head); ok {
				n, err := strconv.ParseInt(strings.ReplaceAll(strings.TrimSpace(rest), ",", ""), 10, 64)
				if err != nil {
					return d, err
				}
				d.wire += n
			}
		}
	}
	return d, runTool(ctx, "cmp", p.newOne, target)
}

// zstdPatch returns a method that creates a patch for the whole file at the given compression
// level.
func zstdPatch(level string) func(context.Context, *bench, *pair) (delta, error) {
	return func(ctx context.Context, b *bench, p *pair) (d delta, err error) {
		patch, target := filepath.Join(b.dir, "patch.zst"), filepath.Join(b.dir, "zstd-target")
		long := "--long=" + strconv.Itoa(min(31, max(27, int(math.Ceil(math.Log2(float64(p.bytes)))))))
		return measurePatch(ctx, p, patch, target,
			[]string{"zstd", "-q", "-f", level, long, "--patch-from=" + p.olderOne, p.newOne, "-o", patch},
			[]string{"zstd", "-q", "-f", "-d", long, "--patch-from=" + p.olderOne, patch, "-o", target})
	}
}

// maxBsdiffBytes is the largest input for bsdiff, which needs 17 times the input size in memory and
// runs for minutes.
const maxBsdiffBytes = 64 * mib

func bsdiffPatch(ctx context.Context, b *bench, p *pair) (d delta, err error) {
	if p.bytes > maxBsdiffBytes {
		return d, fmt.Errorf("%w: more than %d MiB", errSkip, maxBsdiffBytes/mib)
	}
	patch, target := filepath.Join(b.dir, "patch.bsdiff"), filepath.Join(b.dir, "bsdiff-target")
	return measurePatch(ctx, p, patch, target, []string{"bsdiff", p.olderOne, p.newOne, patch}, []string{"bspatch", p.olderOne, target, patch})
}

// measurePatch measures the command that creates the file patch, and the command that applies it to
// produce the file target.
func measurePatch(ctx context.Context, p *pair, patch, target string, create, apply []string) (d delta, err error) {
	if _, d.make, err = measureCommand(ctx, create...); err != nil {
		return d, err
	}
	if _, d.apply, err = measureCommand(ctx, apply...); err != nil {
		return d, err
	}
	info, err := os.Stat(patch)
	if err != nil {
		return d, err
	}
	d.wire = info.Size()
	return d, runTool(ctx, "cmp", p.newOne, target)
}

// starlingChunks uses the exchange to transfer the new tree to a robot that has the old tree
// installed. The robot copies the chunks that both trees share from its own disk.
func starlingChunks(ctx context.Context, b *bench, p *pair) (delta, error) {
	return starlingUpdate(ctx, b, p, map[string]string{"old": p.older, "tree": "1"})
}

// starlingPack builds the delta pack from the old version to the new one. The robot downloads the
// pack through the exchange, applies it, and downloads the remaining chunks.
func starlingPack(ctx context.Context, b *bench, p *pair) (d delta, err error) {
	argv, err := b.argv(ctx, system{name: "pack", pkg: "pack"})
	if err != nil {
		return d, err
	}
	dir, err := os.MkdirTemp(b.dir, "pack-")
	if err != nil {
		return d, err
	}
	out, made, err := measureCommand(ctx, argv[0], p.older, p.newer, filepath.Join(dir, product.PackFile))
	if err != nil {
		return d, err
	}
	var s product.Stats
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		return d, err
	}
	if with := s.Wire - s.Saved + s.Pack; s.Covered == 0 || with*1000 > s.Wire*product.WorthPermille {
		return d, fmt.Errorf("%w: a pack would save little: %d bytes with it, %d without", errSkip, with, s.Wire)
	}
	d, err = starlingUpdate(ctx, b, p, map[string]string{"old": p.older, "tree": "1", "pack": dir})
	d.make = made
	return d, err
}

// starlingUpdate transfers the new tree to one robot.
func starlingUpdate(ctx context.Context, b *bench, p *pair, options map[string]string) (d delta, err error) {
	s, err := find("starling")
	if err != nil {
		return d, err
	}
	im := &image{path: p.newer, meta: p.newOne, size: p.bytes}
	w, err := b.newSwarm(ctx, setup{system: s, image: im, fetchers: 1, options: options})
	if err != nil {
		return d, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.begin(); err != nil {
		return d, err
	}
	if _, err := w.finish(ctx); err != nil {
		return d, err
	}
	stats, err := w.stats(ctx)
	if err != nil {
		return d, err
	}
	d.apply = usage{stats[1].CPUSeconds, stats[1].PeakRSSBytes}
	manifests := []string{im.meta + ".manifest"}
	if options["pack"] != "" {
		manifests = append(manifests, im.meta+".pack.manifest")
	}
	for _, m := range manifests {
		data, err := os.ReadFile(m)
		if err != nil {
			return d, err
		}
		sent, err := new(join.Packer).Pack(data) // compressed, as when nodes serve documents
		if err != nil {
			return d, err
		}
		d.list += int64(len(sent))
	}
	d.wire = stats[1].From[0] + d.list
	return d, runTool(ctx, "diff", "-rq", "--no-dereference", p.newer, filepath.Join(w.children[1].spec.Dir, "slot"))
}
