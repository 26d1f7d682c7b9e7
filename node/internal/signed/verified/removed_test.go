package verified

import (
	"crypto"
	"crypto/ed25519"
	"fmt"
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
	release := func(version string, counter uint64) *manifest.Release {
		return &manifest.Release{
			Format: manifest.ReleaseFormat, Component: "app", Version: version, Counter: counter,
			Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"}},
		}
	}
	add := func(to *trust.Set, version string, remove ...trust.Listed) *trust.Set {
		return open(trust.Replace(to.Bundle(), remove, []*manifest.Release{release(version, to.Counter("app")+1)}, keys, time.Now()))
	}
	base := add(open(trust.Init(public, 1, public, keys, time.Now())), "1")
	shorter, stale := add(base, "2", base.Releases()...), add(add(base, "2"), "3")
	require.True(t, Extends(base, shorter, nil))
	require.False(t, Extends(shorter, stale, base), "a laptop that has missed the removal must not undo it")

	// The metadata remembers the names of only 1,024 removed releases.
	var many []*manifest.Release
	for i := range uint64(1030) {
		many = append(many, release(fmt.Sprint("1.", i), i+2))
	}
	long := open(trust.Publish(base.Bundle(), many, keys, time.Now()))
	emptied := add(long, "2", long.Releases()...)
	require.False(t, emptied.Removed("app", "1"))
	require.True(t, Extends(long, emptied, nil))
	require.False(t, Extends(add(long, "1.5.1"), add(emptied, "3"), long), "a lost release is not mistaken for a forgotten one")
	keepsFirst := add(add(long, "2", long.Releases()[1:]...), "3")
	require.False(t, Extends(emptied, keepsFirst, long), "a forgotten removal must not be undone")

	// The recovery from a theft forgets all names.
	withdraw := func(from *trust.Set, releases ...trust.Listed) *trust.Set {
		b, err := trust.Draft(from.Bundle(), from.Withdrawal(releases, true), time.Now())
		require.NoError(t, err)
		b, err = trust.CoSign(b, keys, time.Now())
		require.NoError(t, err)
		return open(trust.Finish(from, b, keys, time.Now()))
	}
	renewed := open(trust.Renew(base.Bundle(), keys, time.Now()))
	require.True(t, Extends(renewed, withdraw(shorter), base))
	withdrawn := withdraw(base, base.Releases()...)
	require.True(t, Extends(base, withdrawn, nil))
	require.False(t, Extends(withdrawn, stale, nil), "a laptop that has missed the withdrawal must not undo it")

	keys.Owner, keys.External, keys.Digests = nil, []crypto.Signer{struct{ crypto.Signer }{key}}, true
	digest := add(base, "2").Bundle().Encode()
	require.ErrorContains(t, (&View{Order: &order.Order{Level: 6}}).CheckTrustFormat(digest), "starling swarm upgrade")
	require.NoError(t, (&View{Order: &order.Order{Level: 7}}).CheckTrustFormat(digest))
}
