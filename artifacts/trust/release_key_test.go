package trust

import (
	"crypto"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// withReleaseKey returns metadata with the owners a and b, and the release key ci.
func withReleaseKey(t *testing.T) *Set {
	owner := Signers{Owner: privs("a"), Operator: privs("op")}
	b, err := Init(pubs("a", "b"), 1, pubs("op"), owner, time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC))
	require.NoError(t, err)
	c := Change{Keyring: open(t, b, nil).Keyring()}
	c.Release = pubs("ci")
	draft, err := Draft(b, c, time.Time{})
	require.NoError(t, err)
	shown, _, err := ChangeOf(open(t, b, nil), draft)
	require.NoError(t, err)
	require.Equal(t, pubs("ci"), shown.Release, "a signer sees the new key")
	done, err := CoSign(draft, owner, time.Time{})
	require.NoError(t, err)
	return open(t, done, b)
}

func TestReleaseKeySignsReleasesButNoRoot(t *testing.T) {
	base := withReleaseKey(t)
	require.Equal(t, sorted(pubs("a", "b")), base.Owner().Keys)
	job := Signers{External: asSigners(privs("ci")), Operator: privs("op")}
	b, err := Publish(base.Bundle(), []*manifest.Release{release("app", "1.0", 1)}, job, time.Time{})
	require.NoError(t, err)
	require.Len(t, open(t, b, base.Bundle()).Releases(), 1)

	// The release key signs a root that makes it the only owner.
	c := Change{Keyring: base.Keyring()}
	c.Owner.Keys, c.Release = pubs("ci"), nil
	draft, err := Draft(base.Bundle(), c, time.Time{})
	require.NoError(t, err)
	draft, err = CoSign(draft, job, time.Time{})
	require.NoError(t, err)
	p, err := parseBundle(draft, true)
	require.NoError(t, err)
	require.NoError(t, p.renewSnapshot(job.Operator, p.signedAt()))
	_, err = p.finished()
	require.ErrorIs(t, err, ErrUnsigned)

	renewed, err := RotateRoot(b, RootChange{}, Signers{Owner: privs("b"), Operator: privs("op")}, time.Time{})
	require.NoError(t, err)
	require.Equal(t, base.Keyring(), open(t, renewed, b).Keyring(), "a renewal neither drops nor promotes the key")
}

// The recovery from the theft of a release key must not suspect releases that are older than the key.
func TestFirstReleaseKeyAttributesEarlierReleasesToTheOwners(t *testing.T) {
	base := open(t, publish(t, initSolo(t), day1, release("app", "1.0", 1)), nil)
	c := Change{Keyring: base.Keyring()}
	c.Release = pubs("ci")
	signed, unrecorded := amended(t, base, c, soloKeys, day2).SignedWith(pubs("ci")[0])
	require.Empty(t, signed)
	require.Empty(t, unrecorded)
}

func TestReleaseKeyCannotWeakenThreshold(t *testing.T) {
	base := withReleaseKey(t)
	c := Change{Keyring: base.Keyring()}
	c.Owner.Threshold = 2
	_, err := Draft(base.Bundle(), c, time.Time{})
	require.ErrorIs(t, err, ErrInvalid)

	base, _, draft := twoOfThree(t)
	p, err := parseBundle(draft, true)
	require.NoError(t, err)
	key, id, err := tufKey(pubs("ci")[0])
	require.NoError(t, err)
	root := &p.root().Signed
	root.Keys[id], root.Roles[metadata.TARGETS].KeyIDs = key, append(root.Roles[metadata.TARGETS].KeyIDs, id)
	draft, err = p.bundle()
	require.NoError(t, err)
	_, _, err = ChangeOf(base, draft)
	require.ErrorIs(t, err, ErrDraft)
}

// A hashingSigner signs the hash of a message, like a misconfigured key service.
type hashingSigner struct{ crypto.Signer }

func (s hashingSigner) Sign(r io.Reader, message []byte, o crypto.SignerOpts) ([]byte, error) {
	digest := manifest.Sum(message)
	return s.Signer.Sign(r, digest[:], o)
}

func TestExternalSignatureIsVerified(t *testing.T) {
	signers := Signers{External: []crypto.Signer{hashingSigner{privs("ci")[0]}}, Operator: privs("op")}
	_, err := Publish(withReleaseKey(t).Bundle(), []*manifest.Release{release("app", "1.0", 1)}, signers, time.Time{})
	require.ErrorContains(t, err, envelope.KeyOf(privs("ci")[0]).Short()+" returned an invalid signature")
}
