package install

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An account is who a payload runs as. The zero account is this process's own.
type account struct {
	user     string // empty if only groups are named
	uid, gid uint32
	groups   []uint32 // those of the user too
}

// accountOf looks up the user and groups that settings name. What this robot lacks is no release's fault.
func accountOf(s manifest.Settings) (a account, err error) {
	var gids []string
	if a.user = s.User; a.user != "" {
		u, err := lookupUser(s.User)
		if err != nil {
			return account{}, refuse("no user "+s.User+" here: sudo useradd --system "+human.ShellQuote(s.User), ErrUnable, ErrLater)
		}
		a.uid, _ = idOf(u.Uid)
		a.gid, _ = idOf(u.Gid)
		if u.Username != "" {
			if gids, err = u.GroupIds(); err != nil {
				return account{}, refuse(err.Error(), ErrUnable, ErrLater)
			}
		}
	}
	for _, name := range append(gids, s.Groups...) {
		gid, is := idOf(name)
		if !is {
			g, err := user.LookupGroup(name)
			if err != nil {
				return account{}, refuse("no group "+name+" here: sudo groupadd --system "+human.ShellQuote(name), ErrUnable, ErrLater)
			}
			gid, _ = idOf(g.Gid)
		}
		a.groups = append(a.groups, gid)
	}
	return a, nil
}

// lookupUser takes a number that the robot has no name for: an image may have one.
func lookupUser(name string) (*user.User, error) {
	if _, is := idOf(name); !is {
		return user.Lookup(name)
	}
	u, err := user.LookupId(name)
	if errors.As(err, new(user.UnknownUserIdError)) {
		return &user.User{Uid: name, Gid: name}, nil
	}
	return u, err
}

func idOf(text string) (id uint32, is bool) {
	n, err := strconv.ParseUint(text, 10, 32)
	return uint32(n), err == nil
}

func (a account) groupNumbers() (out []string) {
	for _, g := range a.groups {
		out = append(out, strconv.FormatUint(uint64(g), 10))
	}
	return out
}

// credential is nil for the zero account.
func (a account) credential() *syscall.Credential {
	if a.user == "" && len(a.groups) == 0 {
		return nil
	}
	return &syscall.Credential{Uid: a.uid, Gid: a.gid, Groups: a.groups}
}

// own gives a folder to the user with all that is in it, unless it is theirs: the release before may have run
// as another. Meanwhile it is root's, so that after a cut whoever comes begins again.
// below is the folder within dir, out of which no link of the user's leads. again says that root may have written
// into a folder that is theirs.
func (a account) own(dir, below string, again bool) error {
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
	if info, err := root.Stat("."); err != nil || !again && info.Sys().(*syscall.Stat_t).Uid == a.uid {
		return err
	}
	err = fs.WalkDir(root.FS(), ".", func(p string, _ fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case p == ".":
			return root.Lchown(p, 0, 0)
		}
		return root.Lchown(p, int(a.uid), int(a.gid))
	})
	if err != nil {
		return err
	}
	return root.Lchown(".", int(a.uid), int(a.gid))
}

// ownLog gives a log to the user, unless it is a device or a link.
func (a account) ownLog(path string) error {
	if missing(path) {
		if err := os.WriteFile(path, nil, 0o640); err != nil {
			return err
		}
	}
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return err
	}
	return os.Lchown(path, int(a.uid), -1)
}
