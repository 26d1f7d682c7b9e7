// Package phrase reads a passphrase from a file as people save it.
package phrase

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf16"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
)

// maxFileBytes leaves room for a random key file that is used as a passphrase.
const maxFileBytes = 8 << 20

// ReadFile returns the unmodified content of a passphrase file.
func ReadFile(path string) ([]byte, error) {
	return bounded.ReadFile(path, "a passphrase file", maxFileBytes)
}

// Meant is what its writer would type: the text of the file without byte-order mark and last line
// ends, in UTF-8. New keys are sealed under it. Spaces count.
func Meant(file []byte) []byte {
	for mark, order := range map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian} {
		if rest, ok := bytes.CutPrefix(file, []byte(mark)); ok {
			units := make([]uint16, len(rest)/2)
			for i := range units {
				units[i] = order.Uint16(rest[2*i:])
			}
			file = []byte(string(utf16.Decode(units)))
		}
	}
	return bytes.TrimRight(bytes.TrimPrefix(file, []byte("\ufeff")), "\r\n")
}

// Readings are the passphrases that a file may stand for, each once, the likeliest first: what
// was meant, the bytes as they are, under which a key may have been sealed, and the text without
// spaces around it. A plain file has one.
func Readings(file []byte) [][]byte {
	out := [][]byte{Meant(file)}
	for _, p := range [][]byte{file, bytes.TrimSpace(human.Text(file))} {
		if p = bytes.TrimRight(p, "\r\n"); !slices.ContainsFunc(out, func(q []byte) bool { return bytes.Equal(p, q) }) {
			out = append(out, p)
		}
	}
	return out
}

// Try calls open with each reading of file until it returns something else than
// trust.ErrPassphrase, and returns that; or that error, if no reading is right.
func Try(file []byte, open func(passphrase []byte) error) (err error) {
	for _, p := range Readings(file) {
		if err = open(p); !errors.Is(err, trust.ErrPassphrase) {
			break
		}
	}
	return err
}
