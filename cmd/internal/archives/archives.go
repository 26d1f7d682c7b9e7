// Package archives registers additional input formats with package bundle: zip files, and the tar
// compressions that have a Go library. Programs that build releases import it for this side effect.
// The robot daemon builds no releases and omits it to stay small.
package archives

import (
	"archive/zip"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"
	"github.com/pierrec/lz4/v4"
	"github.com/sorairolake/lzip-go"
	"github.com/ulikunitz/xz/lzma"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// xzDictionary limits the dictionary size of an xz file. xz -9 uses 64 MiB, and larger sizes need
// custom options.
const xzDictionary = 1 << 30

func init() {
	bundle.RegisterCompression("xz", "\xfd7zXZ\x00", func(r io.Reader) (io.Reader, error) { return xz.NewReader(r, xzDictionary) })
	bundle.RegisterCompression("lz4", "\x04\x22\x4d\x18", func(r io.Reader) (io.Reader, error) { return lz4.NewReader(r), nil })
	bundle.RegisterCompression("lzip", "LZIP", func(r io.Reader) (io.Reader, error) { return lzip.NewReader(r) })
	bundle.RegisterCompression("lzma", "\x5d\x00\x00", func(r io.Reader) (io.Reader, error) { return lzma.NewReader(r) })
	bundle.RegisterArchive("zip", "PK\x03\x04", listZip)
}

// Constants that package archive/zip does not export (APPNOTE.TXT §4.4).
const (
	methodBzip2   = 12
	methodZstd    = 93
	flagEncrypted = 1
	creatorDOS    = 0 // host system, in the upper byte of CreatorVersion
)

// listZip lists the entries of a zip file, including Unix modes and symbolic links.
func listZip(r io.ReaderAt, size int64) ([]bundle.PackedFile, error) {
	z, err := zip.NewReader(r, size)
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // package bundle validates the names
		return nil, fmt.Errorf("invalid or truncated zip file: %w; copy or create the archive again", err)
	}
	z.RegisterDecompressor(methodBzip2, func(r io.Reader) io.ReadCloser { return io.NopCloser(bzip2.NewReader(r)) })
	z.RegisterDecompressor(methodZstd, zstd.ZipDecompressor())
	var out []bundle.PackedFile
	for _, f := range z.File {
		if f.Flags&flagEncrypted != 0 {
			return nil, fmt.Errorf("%q is encrypted; create the archive without a password", f.Name)
		}
		p := bundle.PackedFile{Name: f.Name, Mode: f.Mode(), Modified: f.Modified, Open: func() (io.ReadCloser, error) { return open(f) }}
		if f.CreatorVersion>>8 == creatorDOS && !strings.Contains(f.Name, "/") {
			p.Name = strings.ReplaceAll(f.Name, "\\", "/") // older Windows programs separate with backslashes
		}
		if strings.HasSuffix(p.Name, "/") {
			p.Mode = fs.ModeDir | 0o755
		}
		out = append(out, p)
	}
	return out, nil
}

func open(f *zip.File) (io.ReadCloser, error) {
	r, err := f.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return nil, fmt.Errorf("%q uses unsupported compression method %d; create the archive with the zip command", f.Name, f.Method)
	}
	return r, err
}
