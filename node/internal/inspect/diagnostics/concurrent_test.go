package diagnostics

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// A voter's list of rollouts is not certified, so it must be safe to print.
func FuzzParseConcurrent(f *testing.F) {
	o := &order.Order{Format: order.Format, Swarm: "s", Generation: 1, Level: order.Level,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Key: envelope.Key{1}, Server: "a"}}}}
	for _, r := range []order.Rollout{
		{Component: "app", Release: manifest.Ref{Version: "1.0"}, Reason: "paused\x1b[2J"},
		{Component: "app", Release: manifest.Ref{Version: "\x1b[2J"}},
		{Component: "\x1b[2J", Release: manifest.Ref{Version: "1.0"}},
	} {
		f.Add(canonical.Encode(concurrentMessage{Format: concurrentFormat, Rollouts: []order.Rollout{r}}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := concurrentProtocol.Decode(data)
		if err != nil {
			return
		}
		open, _ := checkConcurrent(m, o)
		for _, r := range open {
			require.NotContains(t, r.Component+r.Release.Version+r.Reason, "\x1b")
		}
	})
}
