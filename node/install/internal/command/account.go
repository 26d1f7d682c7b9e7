package command

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

// An Account is the user and groups that a command runs as. The zero value is this process's own.
type Account struct {
	User     string // empty if only groups are set
	UID, GID uint32
	groups   []uint32 // includes the user's own groups
}

// LookupAccount looks up the user and groups that s names. If one of them does not exist, the robot
// is at fault and not the release, so the returned error defers the update instead of failing it.
func LookupAccount(s manifest.Settings) (a Account, err error) {
	var gids []string
	if a.User = s.User; a.User != "" {
		u, err := lookupUser(s.User)
		if err != nil {
			return Account{}, outcome.Refuse("unknown user "+s.User+": sudo useradd --system "+human.ShellQuote(s.User), outcome.ErrUnable, outcome.ErrLater)
		}
		a.UID, _ = ParseID(u.Uid)
		a.GID, _ = ParseID(u.Gid)
		if u.Username != "" {
			if gids, err = u.GroupIds(); err != nil {
				return Account{}, outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
			}
		}
	}
	for _, name := range append(gids, s.Groups...) {
		gid, is := ParseID(name)
		if !is {
			g, err := user.LookupGroup(name)
			if err != nil {
				return Account{}, outcome.Refuse("unknown group "+name+": sudo groupadd --system "+human.ShellQuote(name), outcome.ErrUnable, outcome.ErrLater)
			}
			gid, _ = ParseID(g.Gid)
		}
		a.groups = append(a.groups, gid)
	}
	return a, nil
}

// lookupUser looks up a user by name or numeric ID. It also accepts a numeric ID that is unknown on
// the robot, because a container image may define it.
func lookupUser(name string) (*user.User, error) {
	if _, is := ParseID(name); !is {
		return user.Lookup(name)
	}
	u, err := user.LookupId(name)
	if errors.As(err, new(user.UnknownUserIdError)) {
		return &user.User{Uid: name, Gid: name}, nil
	}
	return u, err
}

// HomeOf returns the home directory of a user, or "" if it does not exist. System users often have
// none.
func HomeOf(name string) string {
	u, err := lookupUser(name)
	if err != nil || u.HomeDir == "" || fsutil.Missing(u.HomeDir) {
		return ""
	}
	return u.HomeDir
}

// CheckAccess returns an error that defers the update if the account cannot enter dir or one of its
// parents.
func (a Account) CheckAccess(dir string) error {
	if closed := localfs.ClosedTo(dir, a.UID, append([]uint32{a.GID}, a.groups...)); closed != "" {
		return outcome.Refuse(fmt.Sprintf("user %s cannot enter a directory: sudo chmod o+x %s", a.User, human.ShellQuote(closed)), outcome.ErrUnable, outcome.ErrLater)
	}
	return nil
}

func ParseID(text string) (id uint32, is bool) {
	n, err := strconv.ParseUint(text, 10, 32)
	return uint32(n), err == nil
}

func (a Account) GroupIDs() []string {
	return lists.Map(a.groups, func(g uint32) string { return strconv.FormatUint(uint64(g), 10) })
}

// Credential returns the credential for a child process, or nil for the zero Account.
func (a Account) Credential() *syscall.Credential {
	if a.User == "" && len(a.groups) == 0 {
		return nil
	}
	return &syscall.Credential{Uid: a.UID, Gid: a.GID, Groups: a.groups}
}

// Chown recursively makes the account the owner of a subdirectory of dir. The parameter below is
// the subdirectory's relative path. The change is needed because the previous release may have run
// as another user. Chown follows no symlinks out of the subdirectory.
//
// If the account already owns the subdirectory, Chown does nothing, unless the parameter again is
// true. Pass true if root may have written to the subdirectory. While Chown is working, the
// subdirectory belongs to root, so the next call repeats the work after an interruption.
func (a Account) Chown(dir, below string, again bool) error {
	top, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer top.Close()
	root, err := top.OpenRoot(below)
	if err != nil {
		return err
	}
	defer root.Close()
	if info, err := root.Stat("."); err != nil || !again && info.Sys().(*syscall.Stat_t).Uid == a.UID {
		return err
	}
	mounts, err := localfs.MountsBelow(filepath.Join(dir, below))
	if err != nil {
		return err
	}
	err = fs.WalkDir(root.FS(), ".", func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(mounts, p) || strings.HasPrefix(p, fsutil.BackupPrefix): // they do not belong to the program
			if e.IsDir() {
				return fs.SkipDir
			}
			return nil
		case p == ".":
			return root.Lchown(p, 0, 0)
		}
		return root.Lchown(p, int(a.UID), int(a.GID))
	})
	if err != nil {
		return err
	}
	return root.Lchown(".", int(a.UID), int(a.GID))
}

// ChownLog makes the account the owner of a log file, unless the file is a device or a symlink.
func (a Account) ChownLog(path string) error {
	if fsutil.Missing(path) {
		if err := os.WriteFile(path, nil, 0o640); err != nil {
			return err
		}
	}
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return err
	}
	return os.Lchown(path, int(a.UID), -1)
}
