package trust

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// Signers holds the available private keys. Each document is signed only with the keys that are
// authorized for it; the other keys are ignored.
type Signers struct {
	Owner    []ed25519.PrivateKey // sign root and targets
	Operator []ed25519.PrivateKey // sign snapshot and timestamp
	// External holds owner keys and release keys whose private part may be outside this process, as
	// in a hardware security module. They must be Ed25519 keys. Their signatures are verified.
	External []crypto.Signer
	// Digests makes the External keys that are not an ed25519.PrivateKey sign a message of 97 bytes,
	// which holds a digest of the document. The bundle then has DigestFormat. A root stays in the
	// bundle, so it is signed whole if it has at most PortableMessageBytes.
	Digests bool
}

// A digestSigner is a key that makes digest signatures.
type digestSigner struct{ crypto.Signer }

// owners returns all keys that may sign the root or the targets.
func (s Signers) owners() []crypto.Signer {
	all := asSigners(s.Owner)
	for _, k := range s.External {
		if _, local := k.(ed25519.PrivateKey); s.Digests && !local {
			k = digestSigner{k}
		}
		all = append(all, k)
	}
	return all
}

func asSigners(keys []ed25519.PrivateKey) []crypto.Signer {
	return lists.Map(keys, func(k ed25519.PrivateKey) crypto.Signer { return k })
}

// signerKey returns the public key of an Ed25519 signer.
func signerKey(signer crypto.Signer) (envelope.Key, error) {
	if priv, ok := signer.(ed25519.PrivateKey); ok && len(priv) != ed25519.PrivateKeySize {
		return envelope.Key{}, fmt.Errorf("%w: the private key has the wrong length (%d bytes)", ErrInvalid, len(priv))
	}
	public, _ := signer.Public().(ed25519.PublicKey)
	if len(public) != ed25519.PublicKeySize {
		return envelope.Key{}, fmt.Errorf("%w: expected an Ed25519 key, got %T", ErrInvalid, signer.Public())
	}
	return envelope.Key(public), nil
}

// Lifetimes of the metadata. Root and targets have long lifetimes, because renewing them can need
// the signatures of several people. The operator renews the snapshot and timestamp during normal
// work.
const (
	ownerLifetime    = 365 * 24 * time.Hour
	operatorLifetime = 30 * 24 * time.Hour
)

// sign signs m with each of the given keys that belongs to the role. The map held defines
// the role: it maps the role's public keys to their key IDs. sign returns the number of new
// signatures. It sorts the signatures by key ID, so that the encoding does not depend on the
// signing order.
func sign[T metadata.Roles](m *metadata.Metadata[T], held map[envelope.Key]string, keys []crypto.Signer) (int, error) {
	msg, err := payload(m)
	if err != nil {
		return 0, err
	}
	n := 0
	for _, signer := range keys {
		key, err := signerKey(signer)
		if err != nil {
			return 0, err
		}
		id, ok := held[key]
		if !ok || slices.ContainsFunc(m.Signatures, func(s metadata.Signature) bool { return verifies(s, key, id, msg) }) {
			continue
		}
		made, signed := metadata.Signature{KeyID: id}, msg
		_, isRoot := any(m).(*rootMeta)
		if _, digest := signer.(digestSigner); digest && (!isRoot || len(msg) > PortableMessageBytes) {
			made.KeyID, signed = digestPrefix+id, digestMessage(msg)
		}
		if made.Signature, err = signer.Sign(rand.Reader, signed, crypto.Hash(0)); err != nil {
			return 0, &SignerError{Key: key, Bytes: len(signed), Err: err}
		}
		if !verifies(made, key, id, msg) {
			return 0, fmt.Errorf("%w: the signer of key %s returned an invalid signature", ErrUnsigned, key.Short())
		}
		m.Signatures = slices.DeleteFunc(m.Signatures, func(s metadata.Signature) bool { return s.KeyID == id || s.KeyID == digestPrefix+id })
		m.Signatures = append(m.Signatures, made)
		n++
	}
	slices.SortStableFunc(m.Signatures, func(a, b metadata.Signature) int { return cmp.Compare(a.KeyID, b.KeyID) })
	return n, nil
}

// signedBy returns those of a role's keys that have validly signed m, in sorted order. The map held
// maps the role's public keys to their key IDs.
func signedBy[T metadata.Roles](m *metadata.Metadata[T], held map[envelope.Key]string) ([]envelope.Key, error) {
	msg, err := payload(m)
	if err != nil {
		return nil, err
	}
	var out []envelope.Key
	for k, id := range held {
		if slices.ContainsFunc(m.Signatures, func(s metadata.Signature) bool { return verifies(s, k, id, msg) }) {
			out = append(out, k)
		}
	}
	return sorted(out), nil
}

// A Need describes the signatures that a document requires from one role.
type Need struct {
	Document string         // "root 2", "targets 7"
	Keys     envelope.Keys  // the keys that may sign, and the threshold
	Signed   []envelope.Key // the keys that have signed, sorted
}

// Met reports whether enough keys have signed.
func (n Need) Met() bool { return uint(len(n.Signed)) >= n.Keys.Threshold }

func need[T metadata.Roles](document string, m *metadata.Metadata[T], root *rootMeta, role string) (Need, error) {
	signed, err := signedBy(m, roleHolders(root, role))
	return Need{Document: document, Keys: rootRole(root, role), Signed: signed}, err
}

// needs returns the owner signatures that the newest root and the targets require. A new root needs
// signatures from two groups: the owners listed in the previous root, and the owners listed in the
// new root.
func (p *parts) needs() ([]Need, error) {
	root, n := p.root(), len(p.roots)
	name := fmt.Sprintf("root %d", root.Signed.Version)
	var out []Need
	for _, by := range p.roots[max(0, n-2):] {
		d, err := need(name, root, by, metadata.ROOT)
		if err != nil {
			return nil, err
		}
		out = append(out, d)
	}
	d, err := need(fmt.Sprintf("targets %d", p.targets.Signed.Version), p.targets, root, metadata.TARGETS)
	return append(out, d), err
}

// unmetNeeds returns the needs that are not met.
func (p *parts) unmetNeeds() ([]Need, error) {
	all, err := p.needs()
	return slices.DeleteFunc(all, Need.Met), err
}

// signOwner signs the newest root and the targets if they lack signatures, and returns the number
// of signatures added. A document that has enough signatures stays unchanged, because another
// signature would change the digest by which other metadata refers to it.
func (p *parts) signOwner(keys []crypto.Signer) (int, error) {
	root, n, added := p.root(), len(p.roots), 0
	lacking, err := p.unmetNeeds()
	if err != nil {
		return 0, err
	}
	lacks := func(name string) bool {
		return slices.ContainsFunc(lacking, func(d Need) bool { return d.Document == name })
	}
	if lacks(fmt.Sprintf("root %d", root.Signed.Version)) {
		held := map[envelope.Key]string{}
		for _, by := range p.roots[max(0, n-2):] {
			maps.Copy(held, roleHolders(by, metadata.ROOT))
		}
		k, err := sign(root, held, keys)
		if err != nil {
			return 0, err
		}
		added += k
	}
	if lacks(fmt.Sprintf("targets %d", p.targets.Signed.Version)) {
		k, err := sign(p.targets, roleHolders(root, metadata.TARGETS), keys)
		if err != nil {
			return 0, err
		}
		added += k
	}
	return added, nil
}

// renewSnapshot creates and signs the next snapshot and timestamp for the current targets.
func (p *parts) renewSnapshot(keys []ed25519.PrivateKey, at time.Time) error {
	expires := at.Add(operatorLifetime)
	snapshot, timestamp := metadata.Snapshot(expires), metadata.Timestamp(expires)
	snapshot.Signed.SpecVersion, timestamp.Signed.SpecVersion = specVersion, specVersion
	if p.snapshot != nil {
		snapshot.Signed.Version = p.snapshot.Signed.Version + 1
		timestamp.Signed.Version = p.timestamp.Signed.Version + 1
	}
	snapshot.Signed.UnrecognizedFields = stamp(at)
	timestamp.Signed.UnrecognizedFields = stamp(at)
	targets, err := p.targets.ToBytes(false)
	if err != nil {
		return fmt.Errorf("encode targets: %w", err)
	}
	snapshot.Signed.Meta[targetsFile] = pinOf(targets, p.targets.Signed.Version)
	if err := signRole(snapshot, p.root(), metadata.SNAPSHOT, keys); err != nil {
		return err
	}
	data, err := snapshot.ToBytes(false)
	if err != nil {
		return fmt.Errorf("encode snapshot: %w", err)
	}
	timestamp.Signed.Meta[snapshotFile] = pinOf(data, snapshot.Signed.Version)
	if err := signRole(timestamp, p.root(), metadata.TIMESTAMP, keys); err != nil {
		return err
	}
	p.snapshot, p.timestamp = snapshot, timestamp
	return nil
}

// signRole signs m, and fails unless the signatures reach the role's threshold.
func signRole[T metadata.Roles](m *metadata.Metadata[T], root *rootMeta, role string, keys []ed25519.PrivateKey) error {
	r := root.Signed.Roles[role]
	n, err := sign(m, roleHolders(root, role), asSigners(keys))
	if err == nil && n < r.Threshold {
		err = fmt.Errorf("%w: %s requires %d operator signatures, but has %d", ErrSigner, role, r.Threshold, n)
	}
	return err
}

// snapshotIsCurrent reports whether the snapshot pins the current targets.
func (p *parts) snapshotIsCurrent() bool {
	if p.snapshot == nil {
		return false
	}
	data, err := p.targets.ToBytes(false)
	want := p.snapshot.Signed.Meta[targetsFile]
	return err == nil && want.Version == p.targets.Signed.Version && bytes.Equal(want.Hashes["sha256"], pinOf(data, 1).Hashes["sha256"])
}
