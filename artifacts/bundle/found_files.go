package bundle

import (
	"io/fs"
	"path"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Open opens a regular file of the image, following links. It implements fs.FS, except for
// directories. It works only while an Examined keeps the image open, which requires an image without
// faults. Only the first result for each image has access to its files.
func (f *Found) Open(name string) (fs.File, error) {
	e := f.File(name)
	if !fs.ValidPath(name) || e == nil || e.Kind != manifest.File || f.from == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	in, err := f.from.open(e)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return foundFile{in, e}, nil
}

// A foundFile is an open file of an image. It is its own fs.FileInfo.
type foundFile struct {
	treeFile
	entry *manifest.Entry
}

func (f foundFile) Stat() (fs.FileInfo, error) { return f, nil }
func (f foundFile) Name() string               { return path.Base(f.entry.Path) }
func (f foundFile) Size() int64                { return int64(f.entry.Bytes) }
func (f foundFile) Mode() fs.FileMode          { return fs.FileMode(f.entry.Mode).Perm() }
func (f foundFile) ModTime() time.Time         { return time.Time{} }
func (f foundFile) IsDir() bool                { return false }
func (f foundFile) Sys() any                   { return nil }
