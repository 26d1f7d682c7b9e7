package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

func TestDataIsRestored(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	d.cfg.RestoreData = true
	db := func(folder string) string {
		paths, err := filepath.Glob(filepath.Join(r.root, "app", folder, "db"))
		require.NoError(t, err)
		if len(paths) == 0 {
			return "none"
		}
		require.Len(t, paths, 1)
		data, err := os.ReadFile(paths[0])
		require.NoError(t, err)
		return string(data)
	}
	start := func(slot update.Slot, counter uint64, back bool) {
		p := r.write(slot, ready)
		p.Release.Version, p.Release.Counter = strconv.FormatUint(counter, 10), counter
		p.Manifest = manifest.Sum([]byte(p.Release.Version))
		if !back {
			require.NoError(t, d.Install(bounded(t), p))
		}
		require.NoError(t, d.Activate(bounded(t), p, back))
		r.up()
	}
	start(update.A, 1, false)
	require.Equal(t, "1\n", db("data"))
	require.NoError(t, os.Symlink("db", filepath.Join(d.cfg.Data, "link")))
	start(update.B, 2, false)
	require.Equal(t, "1\n2\n", db("data"))
	require.Equal(t, "1\n", db("data.of-a-*"))

	start(update.A, 1, true)
	require.Equal(t, "1\n1\n", db("data"), "as release 1 had left it, and started once more")
	require.Equal(t, "1\n2\n", db("data.of-b-*"), "nothing is lost")
	require.Equal(t, "none", db("data.of-a-*"))
	to, err := os.Readlink(filepath.Join(d.cfg.Data, "link"))
	require.NoError(t, err)
	require.Equal(t, "db", to)

	start(update.B, 2, false)
	require.Equal(t, "1\n1\n2\n", db("data"), "a release that is tried again begins with what there is now")
	start(update.A, 1, false)
	require.Equal(t, "1\n1\n1\n", db("data"), "an older release that is wanted again finds its own")
	start(update.B, 2, true)
	require.Equal(t, "1\n1\n2\n2\n", db("data"), "and so does the newer one, if that fails")

	start(update.A, 3, false)
	require.Equal(t, "1\n1\n2\n2\n3\n", db("data"))
	require.Equal(t, "1\n1\n1\n", db("data.of-a-*"), "replaced data is kept until a commit")
	require.NoError(t, d.Commit(bounded(t), Payload{Slot: update.A}))
	require.Equal(t, "none", db("data.of-a-*"))
	require.Empty(t, d.RestoreFailure())
}

// An older build loses power at each step of restoring the data. Whichever release starts next finds
// its own data, and so does the other one afterwards.
func TestDataRestoreSurvivesAPowerCut(t *testing.T) {
	for cut, steps := range []func(d *DirSlot) error{
		func(*DirSlot) error { return nil },
		func(d *DirSlot) error { return os.Rename(d.cfg.Data, d.cfg.Data+".of-b") },
		func(d *DirSlot) error { return d.restoreData(t.Context(), update.A) },
	} {
		for _, first := range []update.Slot{update.A, update.B} {
			d := robot{t: t, root: t.TempDir()}.driver()
			write := func(dir, text string) {
				require.NoError(t, os.MkdirAll(dir, 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(dir, "db"), []byte(text), 0o644))
			}
			write(d.cfg.Data, "b")
			write(d.cfg.Data+".of-a", "a")
			require.NoError(t, steps(d))
			d = robot{t: t, root: filepath.Dir(d.dir)}.driver()
			for _, s := range []update.Slot{first, first.Other(), first} {
				require.NoError(t, d.restoreData(t.Context(), s))
				data, err := os.ReadFile(filepath.Join(d.cfg.Data, "db"))
				require.NoError(t, err)
				require.Equal(t, s.String(), string(data), "cut %d, then slot %s first", cut, first)
			}
		}
	}
}

// If the data cannot be backed up, the new release does not start and the old one keeps running.
func TestFailedDataBackupKeepsTheOldRelease(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	d.cfg.RestoreData = true
	require.NoError(t, d.Activate(bounded(t), r.write(update.A, ready), false))
	r.up()
	require.NoError(t, d.Commit(bounded(t), Payload{Slot: update.A, Run: []string{"run"}}))
	tools := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(tools, "cp"), []byte("#!/bin/sh\necho 'cp: no space left on device' >&2; exit 1"), 0o755))
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	err := d.Activate(bounded(t), r.write(update.B, ready), false)
	require.ErrorIs(t, err, ErrLater)
	require.ErrorContains(t, err, "data backup failed")
	r.up()
	link, linked := d.read(linkCurrent)
	require.True(t, linked)
	require.Equal(t, update.A, link)
	f, err := r.driver().Find(bounded(t))
	require.NoError(t, err)
	require.True(t, f.Running)
	require.Equal(t, update.A, f.Slot)
}

// With reflinks, data larger than the free space can be backed up.
func TestDataBackupUsesReflinks(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	large := filepath.Join(d.cfg.Data, "map")
	require.NoError(t, os.WriteFile(large, make([]byte, 1<<20), 0o644))
	if exec.CommandContext(t.Context(), "cp", "--reflink=always", large, large+".copy").Run() != nil {
		t.Skip("files do not share blocks on this disk (TMPDIR)")
	}
	require.NoError(t, os.Remove(large+".copy"))
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(d.cfg.Data, &disk))
	require.NoError(t, os.Truncate(large, 2*int64(disk.Bavail)*int64(disk.Bsize))) // a sparse file, which takes no space
	require.NoError(t, d.backups.CheckSpace(t.Context()))
	require.NoError(t, d.backups.Save(t.Context(), update.A))
	copies, err := filepath.Glob(d.cfg.Data + ".of-a-*/map")
	require.NoError(t, err)
	require.Len(t, copies, 1)
	info, err := os.Stat(copies[0])
	require.NoError(t, err)
	require.Equal(t, 2*int64(disk.Bavail)*int64(disk.Bsize), info.Size())
}

// Release 1 takes the slot of release 2 in a downgrade. It must not get the data that release 2 has left.
func TestDataBackupIsRestoredOnlyForItsRelease(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	d.cfg.RestoreData = true
	install := func(slot update.Slot, counter uint64) {
		p := r.write(slot, ready)
		p.Release.Version, p.Release.Counter = strconv.FormatUint(counter, 10), counter
		p.Manifest = manifest.Sum([]byte(p.Release.Version))
		require.NoError(t, d.Install(bounded(t), p))
		stale, err := filepath.Glob(d.cfg.Data + ".of-" + slot.String() + "*")
		require.NoError(t, err)
		require.Empty(t, stale)
		require.NoError(t, d.Activate(bounded(t), p, false))
		r.up()
	}
	install(update.A, 2)
	install(update.B, 3)
	install(update.A, 1)
	db, err := os.ReadFile(filepath.Join(d.cfg.Data, "db"))
	require.NoError(t, err)
	require.Equal(t, "2\n3\n1\n", string(db))
}

// A release that is committed in place has the image and the backup of the release before it.
func TestDataBackupSurvivesACommitInPlace(t *testing.T) {
	r := robot{t: t, root: t.TempDir()}
	d := r.driver()
	d.cfg.RestoreData = true
	for _, release := range []struct {
		slot    update.Slot
		counter uint64
	}{{update.A, 1}, {update.B, 3}, {update.A, 2}} {
		p := r.write(release.slot, ready)
		p.Release.Version, p.Release.Counter = strconv.FormatUint(release.counter, 10), release.counter
		p.Manifest = manifest.Sum([]byte(release.slot.String()))
		require.NoError(t, d.Install(bounded(t), p))
		require.NoError(t, d.Activate(bounded(t), p, false))
		r.up()
	}
	db, err := os.ReadFile(filepath.Join(d.cfg.Data, "db"))
	require.NoError(t, err)
	require.Equal(t, "1\n2\n", string(db))
}
