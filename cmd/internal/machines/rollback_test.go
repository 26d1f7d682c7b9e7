//go:build linux

package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestRollback rolls back four robots, all voters, with default settings. It prints the time from the
// command until all of them have committed the previous release. Only the updates before the rollback
// have short trials.
func TestRollback(t *testing.T) {
	s := newSwarm(New(t), 4)
	t.Parallel()
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	for _, version := range []string{"1.0", "1.1"} {
		s.ship(version, quickly)
		s.laptop.Run("starling rollout wait --timeout 5m")
		s.arrives(version)
	}
	st, err := status(s.laptop)
	require.NoError(t, err)
	require.Len(t, st.Quorum.Voters, 4)

	began := time.Now()
	output := s.laptop.Run(unlocked + "starling rollback --yes --timeout 10m")
	s.arrives("1.0")
	t.Logf("all four robots run the previous release %s after starling rollback:\n%s", time.Since(began).Round(100*time.Millisecond), indent(output))
}
