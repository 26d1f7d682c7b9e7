package releasebuild

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

// This file extracts a file from a Debian package (deb(5)). It does not need dpkg.

// errNotInDeb is returned if the package does not contain the file.
var errNotInDeb = errors.New("not in the package")

const (
	debMagic       = "!<arch>\n"
	debHeaderBytes = 60 // ar member header: name at bytes 0-15, size at bytes 48-57
)

// isDeb reports whether the file at path starts like a Debian package.
func isDeb(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	const want = debMagic + "debian-binary"
	head, err := bounded.ReadHead(path, int64(len(want)))
	return err == nil && string(head) == want
}

// extractFromDeb copies one file from the Debian package pkg to the writer. name is the file's installed
// path, such as /usr/bin/starlingd. It reads the data archive up to its trailing checksum, so
// a nil error means that the file is intact.
func extractFromDeb(to io.Writer, pkg io.Reader, name string) error {
	data, err := debData(pkg)
	if err != nil {
		return err
	}
	for files := tar.NewReader(data); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%s is %w", name, errNotInDeb)
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeReg && path.Join("/", h.Name) == name {
			if _, err = io.Copy(to, files); err == nil {
				_, err = io.Copy(io.Discard, data)
			}
			return err
		}
	}
}

// debData returns the decompressed data.tar member of a package.
func debData(pkg io.Reader) (io.Reader, error) {
	for skip := int64(len(debMagic)); ; {
		var h [debHeaderBytes]byte
		_, err := io.CopyN(io.Discard, pkg, skip)
		if err == nil {
			_, err = io.ReadFull(pkg, h[:])
		}
		if err != nil {
			return nil, fmt.Errorf("find the package's data archive: %w", err)
		}
		n, err := strconv.ParseUint(strings.TrimSpace(string(h[48:58])), 10, 62)
		if err != nil {
			return nil, errors.New("invalid archive header")
		}
		switch member := io.LimitReader(pkg, int64(n)); strings.TrimRight(string(h[:16]), " /") {
		case "data.tar":
			return member, nil
		case "data.tar.gz":
			return gzip.NewReader(member)
		case "data.tar.xz":
			return xz.NewReader(member, xz.DefaultDictMax)
		case "data.tar.zst":
			return zstd.NewReader(member, zstd.WithDecoderConcurrency(1)) // starts no goroutines, so needs no Close
		}
		skip = int64(n + n%2)
	}
}
