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

// ramDisk is where runs keep their state if there is room: nodes sync a lot.
var ramDisk = "/dev/shm"

var (
	// roomyFree is what the RAM disk must have left to be used: containers often have one
	// of 64 MiB, and ten robots with a small release take as much.
	roomyFree int64 = 256 << 20
	// leastFree is what must be left after a run for its failure to be the swarm's.
	leastFree int64 = 32 << 20
)

const (
	dirPrefix = "netsim."
	// ownerFile is locked for as long as the process that made its directory lives.
	ownerFile = "netsim.lock"
)

// tempDir is a new directory for the state of one run. It removes what killed runs have left:
// on a RAM disk it would take memory until a reboot.
func tempDir() (dir string, remove func(), err error) {
	removeAbandoned(ramDisk)
	removeAbandoned(os.TempDir())
	if free, _, err := store.Disk(ramDisk); err == nil && free >= roomyFree {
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
	// The file gets its name when it is locked, so nobody finds it free in between.
	lock := flock.New(filepath.Join(dir, ownerFile+".new"))
	remove = func() { _, _ = os.RemoveAll(dir), lock.Close() }
	if lock.Lock() != nil { // a file system without locks serves too, but is not tidied
		return dir, remove, nil
	}
	if err := os.Rename(lock.Path(), filepath.Join(dir, ownerFile)); err != nil {
		remove()
		return "", nil, err
	}
	return dir, remove, nil
}

// removeAbandoned removes this user's directories of runs whose process is gone. No run depends on its success.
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

// fullDisk is an error if the disk of a run's directory is full: robots that find no
// space fail, and nothing is wrong with the swarm.
func fullDisk(dir string) error {
	free, _, err := store.Disk(dir)
	if err != nil {
		return err
	}
	if free >= leastFree {
		return nil
	}
	return fmt.Errorf("%s has only %d MiB left: what went wrong in this run may come of that; make room there, or run fewer at once with --parallel", dir, free>>20)
}
