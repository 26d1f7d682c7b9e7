package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// A plan restricts downloads to charging robots and sets rate limits. The configured limits apply
// again after the rollout.
func TestAPlanLimitsTransfers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("1.0.0", s.all("1.0.0"))
	s.transfer = rollout.Transfer{UpBytesPerSec: 1 << 20, DownBytesPerSec: 8 << 20, OnlyWhen: rollout.WhenCharging | rollout.WhenIdle}
	own := s.reconfigure(3, func(c *Config) { c.UploadBytesPerSec = 512 << 10 })
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	why := "unset condition: charging (rollout plan)"
	s.wait("each robot waits", func() bool {
		for _, r := range s.robots {
			if here := r.Status().Here; len(here) != 1 || here[0].Reason != "waits with fetching: "+why {
				return false
			}
		}
		return true
	})
	text := "rollout 1 limits transfers while it is in progress: at most 1 MiB/s up, 8 MiB/s down, downloading only when charging and idle"
	for _, m := range append(s.robots, s.op) {
		s.wait("it heeds the plan", func() bool { return m.Status().Transfer.MaxDown == 8<<20 })
		m := m.Status().Transfer
		require.Equal(t, &PlanTransfer{Rollout: 1, Release: "1.1.0", MaxUp: 1 << 20, MaxDown: 8 << 20, OnlyWhen: []Condition{Charging, Idle}, Text: text}, m.Plan)
		require.EqualValues(t, 8<<20, m.MaxDown)
	}
	require.EqualValues(t, 512<<10, own.Status().Transfer.MaxUp, "its own is lower")
	require.EqualValues(t, 1<<20, s.robots[0].Status().Transfer.MaxUp)
	up, _, _ := s.op.transfer.Exchange.Pace()
	require.Positive(t, up, "it is what counts")
	require.LessOrEqual(t, up, int64(1<<20), "a busy machine sends less")
	require.Equal(t, why, own.Status().Transfer.Waits)
	require.Empty(t, s.op.Status().Transfer.Waits, "a laptop fetches nothing by a plan")
	x, err := s.op.Explain("")
	require.NoError(t, err)
	require.Contains(t, x.Details, text)
	for _, r := range s.robots {
		c, err := r.SetConditions(ConditionsRequest{Words: map[Condition]bool{Charging: true}, Seconds: 600})
		require.NoError(t, err)
		require.True(t, c.Hold)
		require.True(t, c.All[0].Needed)
	}
	s.wait("1.1.0 everywhere", s.all("1.1.0"))
	s.wait("it is over", func() bool { return s.status() == order.Finished })
	for _, m := range append(s.robots, s.op) {
		s.wait("its own limits count", func() bool { return m.Status().Transfer.MaxDown == 0 })
		require.Nil(t, m.Status().Transfer.Plan)
	}
	require.EqualValues(t, 512<<10, own.Status().Transfer.MaxUp)
	s.wait("nothing limits it", func() bool { // on a busy machine, the rate takes a few seconds to recover
		up, _, _ := s.op.transfer.Exchange.Pace()
		return up == 0
	})
}
