package netsim

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// captureAndRevoke compromises the robot that pick selects while a release is shipped. The operator
// revokes the robot at its first note of the given kind.
func captureAndRevoke(t *testing.T, pick, how, kind string) (s *runResult, taken string) {
	if os.Getenv("STARLING_LONG") == "" {
		t.Skip("a robot lies for minutes: set STARLING_LONG=1")
	}
	asked, refusal := false, errors.New("the revocation has not ended")
	s = runScenario(t, strings.Replace(small, "count: 5", "count: 6", 1)+`
story:
  - {at: 30s, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 3s, install_deadline: 10s, batch: 6}}
faults: [{at: 15s, for: 130s, pick: `+pick+`, lie: {how: `+how+`}}]
expect: {active: "1.1", left_behind: 1}
`, func(w *World, n Note) {
		switch {
		case n.Kind == "lie":
			taken = n.Machine
		case n.Kind == kind && n.Machine == "operator" && !asked:
			asked = true
			w.observer.revoke(taken)
			go func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute) // t.Context uses real time
				defer cancel()
				_, refusal = w.machineNamed("operator").running().node.Revoke(ctx, member.ID(taken))
			}()
		}
	})
	require.True(t, asked, "no %s", kind)
	require.NoError(t, refusal)
	require.Nil(t, s.notes("", "lie-failed"))
	require.Empty(t, s.report.Violations, "nothing runs or is decided that owner and operator have not signed")
	require.Empty(t, s.report.Unmet)
	s.requireLied(taken)
	end, over := s.first("operator", "revoked", taken).At, s.first(taken, "lie-over", "").At
	require.Less(t, s.first("", "voters", "replaces "+taken+" as a voter: revoked").At, over)
	for _, r := range s.allRobots() {
		if r.name != taken {
			at := s.first(r.name, "commit", "1.1").At
			require.True(t, end < at && at < over, "%s has it at %s: after the revocation at %s, while the thief still tries", r.name, at, end)
		}
	}
	return s, taken
}

// The compromised voter signs two orders for one index and is reported.
func TestAttackWithACompromisedVoter(t *testing.T) {
	s, taken := captureAndRevoke(t, "random 1 of followers", "lying-voter", "signed-twice")
	s.first("operator", "signed-twice", taken)
}

// The compromised leader ignores proposals, so shipping fails. No other voter signs its decisions.
func TestAttackWithACompromisedLeader(t *testing.T) {
	s, taken := captureAndRevoke(t, "leader", "captured-leader", "step-failed")
	require.Less(t, s.first(taken, "lie", "is leader").At, s.first("operator", "step-failed", "ship").At)
}
