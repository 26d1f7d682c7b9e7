package keystore

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

const (
	// CredentialFormat is the newest format of a credential that this build reads and writes.
	CredentialFormat = 1

	credentialPrefix   = "starling-credential:"
	checksumBytes      = 4
	maxCredentialBytes = 16 << 10
	defaultBulkPort    = "7947"
)

// A Credential lets a CI job run a temporary operator's node. It holds nothing that the swarm
// changes over time, except for addresses. Its text form is one line, and is not encrypted.
type Credential struct {
	Format  uint   `cbor:"0,keyasint"`
	Swarm   string `cbor:"1,keyasint"`
	Profile string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"` // the holder of the operator key
	// Root is the digest of the swarm's first root metadata. LastRoot is the digest of the newest
	// root when the credential was created.
	Root      manifest.Digest `cbor:"4,keyasint"`
	LastRoot  manifest.Digest `cbor:"5,keyasint"`
	Secret    [32]byte        `cbor:"6,keyasint"` // all keys are derived from it
	Addresses []string        `cbor:"7,keyasint"` // bulk listeners of members, as host:port
}

// MemberKey returns the identity of the job's node.
func (c *Credential) MemberKey() ed25519.PrivateKey { return c.derive("member") }

// OperatorKey returns the key that signs the job's rollout plans.
func (c *Credential) OperatorKey() ed25519.PrivateKey { return c.derive("operator") }

// BuilderKey returns the key that signs provenance. A repeated job needs the same key to build the
// same release.
func (c *Credential) BuilderKey() ed25519.PrivateKey { return c.derive("builder") }

func (c *Credential) derive(purpose string) ed25519.PrivateKey {
	mac := hmac.New(sha256.New, c.Secret[:])
	mac.Write([]byte(credentialPrefix + purpose))
	return ed25519.NewKeyFromSeed(mac.Sum(nil))
}

// Extends reports whether set includes the root that was newest when the credential was created.
// Other metadata may come from owner keys that had been removed by then.
func (c *Credential) Extends(set *trust.Set) bool {
	return slices.ContainsFunc(set.Bundle().Roots, func(root []byte) bool { return manifest.Sum(root) == c.LastRoot })
}

// Encode returns the text form, with a final newline.
func (c *Credential) Encode() []byte {
	data := canonical.Encode(c)
	sum := manifest.Sum(data)
	return []byte(credentialPrefix + base64.RawURLEncoding.EncodeToString(append(data, sum[:checksumBytes]...)) + "\n")
}

// ParseCredential is the inverse of Encode. source names the text in errors, which never quote it.
func ParseCredential(text []byte, source string) (*Credential, error) {
	const hint = `use the whole content of the file that "starling operator credential" wrote`
	encoded, ok := bytes.CutPrefix(bytes.Join(bytes.Fields(text), nil), []byte(credentialPrefix))
	if !ok {
		return nil, problem.New(api.Usage, hint, "%s is not a CI credential", source)
	}
	data, err := base64.RawURLEncoding.DecodeString(string(encoded))
	end := max(len(data)-checksumBytes, 0)
	if sum := manifest.Sum(data[:end]); err != nil || !bytes.Equal(data[end:], sum[:checksumBytes]) {
		return nil, problem.New(api.Usage, hint, "the credential in %s is truncated or damaged", source)
	}
	var c Credential
	if err := canonical.DecodeFormat(data[:end], maxCredentialBytes, "credential", CredentialFormat, &c); err != nil {
		return nil, fmt.Errorf("read %s: %w", source, err)
	}
	return &c, nil
}

// ReadCredential reads the credential in a file.
func ReadCredential(file string) (*Credential, error) {
	if strings.HasPrefix(file, credentialPrefix) { // the usual error would print the secret
		return nil, problem.New(api.Usage, "pass the credential in the variable STARLING_CREDENTIAL", "expected the path of a credential, not its content")
	}
	text, err := bounded.ReadFile(file, "a credential", maxCredentialBytes)
	if err != nil {
		return nil, fmt.Errorf("read the credential: %w", err)
	}
	return ParseCredential(text, file)
}

// PeerAddresses checks the values of --peer, and adds the default bulk port where it is missing.
func PeerAddresses(given []string) (out []string, err error) {
	for _, text := range given {
		host, port, err := net.SplitHostPort(text)
		if err != nil {
			host, port = strings.Trim(text, "[]"), defaultBulkPort
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 || host == "" || net.ParseIP(host) == nil && strings.ContainsAny(host, ":/ ") {
			return nil, problem.Usage(fmt.Sprintf("invalid --peer %q: expected HOST or HOST:PORT", text))
		}
		out = append(out, net.JoinHostPort(host, port))
	}
	return out, nil
}
