package netsim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A robot in an open batch that cannot reach a voter stays armed, and switches only after the
// partition ends. Another robot takes its place meanwhile.
func TestNobodySwitchesWithoutAVoter(t *testing.T) {
	slowtest.Skip(t)
	s, err := scenario.Open("cut-off")
	require.NoError(t, err)
	asked := false // whether the canary armed during the partition
	cut, canary := false, ""
	r := runScenario(t, string(s.Print()), func(_ *World, n Note) {
		switch {
		case n.Kind == "fault":
			cut = true
		case n.Kind == "fault-over":
			cut = false
		case n.Kind == "groups":
			canary = strings.Trim(n.Text, "[]")
		case cut && n.Kind == "phase" && n.Machine == canary:
			asked = asked || strings.HasPrefix(n.Text, "armed 1.1")
			require.False(t, strings.HasPrefix(n.Text, "trial 1.1"), "%s", n)
		}
	})
	require.True(t, asked)
	require.Empty(t, r.report.Violations)
	require.Empty(t, r.report.Unmet)
}
