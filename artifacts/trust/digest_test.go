package trust

import (
	"crypto"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A limitedKey is a key in a service that refuses long messages.
type limitedKey struct{ crypto.Signer }

func (k limitedKey) Sign(random io.Reader, message []byte, o crypto.SignerOpts) ([]byte, error) {
	if len(message) > PortableMessageBytes {
		return nil, errors.New("the message is too long")
	}
	return k.Signer.Sign(random, message, o)
}

func inService(name string) Signers {
	return Signers{External: []crypto.Signer{limitedKey{key(name)}}, Operator: privs("op"), Digests: true}
}

func series(component string, n uint64) (all []*manifest.Release) {
	for i := uint64(1); i <= n; i++ {
		all = append(all, release(component, fmt.Sprint("1.", i), i))
	}
	return all
}

func TestDigestSignature(t *testing.T) {
	first, whole := initSolo(t), inService("own")
	whole.Digests = false
	_, err := Publish(first, series("app", 30), whole, day1)
	require.ErrorAs(t, err, new(*SignerError))

	b, err := Publish(first, series("app", 30), inService("own"), day1)
	require.NoError(t, err)
	b, err = DecodeBundle(b.Encode())
	require.NoError(t, err)
	require.EqualValues(t, DigestFormat, b.Format)
	require.Len(t, open(t, b, first).Releases(), 30)
	require.EqualValues(t, Format, publish(t, b, day2, release("app", "2", 31)).Format, "a key file makes it readable by released builds")

	for name, c := range map[string]struct {
		change func(p *parts, other *parts)
		want   error
	}{
		"changed list":  {func(p, _ *parts) { delete(p.targets.Signed.Targets, "app/1.1") }, ErrUnsigned},
		"other targets": {func(p, other *parts) { p.targets = other.targets }, ErrMismatch},
		"other version in the snapshot": {func(p, _ *parts) {
			p.snapshot.Signed.Meta[targetsFile].Version++
			resign(t, p.snapshot, p.root(), "snapshot", privs("op"))
			data, err := p.snapshot.ToBytes(false)
			require.NoError(t, err)
			p.timestamp.Signed.Meta[snapshotFile] = pinOf(data, p.snapshot.Signed.Version)
			resign(t, p.timestamp, p.root(), "timestamp", privs("op"))
		}, ErrMismatch},
	} {
		sibling, err := Publish(first, series("app", 2), inService("own"), day1)
		require.NoError(t, err)
		p, err := parseBundle(b, false)
		require.NoError(t, err)
		other, err := parseBundle(sibling, false)
		require.NoError(t, err)
		c.change(p, other)
		forged, err := p.bundle()
		require.NoError(t, err)
		_, err = Open(pin(b), forged, nil, day0)
		require.ErrorIs(t, err, c.want, name)
	}
}

func TestOnlyALargeRootHasADigestSignature(t *testing.T) {
	first := initSolo(t)
	b, err := RotateRoot(first, RootChange{}, inService("own"), day1)
	require.NoError(t, err)
	require.NotContains(t, string(b.Roots[1]), digestPrefix)

	many := pubs("op")
	for i := range MaxKeys - 1 {
		many = append(many, pubs(fmt.Sprint(i))...)
	}
	b, err = RotateRoot(b, RootChange{Operator: many}, inService("own"), day1)
	require.NoError(t, err)
	require.Contains(t, string(b.Roots[2]), digestPrefix)
	b, err = RotateRoot(b, RootChange{Operator: pubs("op")}, soloKeys, day2)
	require.NoError(t, err)
	open(t, b, first)

	// A root that only its own owner has signed is a draft.
	b, err = RotateRoot(first, RootChange{Owner: pubs("other"), Operator: many}, inService("other"), day1)
	require.NoError(t, err)
	_, err = Open(pin(b), b, nil, day0)
	require.ErrorIs(t, err, ErrUnsigned)
}

func TestANewSignatureReplacesAnOutdatedDigestSignature(t *testing.T) {
	b, err := Publish(initSolo(t), series("app", 30), inService("own"), day1)
	require.NoError(t, err)
	p, err := parseBundle(b, false)
	require.NoError(t, err)
	require.True(t, hasDigestSignature(p.targets))
	p.targets.Signed.Version++
	_, err = sign(p.targets, roleHolders(p.root(), "targets"), asSigners(privs("own")))
	require.NoError(t, err)
	require.Len(t, p.targets.Signatures, 1)
	require.False(t, hasDigestSignature(p.targets))
}
