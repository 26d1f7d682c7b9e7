package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/model"
)

// shelf returns a fleet whose two robots have lost power during a wave that began a day ago.
func shelf(p policy.Policy, voters ...order.Voter) *fleet {
	f := newFleet(order.Running, order.Wave)
	f.Level = order.Level
	p.Store(f.View.Roster.Members)
	f.View.Electorate.Voters, f.View.Order.Time = voters, f.Now.Add(-24*time.Hour).Unix()
	f.Plans[f.View.Order.Rollout.Plan] = &rollout.Plan{Component: "app"}
	f.Members = map[member.Index]gossip.Member{1: {Index: 1, State: gossip.Dead}}
	return f
}

func (f *fleet) warningsAlone() map[string]model.Warning {
	out := map[string]model.Warning{}
	for _, w := range f.Status(&Machine{Alone: true}).Warnings {
		out[w.Code] = w
	}
	return out
}

func TestRobotsOnAShelfNeedNoAttention(t *testing.T) {
	laptop := order.Voter{Member: 0}
	usual := shelf(policy.Policy{}, laptop).warningsAlone()
	require.Contains(t, usual, "alone")
	require.Contains(t, usual, "rollout_stands")

	f := shelf(policy.Policy{FixedVoters: true}, laptop)
	require.Empty(t, f.warningsAlone())

	f.View.Order.Rollout.Reason = rollout.ReasonOffline + ": switch on robot 1 to complete the soak time"
	require.Empty(t, f.warningsAlone())
	f.View.Order.Rollout.Reason = rollout.ReasonInterrupted + ": robot 1 must be online until the trial ends; skip or resume to continue without waiting"
	require.Contains(t, f.warningsAlone()["rollout_waits"].Text, "r01 must be online")

	f.report(1, member.ProgramRunning, member.Health{Running: release11, Release: release11, Phase: member.Trial})
	stalled := f.warningsAlone()["rollout_stands"]
	require.Contains(t, stalled.Text, "r01 has been unreachable", "the release may have broken it")
	require.NotContains(t, stalled.Text, "r02 is unreachable")
}

func TestAMissingQuorumMattersWhileAnUpdateWaits(t *testing.T) {
	f := shelf(policy.Policy{IntermittentPower: true}, order.Voter{Member: 1}, order.Voter{Member: 2})
	require.Contains(t, f.warningsAlone()["no_quorum"].Next, "starling voters set laptop")

	f.View.Order.Rollout = nil
	require.Empty(t, f.warningsAlone())

	f.View.Roster.Members[2].Role = member.Base
	require.Contains(t, f.warningsAlone(), "no_quorum", "a base station must be online")
}
