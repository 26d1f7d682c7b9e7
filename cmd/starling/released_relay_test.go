package main_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// An outbound-only robot of the current build warns in a swarm of released builds. As soon as one
// member can be its relay, it takes part in rollouts of the released operator and voters.
func TestReleasedSwarmUpdatesARelayedRobot(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	todays := buildToday(t)
	s := newMixed(t, released)
	invite := s.invite(released)
	s.config += "network: {outbound_only: true}\n"
	s.join(todays, "lte", invite)
	lte := s.robots[len(s.robots)-1]
	lte.until("warns that it has no relay", func(st *node.Status) bool {
		return slices.ContainsFunc(st.Warnings, func(w node.Warning) bool {
			return w.Code == "no_relay" && strings.Contains(w.Text, "older Starling version")
		})
	})

	s.config = releasedConfig
	s.join(todays, "relay", invite)
	lte.until("has a relay", func(st *node.Status) bool { return len(st.Self.Relays) == 1 && st.Quorum.OK })
	s.operator.until("sees the relayed robot offline", func(st *node.Status) bool { return st.Members.Alive == st.Members.Total-1 })
	s.ship(todays, released, "1.1")
	st, err := lte.client.Status(t.Context())
	require.NoError(t, err)
	require.False(t, st.Self.Voter)
}
