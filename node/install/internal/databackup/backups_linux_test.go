package databackup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/update"
)

func bind(t *testing.T, from, at string) {
	require.NoError(t, errors.Join(os.MkdirAll(from, 0o755), os.MkdirAll(at, 0o755)))
	if err := syscall.Mount(from, at, "", syscall.MS_BIND, ""); err != nil {
		t.Skip("cannot make a bind mount: ", err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(at, syscall.MNT_DETACH)) })
}

// write stores the files of a slot's release, and removes the file that only the other release has.
func write(t *testing.T, dir string, s update.Slot) {
	require.NoError(t, errors.Join(os.MkdirAll(dir+"/logs", 0o755), os.RemoveAll(dir+"/only-"+s.Other().String())))
	for _, name := range []string{".db", "logs/index", "only-" + s.String()} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(s.String()), 0o644))
	}
}

func requireDataOf(t *testing.T, dir string, s update.Slot) {
	t.Helper()
	for _, name := range []string{".db", "logs/index", "only-" + s.String()} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, s.String(), string(data), name)
	}
	require.NoFileExists(t, dir+"/only-"+s.Other().String())
}

var errCut = errors.New("power cut")

// A robot has a record of its own, and a release in each slot.
type robot struct {
	*Backups
	t        *testing.T
	data     string
	releases [2]string
	log      bytes.Buffer
}

func newRobot(t *testing.T) *robot {
	dir := t.TempDir()
	r := &robot{t: t, data: dir + "/data", releases: [2]string{"1.0", "1.1"}}
	r.Backups = New(Config{
		Data: r.data, Record: dir + "/backups.json", Log: slog.New(slog.NewTextHandler(&r.log, nil)),
		Release: func(s update.Slot) manifest.Digest { return manifest.Sum([]byte(r.releases[s])) },
	})
	return r
}

// start prepares the data as the driver does, and reports whether it was restored.
func (r *robot) start(s update.Slot) bool {
	r.t.Helper()
	require.NoError(r.t, r.Migrate(r.t.Context(), r.facts(s)))
	restored, err := r.Restore(r.t.Context(), s)
	require.NoError(r.t, err)
	return restored
}

// facts describes two releases that were installed an hour ago. Slot b has the newer one.
func (r *robot) facts(s update.Slot) LegacyFacts {
	return LegacyFacts{Enabled: true, Slot: s, Installed: func(s update.Slot) (uint64, time.Time) {
		return uint64(s) + 1, time.Now().Add(-time.Hour)
	}}
}

// update runs the release in slot a, and then the release in slot b.
func (r *robot) update() {
	r.t.Helper()
	write(r.t, r.data, update.A)
	require.NoError(r.t, r.CheckSpace(r.t.Context()))
	require.NoError(r.t, r.Save(r.t.Context(), update.A))
	require.False(r.t, r.start(update.B))
	write(r.t, r.data, update.B)
}

// cutAfter calls f, and cuts the power after a number of steps. It reports whether f was interrupted.
func (r *robot) cutAfter(steps int, f func() error) bool {
	r.t.Helper()
	r.beforeStep = func() error {
		if steps--; steps < 0 {
			return errCut
		}
		return nil
	}
	if err := f(); err != nil {
		require.ErrorIs(r.t, err, errCut)
	}
	r.Backups = New(r.cfg)
	return steps < 0
}

func (r *robot) rollBack() error {
	_, err := r.Restore(r.t.Context(), update.A)
	return err
}

// copies returns the directories with data that a slot's release has left.
func (r *robot) copies(s update.Slot) (dirs []string) {
	l, err := examine(r.data)
	require.NoError(r.t, err)
	for _, p := range l.places() {
		found, err := filepath.Glob(p.path("of-"+s.String()) + "*")
		require.NoError(r.t, err)
		dirs = append(dirs, slices.DeleteFunc(found, func(path string) bool { return !isDir(path) })...)
	}
	return dirs
}

// requireRefusal rolls back, and checks that the robot reports a failure, also after a restart.
func (r *robot) requireRefusal(why Reason) {
	r.t.Helper()
	require.False(r.t, r.start(update.A))
	require.NotContains(r.t, r.log.String(), "restored the")
	r.Backups = New(r.cfg)
	require.NoError(r.t, r.Commit(r.t.Context(), update.A))
	require.NotNil(r.t, r.Failure())
	require.Equal(r.t, why, r.Failure().Reason)
}

func mount(t *testing.T, kind, at, options string) {
	require.NoError(t, os.MkdirAll(at, 0o755))
	if err := syscall.Mount(kind, at, kind, 0, options); err != nil {
		t.Skipf("cannot mount %s: %v", kind, err)
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(at, syscall.MNT_DETACH)) })
}

// link points the data to a directory, and creates that directory.
func link(t *testing.T, data, dir string) {
	require.NoError(t, errors.Join(os.MkdirAll(dir, 0o755), os.RemoveAll(data), os.Symlink(dir, data)))
}

func needLabels(t *testing.T) {
	if err := syscall.Setxattr(t.TempDir(), labelAttribute, []byte("x"), 0); err != nil {
		t.Skip("needs extended attributes (TMPDIR): ", err)
	}
}

// layouts has functions that set up the data directory. They return the path at which the files must appear.
var layouts = map[string]func(t *testing.T, data, disk string) string{
	"directory":   func(_ *testing.T, data, _ string) string { return data },
	"symlink":     func(t *testing.T, data, disk string) string { link(t, data, disk); return disk },
	"mount point": func(t *testing.T, data, disk string) string { bind(t, disk, data); return disk },
	"bind source": func(t *testing.T, data, disk string) string { bind(t, data, disk); return disk },
	"tmpfs":       func(t *testing.T, data, _ string) string { mount(t, "tmpfs", data, ""); return data },
	"no labels": func(t *testing.T, data, disk string) string {
		mount(t, "ramfs", disk, "")
		link(t, data, disk+"/app")
		return data
	},
	"overlayfs": func(t *testing.T, data, disk string) string {
		write(t, disk+"/lower/data", update.A)
		require.NoError(t, errors.Join(os.Mkdir(disk+"/upper", 0o755), os.Mkdir(disk+"/work", 0o755)))
		mount(t, "overlay", filepath.Dir(data), fmt.Sprintf("redirect_dir=off,lowerdir=%s/lower,upperdir=%[1]s/upper,workdir=%[1]s/work", disk))
		return data
	},
	"inner bind source": func(t *testing.T, data, disk string) string {
		bind(t, data+"/logs", disk)
		t.Cleanup(func() { require.True(t, sameFile(data+"/logs", disk)) })
		return data
	},
	"inner mount": func(t *testing.T, data, disk string) string {
		bind(t, disk, data+"/logs/bags")
		require.NoError(t, os.WriteFile(disk+"/bag", nil, 0o644))
		t.Cleanup(func() { require.FileExists(t, data+"/logs/bags/bag") })
		return data
	},
}

func TestEachReleaseGetsItsDataAfterAnyInterruption(t *testing.T) {
	for name, setUp := range layouts {
		t.Run(name, func(t *testing.T) {
			for run, cut := 0, true; cut; run++ {
				r, first := newRobot(t), slots[run%2]
				seen := setUp(t, r.data, t.TempDir())
				if name == "no labels" { // ramfs reports no free space
					write(t, r.data, update.A)
					require.NoError(t, r.Save(t.Context(), update.A))
					r.start(update.B)
					write(t, r.data, update.B)
				} else {
					r.update()
				}
				cut = r.cutAfter(run/2, r.rollBack)
				require.NoError(t, os.MkdirAll(r.data, 0o755)) // as the driver does
				for _, s := range []update.Slot{first, first.Other()} {
					r.start(s)
					requireDataOf(t, seen, s)
					require.Empty(t, r.copies(s))
					require.Nil(t, r.Failure())
				}
			}
		})
	}
}

// Without a start of the new release, there is nothing to roll back.
func TestAnInterruptedUpdateRestoresNothing(t *testing.T) {
	for steps, cut := 0, true; cut; steps++ {
		r := newRobot(t)
		write(t, r.data, update.A)
		cut = r.cutAfter(steps, func() error { return r.Save(t.Context(), update.A) })
		require.False(t, r.start(update.A))
		require.NoError(t, r.CheckSpace(t.Context()))
		require.Empty(t, append(r.copies(update.A), r.copies(update.B)...))
	}
}

func TestAReleaseCannotDeleteItsBackup(t *testing.T) {
	needLabels(t)
	for _, name := range []string{"directory", "symlink", "mount point"} {
		t.Run(name, func(t *testing.T) {
			r := newRobot(t)
			layouts[name](t, r.data, t.TempDir())
			r.update()
			all, err := filepath.Glob(r.data + "/*")
			require.NoError(t, err)
			if name == "directory" {
				all = []string{r.data}
			}
			for _, path := range all {
				require.NoError(t, os.RemoveAll(path))
			}
			require.True(t, r.start(update.A))
			requireDataOf(t, r.data, update.A)
			require.Empty(t, r.copies(update.A))
		})
	}
}

func TestADamagedBackupIsNeitherRestoredNorDeleted(t *testing.T) {
	for name, damage := range map[string]func(dir string) error{
		"deleted file": func(dir string) error { return os.Remove(dir + "/.db") },
		"added file":   func(dir string) error { return os.WriteFile(dir+"/logs/new", nil, 0o644) },
		"renamed file": func(dir string) error { return os.Rename(dir+"/.db", dir+"/.dc") },
		"same size and time": func(dir string) error {
			info, err := os.Stat(dir + "/.db")
			if err != nil {
				return err
			}
			return errors.Join(os.WriteFile(dir+"/.db", []byte("x"), 0o644), os.Chtimes(dir+"/.db", info.ModTime(), info.ModTime()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRobot(t)
			r.update()
			backup := r.copies(update.A)[0]
			require.NoError(t, damage(backup))
			r.requireRefusal(Damaged)
			requireDataOf(t, r.data, update.B)

			r.update()
			require.NoError(t, r.Commit(t.Context(), update.B))
			require.Nil(t, r.Failure())
			require.FileExists(t, backup+"/only-a")
		})
	}
}

func TestLargeFilesAreCheckedByTheirTime(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/bag", make([]byte, 100), 0o644))
	sum, err := checksumOf(t.Context(), dir, 99)
	require.NoError(t, err)
	require.NoError(t, sum.verify(t.Context(), dir))
	require.NoError(t, os.Chtimes(dir+"/bag", time.Time{}, time.Unix(1, 0)))
	require.ErrorIs(t, sum.verify(t.Context(), dir), errChanged)
}

func TestABackupIsNotRestoredForAnotherRelease(t *testing.T) {
	r := newRobot(t)
	r.update()
	r.releases[update.A] = "1.2"
	require.False(t, r.start(update.A))
	requireDataOf(t, r.data, update.B)
}

func TestARollbackWithAnotherDiskChangesNeitherDisk(t *testing.T) {
	needLabels(t)
	for why, exchange := range map[Reason]func(r *robot, bay string) (undo func()){
		Missing: func(r *robot, bay string) func() {
			link(t, r.data, t.TempDir())
			return func() { link(t, r.data, bay) }
		},
		OtherDirectory: func(_ *robot, bay string) func() {
			require.NoError(t, errors.Join(os.Rename(bay, bay+"1"), os.Mkdir(bay, 0o755)))
			return func() { require.NoError(t, errors.Join(os.Remove(bay), os.Rename(bay+"1", bay))) }
		},
	} {
		r, bay := newRobot(t), t.TempDir()
		link(t, r.data, bay)
		r.update()
		undo := exchange(r, bay)
		r.requireRefusal(why)
		require.True(t, isEmpty(r.data))
		undo()
		require.False(t, r.start(update.A))
		requireDataOf(t, r.data, update.B)
	}
}

func TestADiskThatWasAbsentAtTheBackupIsNotEmptied(t *testing.T) {
	r, disk := newRobot(t), t.TempDir()
	r.update()
	write(t, disk, update.B)
	bind(t, disk, r.data)
	r.requireRefusal(OtherDirectory)
	requireDataOf(t, disk, update.B)
}

func TestAReturningDiskKeepsItsData(t *testing.T) {
	r, disk := newRobot(t), t.TempDir()
	link(t, r.data, disk)
	r.update()
	link(t, r.data, t.TempDir())
	require.NoError(t, r.Save(t.Context(), update.B))
	r.start(update.A)
	link(t, r.data, disk)
	require.False(t, r.start(update.A))
	requireDataOf(t, disk, update.B)
	require.NoError(t, r.Commit(t.Context(), update.A))
	require.Empty(t, r.copies(update.A), "the obsolete backup is deleted")
}

func TestAnotherRobotLeavesABackupAlone(t *testing.T) {
	r, other, disk := newRobot(t), newRobot(t), t.TempDir()
	link(t, r.data, disk)
	link(t, other.data, disk)
	r.update()
	require.False(t, other.start(update.A))
	requireDataOf(t, disk, update.B)
	other.update()
	require.NoError(t, other.Drop(t.Context(), slots...))
	require.True(t, r.start(update.A))
	requireDataOf(t, disk, update.A)
}

// The power fails during a restore, and the disk is used elsewhere before it returns.
func TestARestoreThatLosesItsDiskLosesNoFile(t *testing.T) {
	for steps, cut := 0, true; cut; steps++ {
		r, disk := newRobot(t), t.TempDir()+"/app"
		link(t, r.data, disk)
		r.update()
		cut = r.cutAfter(steps, r.rollBack)
		link(t, r.data, t.TempDir())
		r.start(update.A)
		require.NoError(t, os.WriteFile(disk+"/.db", []byte("elsewhere"), os.ModePerm))
		before := contents(t, filepath.Dir(disk))
		link(t, r.data, disk)
		r.start(update.A)
		require.Equal(t, before, contents(t, filepath.Dir(disk)), "after %d steps", steps)
		if steps <= 1 {
			require.FileExists(t, disk+"/only-b", "a restore that has not begun ends with its rollback")
		}
	}
}

// contents returns the sorted contents of the files below dir.
func contents(t *testing.T, dir string) (all []string) {
	require.NoError(t, walkTree(t.Context(), dir, func(path string, info fs.FileInfo) error {
		if info.IsDir() || strings.HasSuffix(path, reserveSuffix) {
			return nil
		}
		data, err := os.ReadFile(path)
		all = append(all, string(data))
		return err
	}))
	slices.Sort(all)
	return all
}

func TestReplacedDataIsKeptUntilALaterCommit(t *testing.T) {
	r := newRobot(t)
	for n := range 2 {
		require.NoError(t, r.Drop(t.Context(), update.B))
		r.update()
		require.True(t, r.start(update.A))
		require.NoError(t, r.Commit(t.Context(), update.A))
		require.Len(t, r.copies(update.B), n+1)
	}
	r.update()
	require.NoError(t, r.Commit(t.Context(), update.B))
	require.Len(t, r.copies(update.B), 2, "the same release was installed again")
	r.releases[update.B] = "1.2"
	require.NoError(t, r.Commit(t.Context(), update.B))
	require.Empty(t, r.copies(update.B))
	require.Len(t, r.copies(update.A), 1)
}

func TestAFailedUpdateDoesNotEndTheFailureOfARestore(t *testing.T) {
	r := newRobot(t)
	r.update()
	require.NoError(t, os.RemoveAll(r.copies(update.A)[0]))
	r.requireRefusal(Missing)
	r.update()
	require.True(t, r.start(update.A))
	require.NoError(t, r.Commit(t.Context(), update.A))
	require.NotNil(t, r.Failure())
	r.update()
	require.NoError(t, r.Commit(t.Context(), update.B))
	require.Nil(t, r.Failure())
}

func TestTheSpaceErrorNamesReplacedData(t *testing.T) {
	r := newRobot(t)
	mount(t, "tmpfs", r.data, "size=4m")
	require.NoError(t, os.WriteFile(r.data+"/bag", make([]byte, 1400<<10), 0o644))
	r.update()
	r.start(update.A)
	require.ErrorContains(t, r.CheckSpace(t.Context()), r.copies(update.B)[0])
}

func TestADamagedRecordDeletesNothing(t *testing.T) {
	for _, text := range []string{"{", `{"format":1,"copies":[{"name":"","state":"obsolete"}]}`, `{"format":1,"copies":[null]}`} {
		r := newRobot(t)
		r.update()
		require.NoError(t, os.WriteFile(r.cfg.Record, []byte(text), 0o600))
		r.requireRefusal(RecordDamaged)
		requireDataOf(t, r.data, update.B)
		r.update()
		require.Nil(t, r.Failure())
		require.Len(t, r.copies(update.A), 2)
	}
}

func FuzzParseRecord(f *testing.F) {
	f.Add([]byte(`{"format":1,"copies":[{"name":"of-a-0123456789ab","state":"due","from":"of-b-0123456789ab"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, _ := parseRecord(data)
		for _, e := range r.Copies {
			require.NotContains(t, e.Name+e.From, "/")
		}
	})
}

func TestBackupsOfOlderBuildsAreRestored(t *testing.T) {
	for name, c := range map[string]struct {
		layout string
		dirs   map[string]update.Slot // by suffix of the data's path
	}{
		"beside":               {"directory", map[string]update.Slot{"": update.B, ".of-a": update.A}},
		"between two renames":  {"directory", map[string]update.Slot{".of-b": update.B, ".of-a": update.A}},
		"beside a mount point": {"mount point", map[string]update.Slot{"": update.B, ".of-a": update.A}},
		"inside":               {"symlink", map[string]update.Slot{"": update.B, "/.starling-backup.of-a": update.A}},
		"during an exchange":   {"symlink", map[string]update.Slot{"/.starling-backup.out": update.B, "/.starling-backup.in-a": update.A}},
	} {
		t.Run(name, func(t *testing.T) {
			for steps, cut := 0, true; cut; steps++ {
				r := newRobot(t)
				layouts[c.layout](t, r.data, t.TempDir())
				for suffix, s := range c.dirs {
					write(t, r.data+suffix, s)
				}
				cut = r.cutAfter(steps, func() error { return r.Migrate(t.Context(), r.facts(update.B)) })
				for _, s := range []update.Slot{update.B, update.A, update.B} {
					r.start(s)
					requireDataOf(t, r.data, s)
					require.Empty(t, r.copies(s))
				}
			}
		})
	}
}

func TestDoubtfulBackupsOfOlderBuildsAreLeftAlone(t *testing.T) {
	for name, prepare := range map[string]func(r *robot, backup string){
		"older than the release": func(_ *robot, backup string) {
			require.NoError(t, os.Chtimes(backup, time.Time{}, time.Now().Add(-2*time.Hour)))
		},
		"on a disk that arrives later": func(r *robot, backup string) {
			own := t.TempDir()
			write(t, own, update.A)
			link(t, r.data, own)
			r.start(update.A)
			link(t, r.data, filepath.Dir(backup))
		},
	} {
		r, disk := newRobot(t), t.TempDir()
		link(t, r.data, disk)
		backup := disk + "/.starling-backup.of-a"
		write(t, disk, update.B)
		write(t, backup, update.A)
		prepare(r, backup)
		require.False(t, r.start(update.A), name)
		requireDataOf(t, disk, update.B)
		r.update()
		require.NoError(t, r.Drop(t.Context(), slots...))
		requireDataOf(t, backup, update.A)
	}
}

func TestAProgramStartsIfTheRecordCannotBeWritten(t *testing.T) {
	r := newRobot(t)
	write(t, r.data, update.B)
	write(t, r.data+".of-a", update.A)
	r.beforeStep = func() error { return syscall.EROFS }
	require.False(t, r.start(update.B))
}

func TestSubvolumesAreRestored(t *testing.T) {
	for _, linked := range []bool{false, true} {
		r := newRobot(t)
		dir := r.data
		if linked {
			dir = t.TempDir() + "/app"
			require.NoError(t, os.Symlink(dir, r.data))
		}
		for _, path := range []string{dir, dir + "/logs"} {
			if out, err := exec.CommandContext(t.Context(), "btrfs", "subvolume", "create", path).CombinedOutput(); err != nil {
				t.Skipf("needs btrfs (TMPDIR): %v: %s", err, out)
			}
		}
		r.update()
		require.True(t, r.start(update.A))
		requireDataOf(t, r.data, update.A)
		r.update()
		r.releases[update.B] = "1.2"
		require.NoError(t, r.Commit(t.Context(), update.B))
		require.Empty(t, r.copies(update.B))
	}
}

func TestABackupThatIsStillMountedIsKept(t *testing.T) {
	r, at := newRobot(t), t.TempDir()
	r.update()
	bind(t, r.copies(update.A)[0]+"/logs", at)
	require.NoError(t, r.Drop(t.Context(), update.A))
	require.Contains(t, r.log.String(), at)
	require.FileExists(t, at+"/index")
}

func TestDataIsRestoredAfterTheReleaseHasFilledItsDisk(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		disk, _ := durabletest.Battery(t)
		r := newRobot(t)
		if mounted {
			bind(t, disk, r.data)
		} else {
			bind(t, disk, filepath.Dir(r.data))
		}
		r.update()
		require.ErrorIs(t, os.WriteFile(r.data+"/bag", make([]byte, 32<<20), 0o644), syscall.ENOSPC)
		for i := 0; os.Mkdir(fmt.Sprint(r.data, "/logs/", i), 0o755) == nil; i++ {
		}
		require.True(t, r.start(update.A))
		requireDataOf(t, r.data, update.A)
	}
}

func TestChangingTheOwnerSkipsMountsAndBackups(t *testing.T) {
	r := newRobot(t)
	bind(t, t.TempDir(), r.data)
	bind(t, t.TempDir(), r.data+"/logs")
	r.update()
	require.NoError(t, command.Account{UID: 7}.Chown(r.data, ".", true))
	owners := map[string]uint32{r.data + "/.db": 7, r.data + "/logs/index": 0}
	for _, dir := range r.copies(update.A) {
		owners[dir] = 0
	}
	for path, uid := range owners {
		var st syscall.Stat_t
		require.NoError(t, syscall.Stat(path, &st))
		require.Equal(t, uid, st.Uid, path)
	}
}
