package netsim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A swarm keeps its quorum when all its voters shut down in the same second.
func TestVotersHandOverTheirSeats(t *testing.T) {
	slowtest.Skip(t)
	for name, c := range map[string]struct {
		bases  int
		faults string
		unmet  bool
		more   string
	}{
		"to the next shift":                     {faults: `{at: 1m, for: 4m, pick: cart, shifts: {size: 4, length: 1m, overlap: 15s}}`},
		"to a base":                             {bases: 1, faults: `{at: 1m, for: 7m, pick: cart, shifts: {size: 4, length: 2m, gap: 10s}}`},
		"on a slow mesh":                        {bases: 1, more: "world: {profile: mesh}", faults: `{at: 150s, for: 5m, pick: cart, delay: {add: 300ms}}, {at: 3m, for: 4m, pick: voters, switch_off: {}}`},
		"after a power cut":                     {bases: 1, faults: `{at: 115s, for: 3m, pick: random 1 of followers, switch_off: {silent: true}}, {at: 1m, for: 3m, pick: cart, shifts: {size: 4, length: 1m, gap: 10s}}`},
		"beside a voter that has just returned": {faults: `{at: 1m, for: 1m, pick: cart-4, switch_off: {silent: true}}, {at: 125s, for: 2m, pick: voters but cart-4, switch_off: {}}`},
		"not without notice":                    {faults: `{at: 1m, for: 2m, pick: cart, shifts: {size: 4, length: 1m, silent: true}}`, unmet: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := runScenario(t, fmt.Sprintf(`
name: shifts
about: A test.
duration: 12m
fleet: [{name: cart, count: 8}]
base: {count: %d}
releases: [{version: "1.0", size: 64KiB}]
story: [{at: 50s, leave: operator}]
faults: [%s]
expect: {quorum_within: 12s}
%s
`, c.bases, c.faults, c.more), nil)
			require.Empty(t, s.report.Violations)
			if c.unmet {
				require.Len(t, s.report.Unmet, 1)
				require.Contains(t, s.report.Unmet[0], "quorum_within 12s: no quorum for")
			} else {
				require.Empty(t, s.report.Unmet)
			}
		})
	}
}
