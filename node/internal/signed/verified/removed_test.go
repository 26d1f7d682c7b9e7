package verified

import (
	"crypto"
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
)

func TestChangesOfTheListOfReleases(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public := []envelope.Key{envelope.KeyOf(key)}
	keys := trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	open := func(b *trust.Bundle, err error) *trust.Set {
		require.NoError(t, err)
		set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
		return set
	}
	add := func(to *trust.Set, version string, remove ...trust.Listed) *trust.Set {
		return open(trust.Replace(to.Bundle(), remove, []*manifest.Release{{
			Format: manifest.ReleaseFormat, Component: "app", Version: version, Counter: to.Counter("app") + 1,
			Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"}},
		}}, keys, time.Now()))
	}
	base := add(open(trust.Init(public, 1, public, keys, time.Now())), "1")
	shorter, stale := add(base, "2", base.Releases()...), add(add(base, "2"), "3")
	require.True(t, Extends(base, shorter, nil))
	require.False(t, Extends(shorter, stale, base), "a laptop that has missed the removal must not undo it")

	keys.Owner, keys.External, keys.Digests = nil, []crypto.Signer{struct{ crypto.Signer }{key}}, true
	digest := add(base, "2").Bundle().Encode()
	require.ErrorContains(t, (&View{Order: &order.Order{Level: 6}}).CheckTrustFormat(digest), "starling swarm upgrade")
	require.NoError(t, (&View{Order: &order.Order{Level: 7}}).CheckTrustFormat(digest))
}
