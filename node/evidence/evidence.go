// Package evidence is the form in which a machine gives up what it knows after an accident: files, a list
// of their digests, and its signature on that.
//
// The list is what sha256sum writes. What is signed, with ed25519, is the name of a Domain, a zero byte
// and the SHA-256 of the list, so that it can pass for no other document.
//
// On their way the files are one stream of frames, each a length of four bytes and that many bytes as
// join.Packer packs them. A file is a frame with its name, frames with its contents, and an empty one. List and
// signature are the last files.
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

// The files that every machine gives.
const (
	AboutFile     = "about.json"     // an About; it comes first
	GapsFile      = "missing.txt"    // what it could not give, a line for each
	ListFile      = "SHA256SUMS"     // of all others
	SignatureFile = "SHA256SUMS.sig" // "KEY SIGNATURE", in hexadecimal
)

const (
	// MaxFiles bounds the files of one machine, and MaxBytes their contents together.
	MaxFiles, MaxBytes = 1024, 4 << 30
	// MaxStreamBytes bounds the stream, which is packed.
	MaxStreamBytes = 256 << 20
)

// A Domain says what a signature is for.
type Domain string

const (
	// Given is a machine's word for its own files.
	Given Domain = "starling/evidence/1"
	// Collected is the word of the node that has put the files of several into one archive.
	Collected Domain = "starling/evidence-collected/1"
)

// ErrDamaged is wrapped when a stream, a list or a signature is not what it should be.
var ErrDamaged = errors.New("not as it was signed")

// About says who gives the files, and of whom.
type About struct {
	Swarm string       `json:"swarm"`
	Node  string       `json:"node"`
	Key   envelope.Key `json:"key"`
	// Of is the member that they are about: Node, or one that Node has heard.
	Of   string    `json:"of"`
	Time time.Time `json:"time"` // by Node's clock
	// Request is the random word of whoever asked: the files were signed after it was chosen.
	Request string `json:"request"`
}

var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.+-]{0,80}(/[A-Za-z0-9][A-Za-z0-9_.+-]{0,80}){0,3}$`)

// ValidName reports whether a file may be called so: unpacked, it stays in its folder.
func ValidName(name string) bool { return namePattern.MatchString(name) }

// Listed is the line of a list for one file.
func Listed(name string, sum manifest.Digest) string {
	return hex.EncodeToString(sum[:]) + "  " + name + "\n"
}

func (d Domain) signed(list manifest.Digest) []byte { return append([]byte(d+"\x00"), list[:]...) }

// Sign returns the SignatureFile for the list with this digest.
func (d Domain) Sign(key ed25519.PrivateKey, list manifest.Digest) []byte {
	return fmt.Appendf(nil, "%s %x\n", envelope.KeyOf(key), ed25519.Sign(key, d.signed(list)))
}

// Verify returns the key that has signed a list. Whose that is, a roster says.
func (d Domain) Verify(list manifest.Digest, signature []byte) (key envelope.Key, err error) {
	who, digits, _ := strings.Cut(strings.TrimSuffix(string(signature), "\n"), " ")
	sig, err := hex.DecodeString(digits)
	if err != nil || key.UnmarshalText([]byte(who)) != nil || !ed25519.Verify(key[:], d.signed(list), sig) {
		return envelope.Key{}, fmt.Errorf("%w: the signature does not fit the list of digests", ErrDamaged)
	}
	return key, nil
}
