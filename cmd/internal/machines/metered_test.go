//go:build linux

package machines

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// meteredEnv sets how long TestMeteredLink measures. The rarest periodic traffic needs "21m".
const meteredEnv = "STARLING_MACHINES_METERED"

// TestMeteredLink counts the idle traffic on the card of a metered robot behind NAT. The laptop and a
// base station are online, and both poll the robot for alerts.
func TestMeteredLink(t *testing.T) {
	l := New(t)
	if os.Getenv(meteredEnv) == "" {
		t.Skip("set " + meteredEnv + " to the duration of the measurement")
	}
	period, err := time.ParseDuration(os.Getenv(meteredEnv))
	require.NoError(t, err, meteredEnv)
	s := newSwarm(l, 5)
	rover, base := s.robots[4], l.Machine("base").Plug(s.yard, "10.77.0.2/24")
	carrier := s.NAT(s.yard, "10.77.0.250/24")
	for _, m := range append(s.all(), base) {
		m.Gateway(carrier.Public)
	}
	carrier.Hide(rover)
	configure(rover, "app: {min_healthy: 1s}\nnetwork: {metered: [eth0]}")
	s.Boot(append(s.all(), base)...)
	s.found()
	s.laptop.Run("starling invite --role base -o base.json")
	s.laptop.CopyTo("base.json", base)
	base.Run("sudo starling join base.json --service")
	s.Until(5*time.Minute, "the swarm has a quorum", func() error {
		st, err := status(s.laptop)
		if err == nil && (!st.Quorum.OK || st.Members.Alive != 7) {
			err = fmt.Errorf("%s; %+v", st.Quorum.Text, st.Members)
		}
		return err
	})
	s.ship("1.0", atOnce)
	s.arrives("1.0")
	s.Until(5*time.Minute, "the rollout completes, and the freeze service knows of the metered link", func() error {
		st, err := status(s.laptop)
		if err == nil && !st.Rollout.Final {
			return fmt.Errorf("%s", st.Rollout.Text)
		}
		if err == nil {
			_, err = rover.Try("systemctl is-active starling-freeze && sudo find /var/lib/starling -name metered | grep .")
		}
		return err
	})

	traffic := func() int64 {
		received, sent := rover.Card(0).Bytes()
		return received + sent
	}
	began, first := time.Now(), traffic()
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for last := first; time.Since(began) < period; {
		<-tick.C
		for _, m := range []*Machine{s.laptop, base} {
			st, err := status(m)
			require.NoError(t, err)
			require.Empty(t, st.Warnings, m.Name)
			require.Equal(t, 1, st.Members.Relayed, m.Name)
		}
		now := traffic()
		t.Logf("%s: %d bytes", time.Since(began).Round(time.Minute), now-last)
		last = now
	}
	perMonth := float64(traffic()-first) / time.Since(began).Hours() * 30 * 24 / 1e6
	t.Logf("%.0f MB a month\n%s", perMonth, s.laptop.Run("starling status; starling node ls"))
	require.Less(t, perMonth, 200.0)
}
