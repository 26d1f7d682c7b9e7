package bundle

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A compression is a supported compression format.
type compression struct {
	name, magic string
	open        func(io.Reader) (io.Reader, error)
}

// compressions lists the formats that container images use, and those added by RegisterCompression.
var compressions = []compression{
	{"gzip", "\x1f\x8b", func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }},
	{"bzip2", "BZh", func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }},
	{"zstd", "\x28\xb5\x2f\xfd", func(r io.Reader) (io.Reader, error) {
		z, err := zstd.NewReader(r)
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}},
}

// RegisterCompression adds a compression format that Build can read. Files in this format start
// with the bytes in magic. The function given as open returns a decompressing reader. If that
// reader is an io.Closer, Build closes it. The caller supplies the decompressor so that the binary
// for robots, which build no releases, need not include its library. Call RegisterCompression from
// an init function.
func RegisterCompression(name, magic string, open func(io.Reader) (io.Reader, error)) {
	compressions = append(compressions, compression{name, magic, open})
}

// A PackedFile is one entry of an archive.
type PackedFile struct {
	Name string      // slash-separated
	Mode fs.FileMode // including the type bits
	Open func() (io.ReadCloser, error)
	// Modified is the modification time. Without it, a build omits Python bytecode that records a time.
	Modified time.Time
}

// An archiveFormat is a supported archive format other than tar.
type archiveFormat struct {
	name, magic string
	list        func(r io.ReaderAt, size int64) ([]PackedFile, error)
}

var archiveFormats []archiveFormat

// RegisterArchive adds an archive format other than tar that Build can read. Files in this format
// start with the bytes in magic. The function given as list returns the archive's files. For a
// symbolic link, it must return the link's target as the content. Call RegisterArchive from an init
// function.
func RegisterArchive(name, magic string, list func(r io.ReaderAt, size int64) ([]PackedFile, error)) {
	archiveFormats = append(archiveFormats, archiveFormat{name, magic, list})
}

// archiveFormatOf returns the format of an archive that starts with head, or nil for tar.
func archiveFormatOf(head string) *archiveFormat {
	return lists.FirstPointer(archiveFormats, func(f archiveFormat) bool { return strings.HasPrefix(head, f.magic) })
}

// decompressor returns a reader of the decompressed contents of r, or nil if r is not compressed.
func decompressor(r io.Reader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(r, 1<<16)
	head, err := b.Peek(8)
	if err != nil && err != io.EOF {
		return nil, err
	}
	for _, c := range compressions {
		if !bytes.HasPrefix(head, []byte(c.magic)) {
			continue
		}
		u, err := c.open(b)
		if err != nil {
			return nil, decompressError(err)
		}
		if u, ok := u.(io.ReadCloser); ok {
			return u, nil
		}
		return io.NopCloser(u), nil
	}
	if kind := PackedAs(head); kind != "" && archiveFormatOf(string(head)) == nil {
		return nil, fmt.Errorf("the %s format is not supported; use tar with gzip or zstd, or unpack the file", kind)
	}
	return nil, nil
}

func decompressError(err error) error {
	return fmt.Errorf("the compressed data is truncated or corrupt (%w); copy or create the archive again", err)
}

// archiveExtensions lists the file extensions of archives, apart from .tar and .tar.*. The actual
// format is detected from the content.
var archiveExtensions = []string{"tgz", "taz", "tbz", "tbz2", "tb2", "tz2", "txz", "tlz", "tzo", "tzst", "tlz4", "zip", "7z", "rar"}

// tarBasedExtensions lists the extensions of files that are tar files internally but are shipped as
// they are.
var tarBasedExtensions = []string{"apk", "box", "conda", "crate", "gem", "ipk", "mar", "mender", "nemo", "ova", "pt", "pth", "unitypackage"}

// isArchiveName reports whether name has the extension of an archive, ignoring case.
func isArchiveName(name string) bool {
	before, ending := cutExtension(name)
	return ending == "tar" || strings.HasSuffix(before, ".tar") || slices.Contains(archiveExtensions, ending)
}

// cutExtension splits "app.tar.gz" into "app.tar" and "gz", in lower case.
func cutExtension(name string) (before, ending string) {
	base := strings.ToLower(filepath.Base(name))
	ending = strings.TrimPrefix(filepath.Ext(base), ".")
	return strings.TrimSuffix(base, "."+ending), ending
}

// isArchiveFile reports whether the file is an archive whose contents should form the image. It
// checks the file name extension first, and then the content. A tar file, compressed or not, is
// detected by content. A zip file is detected by content only if its name has no extension, because
// many programs read zip files without unpacking them.
func isArchiveFile(name string, info fs.FileInfo) bool {
	_, ending := cutExtension(name)
	switch {
	case !info.Mode().IsRegular() || slices.Contains(tarBasedExtensions, ending):
		return false
	case isArchiveName(name):
		return true
	}
	f, err := os.Open(name)
	if err != nil {
		return false // reading it later reports the error
	}
	defer f.Close() //nolint:errcheck // open for reading only
	head := readHead(f)
	if strings.Trim(ending, "0123456789") == "" && archiveFormatOf(head) != nil { // app-1.5 has no extension
		return true
	}
	if !isTar(head) && PackedAs([]byte(head)) != "" {
		if u, err := decompressor(io.NewSectionReader(f, 0, info.Size())); err == nil && u != nil {
			head = readHead(u)
			_ = u.Close() // open for reading only
		}
	}
	return isTar(head)
}

// readHead returns the first tar block of r, or less if r is shorter.
func readHead(r io.Reader) string {
	head := make([]byte, tarBlock)
	n, _ := io.ReadFull(r, head) // a short file is not a tar file
	return string(head[:n])
}

// isTar reports whether a file that starts with head is a tar file (POSIX.1-1988 or newer).
func isTar(head string) bool { return len(head) == tarBlock && head[257:262] == "ustar" }
