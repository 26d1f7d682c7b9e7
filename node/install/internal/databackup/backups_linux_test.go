package databackup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/durable/durabletest"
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

func restore(t *testing.T, b Backups, s update.Slot) {
	t.Helper()
	_, err := b.Restore(t.Context(), s)
	require.NoError(t, err)
}

func TestEachReleaseGetsItsDataAfterAnyInterruption(t *testing.T) {
	errCut := errors.New("power cut")
	// Each function sets up the data directory, and returns the path at which the files must appear.
	for name, setUp := range map[string]func(t *testing.T, data, disk string) string{
		"directory":   func(_ *testing.T, data, _ string) string { return data },
		"symlink":     func(t *testing.T, data, disk string) string { require.NoError(t, os.Symlink(disk, data)); return disk },
		"mount point": func(t *testing.T, data, disk string) string { bind(t, disk, data); return disk },
		"bind source": func(t *testing.T, data, disk string) string { bind(t, data, disk); return disk },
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
	} {
		t.Run(name, func(t *testing.T) {
			b := Backups{Data: t.TempDir() + "/data"}
			seen := setUp(t, b.Data, t.TempDir())
			for run, err := 0, errCut; err != nil; run++ {
				write(t, b.Data, update.A)
				require.NoError(t, b.CheckSpace(t.Context()))
				require.NoError(t, b.Save(t.Context(), update.A))
				write(t, b.Data, update.B)
				interrupted, left, first := b, run/2, slots[run%2]
				interrupted.beforeRename = func() error {
					if left--; left < 0 {
						return errCut
					}
					return nil
				}
				if _, err = interrupted.Restore(t.Context(), update.A); err != nil {
					require.ErrorIs(t, err, errCut)
				}
				for _, s := range []update.Slot{first, first.Other()} {
					restore(t, b, s)
					requireDataOf(t, seen, s)
					require.False(t, b.Has(s))
				}
			}
		})
	}
}

func TestABackupBesideAMountPointIsRestored(t *testing.T) {
	b := Backups{Data: t.TempDir() + "/data"}
	bind(t, t.TempDir(), b.Data)
	write(t, b.Data+".of-a", update.A)
	write(t, b.Data, update.B)
	for _, s := range slots {
		restore(t, b, s)
		requireDataOf(t, b.Data, s)
	}
	require.NoDirExists(t, b.Data+".of-a")
}

func TestABackupThatIsStillMountedIsKept(t *testing.T) {
	b, at := Backups{Data: t.TempDir() + "/data"}, t.TempDir()
	write(t, b.Data, update.A)
	require.NoError(t, b.Save(t.Context(), update.A))
	bind(t, b.Data+".of-a/logs", at)
	require.ErrorContains(t, b.Drop(update.A), at)
	require.FileExists(t, at+"/index")
}

func TestAMountedDiskIsRestoredAfterTheReleaseHasFilledIt(t *testing.T) {
	disk, _ := durabletest.Battery(t)
	b := Backups{Data: t.TempDir() + "/data"}
	bind(t, disk, b.Data)
	write(t, b.Data, update.A)
	require.NoError(t, b.Save(t.Context(), update.A))
	write(t, b.Data, update.B)
	require.ErrorIs(t, os.WriteFile(b.Data+"/bag", make([]byte, 32<<20), 0o644), syscall.ENOSPC)
	for i := 0; os.Mkdir(fmt.Sprint(b.Data, "/logs/", i), 0o755) == nil; i++ {
	}
	restore(t, b, update.A)
	requireDataOf(t, b.Data, update.A)
}

func TestChangingTheOwnerSkipsMountsAndBackups(t *testing.T) {
	b := Backups{Data: t.TempDir() + "/data"}
	bind(t, t.TempDir(), b.Data)
	bind(t, t.TempDir(), b.Data+"/logs")
	write(t, b.Data, update.A)
	require.NoError(t, b.Save(t.Context(), update.A))
	require.NoError(t, command.Account{UID: 7}.Chown(b.Data, ".", true))
	for name, uid := range map[string]uint32{".db": 7, "logs/index": 0, ".starling-backup.of-a": 0} {
		var st syscall.Stat_t
		require.NoError(t, syscall.Stat(filepath.Join(b.Data, name), &st))
		require.Equal(t, uid, st.Uid, name)
	}
}
