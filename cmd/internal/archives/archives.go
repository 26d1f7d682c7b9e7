// Package archives registers additional input formats with package bundle: zip files, and the tar
// compressions that have a Go library. Programs that build releases import it for this side effect.
// The robot daemon builds no releases and omits it to stay small.
package archives

import (
	"io"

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
