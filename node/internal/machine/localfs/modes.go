// Package localfs inspects and adjusts the robot's file system: permissions, mount options and free
// inodes. A problem that it finds is the robot's fault, never a release's.
package localfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// MkdirAll is like os.MkdirAll with mode 0755. Whatever the umask, all users can traverse dir and
// the parents that MkdirAll creates, so that a program with its own user can reach its files.
func MkdirAll(dir string) error {
	if _, err := os.Stat(filepath.Dir(dir)); errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		if err := MkdirAll(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	if err := durable.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	AllowTraversal(dir)
	return nil
}

// AllowTraversal lets all users enter an existing directory. It does not let them list it. A
// failure is ignored, because it matters only to a program with its own user, and ClosedTo reports
// it then.
func AllowTraversal(dir string) {
	if info, err := os.Stat(dir); err == nil && info.Mode()&0o011 != 0o011 {
		_ = os.Chmod(dir, info.Mode()|0o011)
	}
}

// ClosedTo returns dir or a parent of dir that a user with the given groups cannot enter. It
// returns "" if there is none. A directory with an access control list counts as open.
func ClosedTo(dir string, uid uint32, groups []uint32) string {
	for ; uid != 0 && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		var st unix.Stat_t
		if unix.Stat(dir, &st) != nil {
			continue
		}
		search := uint32(0o001)
		if st.Uid == uid {
			search = 0o100
		} else if slices.Contains(groups, st.Gid) {
			search = 0o010
		}
		if _, noACL := unix.Getxattr(dir, "system.posix_acl_access", nil); uint32(st.Mode)&search == 0 && noACL != nil {
			return dir
		}
	}
	return ""
}

// MakePrivate removes the permissions of group and others from regular files. It skips missing
// files and symbolic links.
func MakePrivate(paths ...string) (err error) {
	for _, path := range paths {
		if info, missing := os.Lstat(path); missing == nil && info.Mode().IsRegular() && info.Mode()&0o077 != 0 {
			err = errors.Join(err, os.Chmod(path, info.Mode()&^0o077))
		}
	}
	return err
}

// Fault returns the cause of err if the disk or its mount is at fault, and nil otherwise.
func Fault(err error) error {
	causes := []error{unix.EROFS, unix.ENOSPC, unix.EDQUOT, unix.EIO}
	return lists.First(causes, func(cause error) bool { return errors.Is(err, cause) })
}
