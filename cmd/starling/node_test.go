package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

func TestPhaseWords(t *testing.T) {
	for want, r := range map[string]node.ReportView{
		"fetching 61.4 %":     {Phase: "fetching", Progress: 614},
		"trial":               {Phase: "trial", Result: "deferred", Reason: "on trial again: it was off meanwhile"},
		"trial (not running)": {Phase: "trial", Result: "deferred", Reason: "systemd says 217"},
		"staged":              {Phase: "staged", Result: "deferred", Reason: "disk full"},
	} {
		require.Equal(t, want, phaseWords(&r))
	}
}
