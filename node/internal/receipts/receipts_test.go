package receipts

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
)

func TestResponseIsBoundedAndNotForRobots(t *testing.T) {
	v := clustertest.View(1, nil)
	operator, robot := envelope.Key{1}, envelope.Key{2}
	v.Roster.Members[0].Key, v.Roster.Members[1].Key = operator, robot
	x := &Exchange{Cluster: clustertest.State(t, v)}
	x.Serve(func(string) List { return List{Receipts: slices.Repeat([]Receipt{{AgeMillis: math.MaxUint64}}, Max+1)} })
	q := canonical.Encode(&request{format, "program"})

	data, err := x.Protocols()[0].Handler(t.Context(), operator, q)
	require.NoError(t, err)
	l, err := protocol.Decode(data)
	require.NoError(t, err)
	require.Len(t, l.Receipts, Max)

	_, err = x.Protocols()[0].Handler(t.Context(), robot, q)
	require.ErrorIs(t, err, nodeerr.ErrStranger)
}

func FuzzDecode(f *testing.F) {
	f.Add(canonical.Encode(&List{Format: format, Sender: Token{1}, Receipts: []Receipt{{Token: Token{2}, AgeMillis: 3}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if l, err := protocol.Decode(data); err == nil {
			require.Equal(t, data, canonical.Encode(l))
		}
	})
}
