package localfs

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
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

// Volatile describes the file system of dir if a reboot discards its changes, and otherwise returns "". It
// ignores the tmpfs of the temporary directory, where nobody expects files to last. dir need not exist yet.
func Volatile(dir string) string {
	all, err := mountinfo.GetMounts(nil)
	if err != nil {
		return "" // unknown
	}
	m := MountOf(all, dir)
	switch {
	case inMemory(m) && (m.Mountpoint == "/" || m != MountOf(all, os.TempDir())):
		return "a " + m.FSType + " in memory"
	case m.FSType == "overlay" && writesToMemory(all, m):
		return "an overlay that writes to memory"
	}
	return ""
}

func inMemory(m *mountinfo.Info) bool {
	return m.FSType == "tmpfs" || m.FSType == "ramfs" || strings.HasPrefix(m.Source, "/dev/zram")
}

func writesToMemory(all []*mountinfo.Info, overlay *mountinfo.Info) bool {
	_, upper, _ := strings.Cut(overlay.VFSOptions, "upperdir=")
	upper, _, _ = strings.Cut(upper, ",")
	if _, err := os.Stat(upper); err == nil {
		return inMemory(MountOf(all, upper))
	}
	// An initramfs has mounted the upper layer out of sight. The overlay reports that layer's size, and by
	// default a tmpfs has one inode for each block.
	var st unix.Statfs_t
	return unix.Statfs(overlay.Mountpoint, &st) == nil && st.Blocks > 0 && st.Blocks == st.Files && st.Bfree == st.Bavail
}
