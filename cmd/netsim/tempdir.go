package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/store"
)

// ramDisk holds the state of runs if it has enough space, because nodes sync frequently.
var ramDisk = "/dev/shm"

var (
	// minRAMDiskFree is the free space that the RAM disk needs to be used. Containers often have
	// only 64 MiB, which ten robots with a small release fill.
	minRAMDiskFree int64 = 256 << 20
	// minFreeAfterRun is the free space below which a failed run is attributed to the host's disk
	// instead of the swarm.
	minFreeAfterRun int64 = 32 << 20
)

const (
	dirPrefix = "netsim."
	// ownerFile is locked while the process that created the directory is alive.
	ownerFile = "netsim.lock"
)

// tempDir creates a directory for the state of one run. It first removes the directories of killed
// runs, which would otherwise occupy the RAM disk until a reboot.
func tempDir() (dir string, remove func(), err error) {
	removeAbandoned(ramDisk)
	removeAbandoned(os.TempDir())
	if free, _, err := store.Disk(ramDisk); err == nil && free >= minRAMDiskFree {
		if dir, remove, err := ownedDir(ramDisk); err == nil {
			return dir, remove, nil
		}
	}
	return ownedDir(os.TempDir())
}

func ownedDir(parent string) (dir string, remove func(), err error) {
	if dir, err = os.MkdirTemp(parent, dirPrefix); err != nil {
		return "", nil, err
	}
	// Lock the file before giving it its final name, so that no other process sees it unlocked.
	lock := flock.New(filepath.Join(dir, ownerFile+".new"))
	remove = func() { _, _ = os.RemoveAll(dir), lock.Close() }
	if lock.Lock() != nil { // without file locks the directory works, but is not cleaned up after a kill
		return dir, remove, nil
	}
	if err := os.Rename(lock.Path(), filepath.Join(dir, ownerFile)); err != nil {
		remove()
		return "", nil, err
	}
	return dir, remove, nil
}

// removeAbandoned removes this user's run directories whose process has exited. Errors are ignored.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), dirPrefix) || !isOurs(e) {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		lock := flock.New(filepath.Join(dir, ownerFile), flock.SetFlag(os.O_RDONLY))
		if free, err := lock.TryLock(); err == nil && free {
			_, _ = os.RemoveAll(dir), lock.Close()
		}
	}
}

func isOurs(e os.DirEntry) bool {
	info, err := e.Info()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}

// checkDiskSpace returns an error if the disk that holds dir is nearly full. Simulated robots then
// fail for a reason that is unrelated to the swarm.
func checkDiskSpace(dir string) error {
	free, _, err := store.Disk(dir)
	if err != nil {
		return err
	}
	if free >= minFreeAfterRun {
		return nil
	}
	return fmt.Errorf("%s has only %d MiB free, which may have caused this run to fail: free up disk space, or lower --parallel", dir, free>>20)
}
