// Package evidence defines the format in which a machine provides its data after an accident:
// files, a list of their digests, and its signature on that list.
//
// The list is in the format of sha256sum. The ed25519 signature covers the name of a Domain, a zero
// byte and the SHA-256 of the list, so that it is not valid for any other document.
//
// The files are transferred as one stream of frames. Each frame is a four-byte length followed by
// data encoded with join.Packer. A file consists of a frame with its name, frames with its
// contents, and an empty frame. The list and the signature are the last files.
package evidence

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// The files that every machine provides.
const (
	AboutFile     = "about.json"     // an About; it comes first
	GapsFile      = "missing.txt"    // one line for each item that could not be provided
	ListFile      = "SHA256SUMS"     // digests of all other files
	SignatureFile = "SHA256SUMS.sig" // "KEY SIGNATURE", in hexadecimal
)

const (
	// MaxFiles bounds the files of one machine, and MaxBytes their total size.
	MaxFiles, MaxBytes = 1024, 4 << 30
	// MaxStreamBytes bounds the compressed stream.
	MaxStreamBytes = 256 << 20
)

// A Domain separates signatures by their purpose.
type Domain string

const (
	// Given is the domain of a machine's signature on its own files.
	Given Domain = "starling/evidence/1"
	// Collected is the domain for the node that combines the files of several machines into one
	// archive.
	Collected Domain = "starling/evidence-collected/1"
)

// ErrDamaged is wrapped by errors for a malformed stream, list or signature.
var ErrDamaged = errors.New("verification failed")

// About identifies the machine that provides the files, and the member that they concern.
type About struct {
	Swarm string       `json:"swarm"`
	Node  string       `json:"node"`
	Key   envelope.Key `json:"key"`
	// Of is the member that the files concern: Node itself, or a member whose reports Node has
	// received.
	Of   string    `json:"of"`
	Time time.Time `json:"time"` // by Node's clock
	// Request is the requester's nonce. It proves that the files were signed after the request.
	Request string `json:"request"`
}

var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.+-]{0,80}(/[A-Za-z0-9][A-Za-z0-9_.+-]{0,80}){0,3}$`)

// ValidName reports whether name is a valid file name, which cannot escape its directory when
// extracted.
func ValidName(name string) bool { return namePattern.MatchString(name) }

// Listed returns the line that ListFile contains for the file with the given name and digest.
func Listed(name string, sum manifest.Digest) string {
	return hex.EncodeToString(sum[:]) + "  " + name + "\n"
}

func (d Domain) signed(list manifest.Digest) []byte { return append([]byte(d+"\x00"), list[:]...) }

// Sign returns the contents of SignatureFile: the public key and its signature. list is the digest
// of ListFile.
func (d Domain) Sign(key ed25519.PrivateKey, list manifest.Digest) []byte {
	return fmt.Appendf(nil, "%s %x\n", envelope.KeyOf(key), ed25519.Sign(key, d.signed(list)))
}

// Verify checks the signature on the ListFile whose digest is list, and returns the signing key.
// Look the key up in a roster to identify the member that signed.
func (d Domain) Verify(list manifest.Digest, signature []byte) (key envelope.Key, err error) {
	who, digits, _ := strings.Cut(strings.TrimSuffix(string(signature), "\n"), " ")
	sig, err := hex.DecodeString(digits)
	if err != nil || key.UnmarshalText([]byte(who)) != nil || !ed25519.Verify(key[:], d.signed(list), sig) {
		return envelope.Key{}, fmt.Errorf("%w: the signature does not match the list of checksums", ErrDamaged)
	}
	return key, nil
}
