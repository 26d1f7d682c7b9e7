package store

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store/storetest"
)

var errCut = errors.New("the process is dead")

// A faultyDisk provides a faultHook. It counts the operations that change the slot, makes one of
// them fail, and records what was synced.
type faultyDisk struct {
	dir  string
	at   int   // the step that fails, counted from 1; zero means none
	err  error // the error of that step
	once bool  // only that step fails; otherwise all later steps fail too

	mu         sync.Mutex // guards the fields below
	steps      int
	failedStep string            // the step that failed
	synced     map[string][]byte // by path: contents that survive a power failure
	named      map[string]bool   // by path: files whose directory entries survive a power failure
}

func (d *faultyDisk) step(op, path string, bytes int) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.steps++
	switch {
	case d.failedStep != "" && !d.once:
		return 0, errCut
	case d.steps == d.at:
		d.failedStep = op
		return bytes / 2, d.err
	}
	switch op {
	case "fsync":
		d.keep(path)
	case "fsyncdir":
		d.files(func(p string) {
			if filepath.Dir(p) == path {
				d.named[p] = true
			}
		})
	case "syncfs":
		d.files(func(p string) {
			d.keep(p)
			d.named[p] = true
		})
	}
	return 0, nil
}

// files calls f with the path of each regular file.
func (d *faultyDisk) files(f func(path string)) {
	_ = filepath.WalkDir(d.dir, func(p string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			rel, _ := filepath.Rel(d.dir, p)
			f(rel)
		}
		return nil
	})
}

func (d *faultyDisk) keep(path string) {
	if b, err := os.ReadFile(filepath.Join(d.dir, path)); err == nil {
		d.synced[path] = b
	}
}

// powerCut simulates the loss of unsynced data. Each page randomly keeps its old or new content,
// and files whose directory entry was not synced randomly disappear.
func (d *faultyDisk) powerCut(t *testing.T, r *rand.Rand) {
	err := filepath.WalkDir(d.dir, func(p string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		rel, _ := filepath.Rel(d.dir, p)
		now, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		old := d.synced[rel]
		if !d.named[rel] && r.IntN(2) == 0 {
			return errors.Join(os.Chmod(filepath.Dir(p), 0o700), os.Remove(p))
		}
		old = append(old, make([]byte, max(0, len(now)-len(old)))...)
		left := bytes.Clone(now)
		for at := 0; at < len(now); at += 4096 {
			if r.IntN(2) == 0 {
				copy(left[at:min(at+4096, len(left))], old[at:])
			}
		}
		if bytes.Equal(left, now) {
			return nil
		}
		return errors.Join(os.Chmod(p, 0o600), os.WriteFile(p, left, 0o600))
	})
	require.NoError(t, err)
}

// A processRun records what one simulated process did before it crashed.
type processRun struct {
	returned map[int]bool // chunks whose WriteChunk returned nil
	flushed  map[int]bool // chunks covered by a successful Flush
	sealed   bool         // Seal returned nil
}

// runProcess opens the slot with d's faults and writes the sample in an order that depends on seed,
// flushing periodically. It retries a failed call three times.
func runProcess(d *faultyDisk, s slot, sample *storetest.Sample, seed uint64) (l processRun, err error) {
	l = processRun{returned: map[int]bool{}, flushed: map[int]bool{}}
	retry := func(f func() error) error {
		for k := 0; ; k++ {
			if err = f(); err == nil || k == 3 || errors.Is(err, errCut) {
				return err
			}
		}
	}
	var img *Image
	cfg := Config{Dir: s.dir, Journal: s.journal, Manifest: sample.Manifest}
	if err := retry(func() (err error) { img, err = open(cfg, d.step); return err }); err != nil {
		return l, err
	}
	defer img.Close()
	r := rand.New(rand.NewPCG(seed, 0))
	for k, n := range r.Perm(len(sample.Manifest.Chunks)) {
		if err := retry(func() error { return img.WriteChunk(n, sample.Chunk(n)) }); err != nil {
			return l, err
		}
		l.returned[n] = true
		if k%9 != 8 {
			continue
		}
		if err := retry(img.Flush); err != nil {
			return l, err
		}
		for n := range l.returned {
			l.flushed[n] = img.HasChunk(n)
		}
	}
	err = retry(func() error {
		for n := range sample.Manifest.Chunks {
			if err := img.WriteChunk(n, sample.Chunk(n)); err != nil {
				return err
			}
		}
		return img.Seal(context.Background())
	})
	l.sealed = err == nil
	return l, err
}

// stride trades test time for coverage. With 1, the crash tests inject a fault at every step.
var stride = flag.Int("stride", 29, "crash tests cut at every stride-th step")

// everyStep calls f for every stride-th step, until f reports that the process ended before that
// step. It always includes the first steps, which create the tree and the journal.
func everyStep(t *testing.T, f func(t *testing.T, at int) (struck bool)) {
	const first = 6
	for at := 1; f(t, at); {
		if at++; at > first {
			at += *stride - 1
		}
		require.Less(t, at, 5000, "a life never ends")
	}
}

// TestCrashAtEveryStepLosesNoChunk simulates a process crash at every step, including in the middle
// of writes, and leaves the files as they are. No written chunk may need to be downloaded again.
func TestCrashAtEveryStepLosesNoChunk(t *testing.T) {
	sample := storetest.NewSample(3)
	everyStep(t, func(t *testing.T, at int) bool {
		s := memorySlot(t)
		d := &faultyDisk{dir: s.dir, at: at, err: errCut, synced: map[string][]byte{}, named: map[string]bool{}}
		l, _ := runProcess(d, s, sample, uint64(at))
		img := openSlot(t, s, sample.Manifest)
		for n := range l.returned {
			require.True(t, img.HasChunk(n), "chunk %d was written before the cut at step %d (%s)", n, at, d.failedStep)
		}
		finish(t, img, sample, l)
		return d.failedStep != ""
	})
}

// TestPowerCut is like TestCrashAtEveryStepLosesNoChunk, but also discards unsynced data. Every chunk
// in the journal must be intact, and every flushed chunk must be held.
func TestPowerCut(t *testing.T) {
	sample := storetest.NewSample(4)
	everyStep(t, func(t *testing.T, at int) bool {
		s := memorySlot(t)
		d := &faultyDisk{dir: s.dir, at: at, err: errCut, synced: map[string][]byte{}, named: map[string]bool{}}
		l, _ := runProcess(d, s, sample, uint64(at))
		if _, err := os.Stat(s.dir); err == nil {
			d.powerCut(t, rand.New(rand.NewPCG(uint64(at), 9)))
		}
		img := openSlot(t, s, sample.Manifest)
		for n := range l.flushed {
			require.True(t, img.HasChunk(n), "chunk %d was flushed before the cut at step %d (%s)", n, at, d.failedStep)
		}
		finish(t, img, sample, l)
		return d.failedStep != ""
	})
}

// finish completes an interrupted image and verifies the result.
func finish(t *testing.T, img *testImage, sample *storetest.Sample, l processRun) {
	t.Helper()
	require.True(t, !l.sealed || img.Sealed(), "a seal survives")
	storetest.RequireChunks(t, sample, img)
	storetest.Fill(t, sample, img)
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, Verify(t.Context(), img.slot.dir, sample.Manifest))
	require.NoError(t, img.Close())
	require.NoError(t, Remove(img.slot.dir))
}

// TestStepFails makes one step fail with each kind of disk error. The call must report the error or
// recover, and retries must produce a sealed image.
func TestStepFails(t *testing.T) {
	sample := storetest.NewSample(5)
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EIO, syscall.EROFS, syscall.EMFILE} {
		t.Run(errno.Error(), func(t *testing.T) {
			everyStep(t, func(t *testing.T, at int) bool {
				s := memorySlot(t)
				d := &faultyDisk{dir: s.dir, at: at, err: errno, once: true, synced: map[string][]byte{}, named: map[string]bool{}}
				_, err := runProcess(d, s, sample, 1)
				require.NoError(t, err, "step %d (%s)", d.at, d.failedStep)
				require.NoError(t, Verify(t.Context(), s.dir, sample.Manifest))
				require.NoError(t, Remove(s.dir))
				return d.failedStep != ""
			})
		})
	}
}

// TestDiskFull makes the disk full from a certain write on. Calls must return ErrFull, held chunks
// must stay held, and writing must resume when there is space again.
func TestDiskFull(t *testing.T) {
	sample := storetest.NewSample(6)
	s := newSlot(t)
	room := true
	img, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: sample.Manifest}, func(op, _ string, bytes int) (int, error) {
		if !room && (op == "write" || op == "journal" || op == "create") {
			return bytes / 3, syscall.ENOSPC
		}
		return 0, nil
	})
	require.NoError(t, err)
	require.NoError(t, img.WriteChunk(0, sample.Chunk(0)))
	require.NoError(t, img.Flush())
	require.NoError(t, img.WriteChunk(1, sample.Chunk(1)))
	room = false
	err = img.WriteChunk(2, sample.Chunk(2))
	require.ErrorIs(t, err, ErrFull)
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.False(t, img.HasChunk(2))
	require.ErrorIs(t, img.Flush(), ErrFull, "the journal does not fit either")
	require.True(t, img.HasChunk(1), "the bytes are there all the same")
	storetest.RequireChunks(t, sample, img)
	room = true
	require.NoError(t, img.Flush())
	saved, err := loadJournal(s.journal)
	require.NoError(t, err)
	require.True(t, saved.held.Has(1), "what could not be written down is by the next flush")
	storetest.Fill(t, sample, img)
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, img.Close())
}

// After a failed sync, Flush drops the chunks that the kernel may have discarded.
func TestFlushCannotSync(t *testing.T) {
	sample := storetest.NewSample(6)
	s := newSlot(t)
	broken, whole := true, 0 // how often the whole file system was synced
	img, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: sample.Manifest}, func(op, _ string, _ int) (int, error) {
		if broken && (op == "fsync" || op == "syncfs") {
			return 0, syscall.EIO
		}
		if op == "syncfs" {
			whole++
		}
		return 0, nil
	})
	require.NoError(t, err)
	require.NoError(t, img.WriteChunk(0, sample.Chunk(0)))
	require.ErrorIs(t, img.Flush(), syscall.EIO)
	broken = false
	require.NoError(t, img.WriteChunk(0, sample.Chunk(0)))
	require.NoError(t, img.Flush())
	require.Equal(t, 1, whole, "the names of the new files were not synced either")
	require.NoError(t, img.WriteChunk(1, sample.Chunk(1)))
	broken = true
	require.ErrorIs(t, img.Flush(), syscall.EIO)
	require.True(t, img.HasChunk(0))
	require.False(t, img.HasChunk(1))
	broken = false
	storetest.Fill(t, sample, img)
	require.NoError(t, img.Seal(t.Context()))
	require.NoError(t, img.Close())
}

// A small file, which is created when its chunk is written, is durable after a flush. That must
// also hold if the flush syncs files individually.
func TestNameOfASmallFileIsSynced(t *testing.T) {
	data := []byte("small")
	m := &manifest.Manifest{
		Format: manifest.Format, PieceBytes: manifest.MinPieceBytes,
		Entries: []manifest.Entry{{Path: "etc", Kind: manifest.Dir, Mode: 0o755}, {Path: "etc/conf", Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(data))}},
		Chunks:  []manifest.Chunk{{Digest: manifest.Sum(data), Bytes: uint32(len(data))}},
	}
	s := newSlot(t)
	d := &faultyDisk{dir: s.dir, synced: map[string][]byte{}, named: map[string]bool{}}
	img, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: m}, d.step)
	require.NoError(t, err)
	require.NoError(t, img.Flush(), "the directories")
	require.NoError(t, img.WriteChunk(0, data))
	require.NoError(t, img.Flush())
	require.Equal(t, data, d.synced["etc/conf"])
	require.True(t, d.named["etc/conf"])
	require.NoError(t, img.Close())
}

func TestNewDirectoriesAreSyncedWithoutSyncfs(t *testing.T) {
	s, sample := newSlot(t), storetest.NewSample(1)
	d := &faultyDisk{dir: s.dir, synced: map[string][]byte{}, named: map[string]bool{}}
	img, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: sample.Manifest}, func(op, path string, bytes int) (int, error) {
		if op == "syncfs" {
			return 0, errors.ErrUnsupported
		}
		return d.step(op, path, bytes)
	})
	require.NoError(t, err)
	require.NoError(t, img.WriteChunk(0, sample.Chunk(0)))
	require.NoError(t, img.Flush())
	require.True(t, d.named["bin/app"])
	require.NoError(t, img.Close())
}

func TestOpenReportsAFullDisk(t *testing.T) {
	s := newSlot(t)
	_, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: storetest.NewSample(1).Manifest}, func(_, path string, _ int) (int, error) {
		if path == "bin/app" {
			return 0, syscall.ENOSPC
		}
		return 0, nil
	})
	require.ErrorIs(t, err, ErrFull)
}

// TestCrashDuringRepairKeepsChunksIntact removes a file, and then simulates a crash at every step of
// the Open that recreates it. Every chunk that is held afterwards must be intact.
func TestCrashDuringRepairKeepsChunksIntact(t *testing.T) {
	sample := storetest.NewSample(3)
	everyStep(t, func(t *testing.T, at int) bool {
		s := memorySlot(t)
		img := openSlot(t, s, sample.Manifest)
		storetest.Fill(t, sample, img)
		require.NoError(t, img.Close())
		require.NoError(t, os.Remove(filepath.Join(s.dir, "bin/app")))
		require.NoError(t, os.Truncate(filepath.Join(s.dir, "lib/b.so"), 10))
		d := &faultyDisk{dir: s.dir, at: at, err: errCut, synced: map[string][]byte{}, named: map[string]bool{}}
		if img, err := open(Config{Dir: s.dir, Journal: s.journal, Manifest: sample.Manifest}, d.step); err == nil {
			_ = img.Close() // may hit the injected crash
		}
		img = openSlot(t, s, sample.Manifest)
		finish(t, img, sample, processRun{})
		return d.failedStep != ""
	})
}
