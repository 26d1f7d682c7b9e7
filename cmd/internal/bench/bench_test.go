package bench

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
)

// A later run reads the progress of an earlier run from the plan.
func TestBenchMark(t *testing.T) {
	for _, m := range []Mark{{}, {Second: true}, {Holds: true, Reason: "harvest; at last"}, {Second: true, Holds: true, Reason: markFirst}} {
		require.Equal(t, m, MarkOf(&rollout.Plan{Reason: m.String()}))
	}
	require.Equal(t, Mark{Reason: "a hotfix"}, MarkOf(&rollout.Plan{Reason: "a hotfix"}))
	long := Mark{Second: true, Reason: "x" + strings.Repeat("é", 100)}.String()
	require.True(t, len(long) <= MaxReason && utf8.ValidString(long), long)
}
