//go:build linux

package machines

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// A base is the directory that holds the shared files of one run's machines. Like the run's cgroup,
// it is named after the run's process ID.
type base string

const module = "github.com/starling-swarm/starling"

// cacheDir creates and returns the directory that persists between runs.
func cacheDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil { // a service has no home directory
		dir = "/var/cache"
	}
	dir = filepath.Join(dir, "starling-machines")
	return dir, os.MkdirAll(dir, 0o755)
}

// makeBase removes the leftovers of killed runs, prepares the Debian root file system, and builds
// the programs of this checkout.
func makeBase() (b base, err error) {
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	if err := removeAbandoned(cache); err != nil {
		return "", err
	}
	tree, err := debian(cache)
	if err != nil {
		return "", err
	}
	b = base(filepath.Join(cache, strconv.Itoa(os.Getpid())))
	defer func() {
		if err != nil {
			err = errors.Join(err, b.remove())
		}
	}()
	bin := filepath.Join(b.programs(), "usr/local/bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return "", err
	}
	if err := os.Symlink(tree, b.tree()); err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-o", bin+"/", module+"/cmd/starling", module+"/cmd/starlingd")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the programs: %w\n%s", err, out)
	}
	return b, nil
}

func (b base) tree() string     { return filepath.Join(string(b), "tree") }
func (b base) programs() string { return filepath.Join(string(b), "programs") }
func (b base) group() string    { return cgroupPrefix + filepath.Base(string(b)) }

// removeAbandoned removes the directories and cgroups of runs whose process no longer exists.
func removeAbandoned(cache string) error {
	left, err := filepath.Glob(filepath.Join(cache, "[0-9]*"))
	if err != nil {
		return err
	}
	roots, err := cgroupRoots()
	if err != nil {
		return err
	}
	for _, root := range roots {
		groups, err := filepath.Glob(filepath.Join(root, cgroupPrefix+"*"))
		if err != nil {
			return err
		}
		left = append(left, groups...)
	}
	for _, path := range left {
		pid := strings.TrimPrefix(filepath.Base(path), cgroupPrefix)
		if _, err := os.Stat("/proc/" + pid); errors.Is(err, fs.ErrNotExist) {
			if err := base(filepath.Join(cache, pid)).remove(); err != nil {
				return err
			}
		}
	}
	return nil
}

// killTimeout is how long the kernel may take to terminate the processes of a killed run.
const killTimeout = 10 * time.Second

// remove deletes the base and its cgroups, whose processes have exited or are exiting.
func (b base) remove() error {
	roots, err := cgroupRoots()
	if err != nil {
		return err
	}
	for until := time.Now().Add(killTimeout); ; time.Sleep(20 * time.Millisecond) {
		err = nil
		for _, root := range roots {
			err = errors.Join(err, removeGroups(filepath.Join(root, b.group())))
		}
		if err == nil || time.Now().After(until) {
			return errors.Join(err, os.RemoveAll(string(b)))
		}
	}
}
