package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A file is a regular file, or a symbolic link if link is set.
type file struct {
	data       []byte
	executable bool
	link       string
}

// A tree holds files by their slash-separated, relative paths.
type tree map[string]file

func (t tree) names() []string { return slices.Sorted(maps.Keys(t)) }

// copyFrom adds the file or the directory source under the given name. It ignores the permissions
// on the host, because they depend on the umask and on the file system.
func (t tree) copyFrom(source, name string, executable bool) error {
	return filepath.WalkDir(source, func(at string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(at)
		t[path.Join(name, "."+filepath.ToSlash(strings.TrimPrefix(at, source)))] = file{data: data, executable: executable}
		return err
	})
}

// tar returns the files as a tar archive that is owned by root. Each path gets the prefix.
//
// dpkg needs entries for the directories. Other archives omit them, because tar would change the
// owner and the permissions of existing directories such as /usr/local/bin.
func (t tree) tar(prefix string, directories bool, modified time.Time) ([]byte, error) {
	headers := map[string]tar.Header{}
	for name, f := range t {
		h := tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, Size: int64(len(f.data))}
		if f.link != "" {
			h = tar.Header{Typeflag: tar.TypeSymlink, Mode: 0o777, Linkname: f.link}
		} else if f.executable {
			h.Mode = 0o755
		}
		headers[name] = h
		for dir := name; directories && dir != ""; {
			dir, _ = path.Split(strings.TrimSuffix(dir, "/"))
			headers[dir] = tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}
		}
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		h := headers[name]
		h.Name, h.ModTime, h.Uname, h.Gname, h.Format = prefix+name, modified, "root", "root", tar.FormatGNU // dpkg cannot read PAX
		if err := w.WriteHeader(&h); err != nil {
			return nil, err
		}
		if _, err := w.Write(t[name].data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// tarGzip is like tar, but compresses the result. A small board unpacks gzip fastest.
func (t tree) tarGzip(prefix string, directories bool, modified time.Time) ([]byte, error) {
	plain, err := t.tar(prefix, directories, modified)
	if err != nil {
		return nil, err
	}
	return compress(plain, gzip.DefaultCompression)
}

// compressFile replaces a file by NAME.gz, at the level that Debian's policy requires.
func (t tree) compressFile(name string) error {
	data, err := compress(t[name].data, gzip.BestCompression)
	delete(t, name)
	t[name+".gz"] = file{data: data}
	return err
}

func compress(data []byte, level int) ([]byte, error) {
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, level)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}
