//go:build linux

package machines

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const cgroupPrefix = "starling-machines-"

// cgroupRoots returns the mount points of systemd's cgroup hierarchies, with cgroup v2 first. On a
// hybrid system, systemd-nspawn creates the same groups in the v1 hierarchy named systemd.
func cgroupRoots() ([]string, error) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var two, one []string
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		about, kind, _ := strings.Cut(lines.Text(), " - ")
		switch {
		case strings.HasPrefix(kind, "cgroup2 "):
			two = append(two, strings.Fields(about)[4])
		case strings.HasPrefix(kind, "cgroup ") && strings.Contains(kind, "name=systemd"):
			one = append(one, strings.Fields(about)[4])
		}
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	if len(two) == 0 {
		return nil, errors.New("this system has no cgroups of version 2")
	}
	return append(two, one...), nil
}

// removeGroups removes a cgroup and its descendants, which must contain no processes.
func removeGroups(group string) error {
	var all []string
	err := filepath.WalkDir(group, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			all = append(all, path)
		}
		return err
	})
	for i := len(all) - 1; i >= 0 && err == nil; i-- {
		err = os.Remove(all[i])
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
