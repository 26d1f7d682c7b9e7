package pair

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestPrepare(t *testing.T) {
	none, v1, v2, v3 := manifest.Digest{}, manifest.Digest{1}, manifest.Digest{2}, manifest.Digest{3}
	slow, fast := Settings{Document: manifest.Digest{11}, Values: "slow"}, Settings{Document: manifest.Digest{12}, Values: "fast"}
	alsoSlow := Settings{Document: manifest.Digest{13}, Values: "slow"}
	fastV1, fastV2, fastV3 := Override{Pair{v1, fast}, slow.Document}, Override{Pair{v2, fast}, slow.Document}, Override{Pair{v3, fast}, slow.Document}
	slowV1 := Override{Pair{v1, slow}, fast.Document}
	for name, c := range map[string]struct {
		table    Table
		from, to Pair
		want     Table
		joint    bool
	}{
		"both change":                   {Table{fastV3}, Pair{v1, slow}, Pair{v2, fast}, Table{fastV2, slowV1}, true},
		"first install":                 {nil, Pair{none, slow}, Pair{v2, fast}, Table{fastV2}, true},
		"only the settings change":      {Table{fastV3, slowV1}, Pair{v1, slow}, Pair{v1, fast}, Table{fastV3}, false},
		"only the release changes":      {Table{fastV1, fastV2, fastV3}, Pair{v1, slow}, Pair{v2, slow}, Table{fastV1, fastV3}, false},
		"new settings with same values": {nil, Pair{v1, slow}, Pair{v2, alsoSlow}, nil, false},
		"the program has other values": {
			Table{fastV1}, Pair{v1, slow}, Pair{v2, alsoSlow},
			Table{fastV1, {Pair{v2, alsoSlow}, slow.Document}, {Pair{v1, fast}, alsoSlow.Document}}, true,
		},
		"the program already has the new values": {
			Table{fastV1}, Pair{v1, slow}, Pair{v2, fast}, Table{fastV1, fastV2, {Pair{v1, fast}, fast.Document}}, true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, joint := c.table.Prepare(c.from, c.to)
			require.ElementsMatch(t, c.want, got)
			require.Equal(t, c.joint, joint)
			require.Equal(t, c.to.Settings, got.Effective(c.to))
		})
	}
}

// The robot stores a state only if it differs from the stored one.
func TestEveryFieldDistinguishesStates(t *testing.T) {
	states := []State{{}, {Overrides: Table{{}}}, {Offered: Pair{Release: manifest.Digest{1}}}, {Failed: []string{"slow"}}}
	for i, a := range states {
		for k, b := range states {
			require.Equal(t, i == k, a.Equal(b), "states %d and %d", i, k)
		}
	}
}
