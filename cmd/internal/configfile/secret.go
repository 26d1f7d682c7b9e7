package configfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
)

// encodeSecret returns a secret as one word: its ID, a dot, and the age file for the owners in base64.
func encodeSecret(s *fleetconfig.Secret) string {
	return s.ID + "." + base64.StdEncoding.EncodeToString(s.ForOwners)
}

// decodeSecret returns an empty Secret for invalid text, so that commands can still replace it.
func decodeSecret(text string) *fleetconfig.Secret {
	id, encoded, _ := strings.Cut(text, ".")
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !bytes.HasPrefix(data, []byte("age-encryption.org/")) {
		return &fleetconfig.Secret{}
	}
	return &fleetconfig.Secret{ID: id, ForOwners: data}
}

// Recipients identifies the keys that a secret is encrypted for, by the tags in its age header.
type Recipients []string

// RecipientsOf returns the owners for whom a secret is encrypted. It needs no private key. The result
// is empty if the header is damaged.
func RecipientsOf(s *fleetconfig.Secret) (r Recipients) {
	_, _ = age.Decrypt(bytes.NewReader(s.ForOwners), (*tagReader)(&r)) // always fails, because tagReader has no key
	return r
}

type tagReader Recipients

// Unwrap implements age.Identity.
func (t *tagReader) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == ssh.KeyAlgoED25519 && len(s.Args) > 0 {
			*t = append(*t, s.Args[0])
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// Has reports whether key is a recipient. The tag of an SSH key is the start of its SHA-256.
func (r Recipients) Has(key envelope.Key) bool {
	public, err := ssh.NewPublicKey(ed25519.PublicKey(key[:]))
	if err != nil {
		return false
	}
	sum := sha256.Sum256(public.Marshal())
	return slices.Contains(r, base64.RawStdEncoding.EncodeToString(sum[:4]))
}

// Are reports whether the recipients are exactly these keys.
func (r Recipients) Are(keys []envelope.Key) bool {
	return len(r) == len(keys) && !slices.ContainsFunc(keys, func(k envelope.Key) bool { return !r.Has(k) })
}
