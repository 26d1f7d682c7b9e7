package install

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"syscall"
)

// symlinks maps the relative paths of symbolic links to their targets.
type symlinks map[string]string

// keepIn removes everything from dir but the links that it has already, and deletes those from l.
func (l symlinks) keepIn(dir *os.Root) error {
	parents := map[string]bool{".": true}
	for p := range l {
		for p = path.Dir(p); !parents[p]; p = path.Dir(p) {
			parents[p] = true
		}
	}
	return l.keepBelow(dir, ".", parents)
}

// keepBelow does the work of keepIn for the subdirectory dir, whose relative path is at.
func (l symlinks) keepBelow(dir *os.Root, at string, parents map[string]bool) error {
	entries, err := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		p := path.Join(at, e.Name())
		switch {
		case err != nil:
			return err
		case e.IsDir() && parents[p]:
			var below *os.Root
			if below, err = dir.OpenRoot(e.Name()); err == nil {
				err = errors.Join(l.keepBelow(below, p, parents), below.Close())
			}
		case l[p] != "" && pointsTo(dir, e.Name(), l[p]):
			delete(l, p)
		default:
			err = dir.RemoveAll(e.Name())
		}
	}
	return err
}

func pointsTo(dir *os.Root, name, target string) bool {
	to, err := dir.Readlink(name)
	return err == nil && to == target
}

// createIn creates the links in dir. New directories get the owner of dir, so that Python can write there.
func (l symlinks) createIn(dir *os.Root) error {
	info, err := dir.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	made := map[string]bool{".": true}
	var mkdir func(string) error
	mkdir = func(p string) error {
		if made[p] {
			return nil
		}
		made[p] = true
		if err := mkdir(path.Dir(p)); err != nil {
			return err
		}
		switch err := dir.Mkdir(p, 0o755); {
		case errors.Is(err, fs.ErrExist):
			return nil
		case err != nil || int(owner.Uid) == os.Geteuid():
			return err
		}
		return dir.Lchown(p, int(owner.Uid), int(owner.Gid))
	}
	for p, target := range l {
		if err := mkdir(path.Dir(p)); err != nil {
			return err
		}
		if err := dir.Symlink(target, p); err != nil {
			return err
		}
	}
	return nil
}
