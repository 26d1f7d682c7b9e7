package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

func TestALevelIsOfferedAWeekAfterAnAgent(t *testing.T) {
	rolled := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	history := []Event{{Time: rolled, Kind: orderEvent, Component: "agent"}, {Time: rolled.AddDate(0, 0, 5), Kind: orderEvent, Component: "app"}}
	for days, want := range map[int]string{6: "prove itself until 2027-03-08", 7: "starling swarm upgrade"} {
		l := levels{swarm: 2, build: 3, unasked: 2, roster: &member.Roster{}, early: agentProves(history, rolled.AddDate(0, 0, days))}
		require.Contains(t, l.view().Text, want)
	}
}
