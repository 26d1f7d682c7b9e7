package reports

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/update"
)

func TestSuccessfulUpdateChangesGossipMetadataOnce(t *testing.T) {
	var s component.Snapshot
	s.Running.Counter, s.Committed.Counter = 1, 1
	var sent []gossip.Meta
	for _, s.Phase = range []member.Phase{member.Idle, member.Fetching, member.Staged, member.Armed, member.Trial, member.Committed} {
		if s.Phase == member.Trial {
			s.Running.Counter = 2
		} else if s.Phase == member.Committed {
			s.Result, s.Committed.Counter = member.Good, 2
		}
		var m gossip.Meta
		addComponent(&m, s)
		sent = append(sent, m)
	}
	require.Equal(t, []gossip.Meta{{Release: 1, Health: gossip.HealthGood}, {Release: 2, Health: gossip.HealthGood}}, slices.Compact(sent))

	var m gossip.Meta
	addComponent(&m, component.Snapshot{Status: update.Status{Result: member.Failed}})
	addComponent(&m, s)
	require.Equal(t, gossip.HealthBad, m.Health, "a healthy component must not hide a failed one")
}
