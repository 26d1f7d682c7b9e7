package manifest

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	sha256 "github.com/minio/sha256-simd"
)

// ErrDigest is wrapped by errors for bytes that do not match their digest. The sender of the bytes
// is at fault.
var ErrDigest = errors.New("manifest: checksum mismatch")

// DigestBytes is the length of a Digest.
const DigestBytes = 32

// Digest is the SHA-256 that identifies an image, a chunk or a document. The zero value means none.
type Digest [DigestBytes]byte

// Sum returns the digest of b.
func Sum(b []byte) (d Digest) {
	h := sha256.New() // not Sum256, which is pure Go and half as fast without SHA instructions
	h.Write(b)
	h.Sum(d[:0])
	return d
}

// IsZero reports whether d is the zero value.
func (d Digest) IsZero() bool { return d == Digest{} }

// String returns 64 lower-case hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Short returns the first 12 hexadecimal digits, for display.
func (d Digest) Short() string { return hex.EncodeToString(d[:6]) }

// MarshalText encodes a Digest as hexadecimal in JSON and YAML.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText is the inverse of MarshalText. It also accepts a "sha256:" prefix.
func (d *Digest) UnmarshalText(b []byte) error {
	p, err := ParseDigest(string(b))
	if err == nil {
		*d = p
	}
	return err
}

// ParseDigest parses 64 hexadecimal digits with an optional "sha256:" prefix.
func ParseDigest(s string) (Digest, error) {
	var d Digest
	h := strings.TrimPrefix(s, "sha256:")
	if len(h) != 2*DigestBytes {
		return Digest{}, fmt.Errorf("digest %q: expected 64 hexadecimal digits", s)
	}
	if _, err := hex.Decode(d[:], []byte(h)); err != nil {
		return Digest{}, fmt.Errorf("digest %q: expected 64 hexadecimal digits", s)
	}
	return d, nil
}
