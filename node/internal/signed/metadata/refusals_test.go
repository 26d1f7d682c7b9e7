package metadata

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestOnlyRepeatedRefusalsArePersistent(t *testing.T) {
	var away Refusals
	start := time.Unix(1e9, 0)
	for _, at := range []time.Time{start, start.Add(time.Second)} {
		away.record(at, 1, p2p.ErrRefused)
		away.record(at, 2, p2p.ErrUnreachable)
	}
	require.Empty(t, away.Persistent(time.Minute), "it may be starting")
	away.record(start.Add(time.Minute), 1, p2p.ErrRefused)
	away.record(start.Add(time.Minute), 2, p2p.ErrUnreachable)
	require.Equal(t, []member.Index{1}, away.Persistent(time.Minute))
	away.record(start.Add(time.Minute), 3, nil)
	require.Empty(t, away.Persistent(time.Minute), "one member that answers is enough")
}
