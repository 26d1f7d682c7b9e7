package voter

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestAVerdictCarriesItsCause(t *testing.T) {
	replay := fmt.Errorf("consensus: proposal rejected: %w", legacy.CounterUsedError(rollout.ErrReplay, 7, "9c41e7a2", 50))
	current := Verdict{Format: verdictFormat}
	current.fail(Refused, replay)
	current.Text = "in other words"
	for _, sent := range []Verdict{current, {Format: 1, Code: Refused, Text: replay.Error()}} {
		a, err := ProposeProtocol.Decode(canonical.Encode(sent))
		require.NoError(t, err)
		require.ErrorIs(t, a.reason(), rollout.ErrReplay)
		require.EqualValues(t, 50, cause.Of(a.reason()).Counter)
	}
	require.NotErrorIs(t, (&Verdict{Format: verdictFormat, Text: replay.Error()}).reason(), rollout.ErrReplay)
}
