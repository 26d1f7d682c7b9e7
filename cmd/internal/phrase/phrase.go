// Package phrase reads passphrase files, tolerating the encodings and line endings of text editors.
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

// maxFileBytes is large enough for a random key file that is used as a passphrase.
const maxFileBytes = 8 << 20

// ReadFile returns the unmodified content of a passphrase file.
func ReadFile(path string) ([]byte, error) {
	return bounded.ReadFile(path, "a passphrase file", maxFileBytes)
}

// Normalize returns the passphrase as the file's author would type it: in UTF-8, without a byte-order
// mark or trailing line endings. Spaces are kept. New keys are encrypted with this form.
func Normalize(file []byte) []byte {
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

// Candidates returns the distinct passphrases that the content of a passphrase file may represent,
// most likely first. The candidates are the result of Normalize, the raw bytes without trailing
// line endings, and the text without surrounding spaces. The raw bytes are included because an
// existing key may have been encrypted with them. For a typical file, all three are equal.
func Candidates(file []byte) [][]byte {
	out := [][]byte{Normalize(file)}
	for _, p := range [][]byte{file, bytes.TrimSpace(human.Text(file))} {
		if p = bytes.TrimRight(p, "\r\n"); !slices.ContainsFunc(out, func(q []byte) bool { return bytes.Equal(p, q) }) {
			out = append(out, p)
		}
	}
	return out
}

// Try calls the function open with each candidate passphrase from the content of a passphrase file.
// It returns the first result other than trust.ErrPassphrase. If all candidates are wrong, it
// returns trust.ErrPassphrase.
func Try(file []byte, open func(passphrase []byte) error) (err error) {
	for _, p := range Candidates(file) {
		if err = open(p); !errors.Is(err, trust.ErrPassphrase) {
			break
		}
	}
	return err
}
