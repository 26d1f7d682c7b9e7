package localfs

import (
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// MountOf returns the mount that holds a path or its nearest existing parent. It never returns nil.
func MountOf(all []*mountinfo.Info, path string) *mountinfo.Info {
	best := &mountinfo.Info{}
	path, err := filepath.Abs(path)
	if err != nil {
		return best
	}
	for ; path != "/"; path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
			break
		}
	}
	for _, m := range all {
		if strings.HasPrefix(path+"/", strings.TrimSuffix(m.Mountpoint, "/")+"/") && len(m.Mountpoint) >= len(best.Mountpoint) {
			best = m
		}
	}
	return best
}

// MountsBelow returns the mount points below dir, relative to it.
func MountsBelow(dir string) (paths []string, err error) {
	if dir, err = filepath.Abs(dir); err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, err
	}
	all, err := mountinfo.GetMounts(nil)
	for _, m := range all {
		if rel, below := strings.CutPrefix(m.Mountpoint, dir+"/"); below {
			paths = append(paths, rel)
		}
	}
	return paths, err
}
