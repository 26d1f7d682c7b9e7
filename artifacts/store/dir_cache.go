package store

import (
	"strings"

	"golang.org/x/sys/unix"
)

// maxCachedDirs limits the directories that a dirCache keeps open.
const maxCachedDirs = 8

// A dirCache keeps the ancestor directories of the last accessed path open. In a tree of many small
// files, reopening the directories would cost more than opening the files. It is not safe for
// concurrent use.
type dirCache []openedDir

type openedDir struct {
	path string // relative to the tree; never empty
	fd   int
}

// withDirCache returns a copy of t with a directory cache, for one goroutine that accesses many
// paths, ideally in sorted order. done closes the cached directories.
//
// A cached directory stays in use even if it is moved in the meantime. That is acceptable because
// the cache is short-lived, and Seal checks all names again at its end.
func (t *tree) withDirCache() (p *tree, done func()) {
	w := &dirCache{}
	return &tree{dir: t.dir, fd: t.fd, faultHook: t.faultHook, dirs: w, mounts: t.mounts}, func() { w.keepAncestors("") }
}

// open returns the descriptor of the directory dir below root. The cache keeps ownership of it.
func (w *dirCache) open(root int, dir string) (fd int, err error) {
	w.keepAncestors(dir)
	fd, from := root, 0
	if k := len(*w) - 1; k >= 0 {
		fd, from = (*w)[k].fd, len((*w)[k].path)+1
	}
	for from < len(dir) {
		end := len(dir)
		if k := strings.IndexByte(dir[from:], '/'); k >= 0 {
			end = from + k
		}
		if fd, err = openDir(fd, dir[from:end]); err != nil {
			return -1, err
		}
		if len(*w) == maxCachedDirs {
			w.pop()
		}
		*w = append(*w, openedDir{dir[:end], fd})
		from = end + 1
	}
	return fd, nil
}

// keepAncestors closes all cached directories except dir and its ancestors.
func (w *dirCache) keepAncestors(dir string) {
	for k := len(*w) - 1; k >= 0; k-- {
		rest, above := strings.CutPrefix(dir, (*w)[k].path)
		if above && (rest == "" || rest[0] == '/') {
			return
		}
		w.pop()
	}
}

func (w *dirCache) pop() {
	k := len(*w) - 1
	unix.Close((*w)[k].fd) // read-only, so a close error loses nothing
	*w = (*w)[:k]
}
