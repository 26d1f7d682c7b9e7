package bundle_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestFileThatIsStillWrittenIsNotShipped(t *testing.T) {
	for _, grows := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			dir := writeTree(t, map[string]string{"run": "x"})
			model, err := os.Create(filepath.Join(dir, "model"))
			require.NoError(t, err)
			defer model.Close()
			require.NoError(t, os.Chtimes(model.Name(), time.Now(), time.Now()))
			if grows {
				time.AfterFunc(500*time.Millisecond, func() {
					if _, err := model.Write(noise(1, 100<<10)); err != nil {
						t.Error(err)
					}
				})
				_, err := bundle.Build(t.Context(), spec(dir), builder, filepath.Join(t.TempDir(), "a.star"), nil)
				require.ErrorContains(t, err, `1 file is still being written: "model"`)
				return
			}
			found, _ := filesIn(t, dir, bundle.Reading{})
			require.Empty(t, found.Faults)
			require.Len(t, found.OpenFiles, 1)
			require.Equal(t, model.Name(), found.OpenFiles[0].Name)

			require.NoError(t, model.Close())
			found, _ = filesIn(t, dir, bundle.Reading{})
			require.Empty(t, found.OpenFiles)
		})
	}
}

// A write through a shared mapping sets no time on tmpfs, and elsewhere only if the page was clean.
func TestCachedBuildSeesWritesThroughAMapping(t *testing.T) {
	for name, parent := range map[string]string{"default": "", "disk": "/var/tmp", "tmpfs": "/dev/shm"} {
		t.Run(name, func(t *testing.T) {
			w := newWorkspace(t)
			dir, err := os.MkdirTemp(parent, "mapped")
			if err != nil {
				t.Skipf("needs %s: %v", parent, err)
			}
			t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
			require.NoError(t, os.CopyFS(dir, os.DirFS(w.dir)))
			w.dir = dir
			w.ship("")

			f, err := os.OpenFile(filepath.Join(dir, "big"), os.O_RDWR, 0)
			require.NoError(t, err)
			grid, err := unix.Mmap(int(f.Fd()), 0, 2<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			require.NoError(t, err)
			require.NoError(t, f.Close())
			defer func() { require.NoError(t, unix.Munmap(grid)) }()
			for range 3 {
				grid[1<<20]++
				w.ship("")
			}
		})
	}
}

func TestCachedBuildReadsAllFilesAfterARebootOrAWeek(t *testing.T) {
	for name, age := range map[string]func(*fileindex.Index){
		"reboot":      func(x *fileindex.Index) { x.Boot = "another" },
		"week":        func(x *fileindex.Index) { x.Hashed -= int64(fileindex.MaxAge.Seconds()) },
		"older build": func(x *fileindex.Index) { x.Hashed, x.Boot = 0, "" },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkspace(t)
			w.ship("")
			indexes, err := filepath.Glob(filepath.Join(w.cache.Indexes, "*"))
			require.NoError(t, err)
			x := fileindex.Load(indexes[0])
			stale := make([]byte, x.Manifest.Chunks[0].Bytes) // the file had this content, with the same stamp
			x.Manifest.Chunks[0].Digest = manifest.Sum(stale)
			require.NoError(t, os.WriteFile(filepath.Join(w.cache.Pool, manifest.Sum(stale).String()), stale, 0o600))
			age(x)
			require.NoError(t, x.Save(indexes[0]))
			w.ship("")
		})
	}
}
