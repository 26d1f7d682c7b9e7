//go:build linux

package machines

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestAccessPoint counts the bytes on the cards of twelve wireless robots during a rollout from a
// wired laptop and base station. Behind an access point, each of these bytes crosses the air once.
func TestAccessPoint(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	const imageBytes = 16 << 20
	s := newSwarm(l, 12)
	base := l.Machine("base").Plug(s.yard, "10.77.0.2/24")
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 1s}\nnetwork: {interfaces: {wireless: [eth0]}}")
	}
	s.Boot(append(s.all(), base)...)
	s.found()
	s.laptop.Run("starling invite --role base -o base.json")
	s.laptop.CopyTo("base.json", base)
	base.Run("sudo starling join base.json --service")
	s.Until(5*time.Minute, "all members are online", func() error {
		st, err := status(s.laptop)
		if err == nil && (!st.Quorum.OK || st.Members.Alive != len(s.robots)+2) {
			err = fmt.Errorf("%s; %+v", st.Quorum.Text, st.Members)
		}
		return err
	})
	s.laptop.Run(fmt.Sprintf("mkdir -p build && head -c %d /dev/urandom >build/data", imageBytes))

	overTheAir := func() (bytes int64) {
		for _, r := range s.robots {
			received, sent := r.Card(0).Bytes()
			bytes += received + sent
		}
		return bytes
	}
	before := overTheAir()
	s.ship("1.0", atOnce)
	s.arrives("1.0")
	copies := float64(overTheAir()-before) / imageBytes / float64(len(s.robots))
	t.Logf("%.2f copies per robot crossed the air", copies)
	require.Greater(t, copies, 1.0)
	require.Less(t, copies, 1.2)
}
