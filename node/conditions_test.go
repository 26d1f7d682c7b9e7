package node

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A robot that may download only while charging waits and reports the reason. It installs the
// release once it is charging.
func TestDownloadWaitsUntilTheRobotCharges(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.noCanary = true
	s.wait("1.0.0", s.all("1.0.0"))
	m := s.reconfigure(3, func(c *Config) { c.OnlyWhen = []Condition{Charging} })
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("the robot waits", func() bool {
		st := m.Status()
		return len(st.Here) == 1 && st.Here[0].Reason == "waits with fetching: unset condition: charging"
	})
	id := string(m.cluster.ReadyView().ID)
	s.wait("the operator's node knows why", func() bool {
		x, err := s.op.Explain(id)
		return err == nil && x.Code == "fetch_waits"
	})
	require.Equal(t, "unset condition: charging", m.Status().Transfer.Waits)
	_, err := m.SetConditions(ConditionsRequest{Words: map[Condition]bool{Idle: true}, Seconds: 60})
	require.ErrorIs(t, err, ErrRequest)
	c, err := m.SetConditions(ConditionsRequest{Words: map[Condition]bool{Charging: true}, Seconds: 600})
	require.NoError(t, err)
	require.True(t, c.Hold)
	s.wait("1.1.0 everywhere", s.all("1.1.0"))
	kinds := map[string]bool{}
	for _, e := range m.Events(0) {
		kinds[e.Kind] = true
	}
	require.True(t, kinds["fetch-waits"] && kinds["fetch-goes-on"])
	require.Equal(t, member.Good.String(), m.Status().Here[0].Result)
}

// A robot that is waiting for a download condition installs a release imported from a USB stick,
// because conditions apply only to downloads.
func TestImportIgnoresDownloadConditions(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.noCanary = true
	s.wait("1.0.0", s.all("1.0.0"))
	m := s.reconfigure(3, func(c *Config) { c.OnlyWhen, c.Interfaces = []Condition{Charging}, []string{"wlan77"} })
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	why := "waits with fetching: no IP address on interface wlan77, unset condition: charging"
	s.wait("the robot waits", func() bool { return len(m.Status().Here) == 1 && m.Status().Here[0].Reason == why })
	_, err := m.Import(s.ctx, star)
	require.NoError(t, err)
	s.wait("1.1.0 everywhere", s.all("1.1.0"))
	require.NotEmpty(t, m.Status().Transfer.Waits)
}

// reconfigure restarts robot i with a changed configuration, and waits until it is ready.
func (s *swarm) reconfigure(i int, change func(*Config)) *testNode {
	m := s.robots[i]
	m.stop()
	<-m.gone
	change(&m.cfg)
	s.robots[i] = s.restart(m)
	s.wait("it takes part again", s.robots[i].cluster.IsReady)
	return s.robots[i]
}
