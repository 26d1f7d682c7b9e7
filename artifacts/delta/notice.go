package delta

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// NoticeFormat is the newest notice format this build reads and writes.
	NoticeFormat = 1
	// PackFile is the name of the only file in a pack's image.
	PackFile = "pack"
)

// A Notice announces a delta pack that converts one image into another. It is signed with the keys
// of the role "plan", in an envelope of kind Delta. It is valid in every swarm that uses the same
// trust root.
type Notice struct {
	Format uint `cbor:"0,keyasint"`
	// From and To are the manifest digests of the old and the new image.
	From manifest.Digest `cbor:"1,keyasint"`
	To   manifest.Digest `cbor:"2,keyasint"`
	// Pack is the manifest digest of the pack's image, and Bytes is the size of the pack.
	Pack  manifest.Digest `cbor:"3,keyasint"`
	Bytes uint64          `cbor:"4,keyasint"`
	// Covers is the number of bytes of the new image that the pack produces. Wire is their transfer
	// size without the pack, which always exceeds Bytes.
	Covers uint64 `cbor:"5,keyasint"`
	Wire   uint64 `cbor:"6,keyasint"`
}

// Name returns the lookup key with which a robot requests the Notice of a pack. The parameters from
// and to are the digests of the pack's old and new image. The key depends only on these two
// digests, because a robot knows them but does not know the digest of the notice.
func Name(from, to manifest.Digest) manifest.Digest {
	return manifest.Sum(append(append([]byte("starling/delta/1\x00"), from[:]...), to[:]...))
}

// NewNotice returns the notice for a pack with the given index, manifest digest and stats.
func NewNotice(x *Index, pack manifest.Digest, s Stats) *Notice {
	return &Notice{
		Format: NoticeFormat, From: x.From, To: x.To, Pack: pack, Bytes: uint64(s.Pack), Covers: uint64(s.Covered), Wire: uint64(s.Saved),
	}
}

// Seal signs the notice for all swarms of a trust root.
func (n *Notice) Seal(root manifest.Digest, key ed25519.PrivateKey) *envelope.Envelope {
	return envelope.New(envelope.Delta, NoticeFormat, envelope.TrustScope(root), n).Sign(key)
}

// check validates the digests and sizes of n.
func (n *Notice) check() error {
	if n.From.IsZero() || n.To.IsZero() || n.From == n.To || n.Pack.IsZero() {
		return bad("invalid announcement of delta pack %s from image %s to image %s", n.Pack.Short(), n.From.Short(), n.To.Short())
	}
	if n.Bytes == 0 || n.Bytes >= n.Wire || n.Wire > n.Covers {
		return bad("invalid sizes in the announcement: the delta pack has %d bytes, replaces a download of %d bytes, and produces %d bytes", n.Bytes, n.Wire, n.Covers)
	}
	return nil
}

// open parses a signed notice without verifying it.
func open(data []byte) (*Notice, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Delta)
	if err != nil {
		return nil, nil, err
	}
	var n Notice
	if err := e.Open(NoticeFormat, &n); err != nil {
		return nil, nil, err
	}
	return &n, e, n.check()
}

// NameOf returns the Name of a signed notice without verifying it.
func NameOf(data []byte) (manifest.Digest, error) {
	n, _, err := open(data)
	if err != nil {
		return manifest.Digest{}, err
	}
	return Name(n.From, n.To), nil
}

// OpenNotice verifies and returns a signed notice. The notice must be signed by the given keys for
// the given trust root. It must describe a pack between the images whose digests are given as from
// and to. Errors are those of package envelope, ErrBad or ErrOther.
func OpenNotice(data []byte, root manifest.Digest, keys envelope.Keys, from, to manifest.Digest) (*Notice, error) {
	n, e, err := open(data)
	if err != nil {
		return nil, err
	}
	if err := e.Verify(envelope.TrustScope(root), keys); err != nil {
		return nil, err
	}
	if n.From != from || n.To != to {
		return nil, fmt.Errorf("%w: it converts image %s to %s", ErrOther, n.From.Short(), n.To.Short())
	}
	return n, nil
}

// OpenNoticeOf is like OpenNotice, but does not require a specific pair of images. The pack's old
// image may be any image, and its new image may be any image of release rel.
func OpenNoticeOf(data []byte, root manifest.Digest, keys envelope.Keys, rel *manifest.Release) (*Notice, error) {
	n, _, err := open(data)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(rel.Variants, func(v manifest.Variant) bool { return v.Manifest == n.To }) {
		return nil, fmt.Errorf("%w: target image %s is not part of %s", ErrOther, n.To.Short(), rel.Describe())
	}
	return OpenNotice(data, root, keys, n.From, n.To)
}

// Worth reports whether downloading the pack saves enough bytes compared with downloading the
// missing chunks directly; see WorthPermille. missing is the total size of those chunks.
func (n *Notice) Worth(missing int64) bool {
	wire := float64(min(uint64(missing), n.Covers)) / float64(n.Covers) * float64(n.Wire)
	return float64(n.Bytes)*1000 <= wire*WorthPermille
}

// Fits checks that m is the pack's manifest and describes a single file of the right size. The
// error is ErrOther or ErrBad.
func (n *Notice) Fits(m *manifest.Manifest) error {
	if got := m.Digest(); got != n.Pack {
		return fmt.Errorf("%w: its digest is %s, but the announced digest is %s", ErrOther, got.Short(), n.Pack.Short())
	}
	if len(m.Entries) != 1 || m.Entries[0].Kind != manifest.File || m.Entries[0].Path != PackFile || m.Entries[0].Bytes != n.Bytes {
		return bad("image %s is not one file of %d bytes", n.Pack.Short(), n.Bytes)
	}
	return nil
}
