//go:build linux

package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestFirstDay runs exactly the commands of the README's quick start. It prints the time from bare
// machines to the first release on every robot.
func TestFirstDay(t *testing.T) {
	s := newSwarm(New(t), 6)
	t.Parallel()
	equip(s.robots...)
	s.Boot(s.all()...)
	start := time.Now()
	s.foundOnOneTerminal(s.readme(makeSwarm), "assphrase", passphrase)
	adopt(s.robots...)
	t.Logf("%5.2f min: %d robots have joined, and their programs are adopted", time.Since(start).Minutes(), len(s.robots))

	s.build("1.1")
	screen := s.shipBy(s.readme(shipFirst))
	t.Logf("%5.2f min: starling ship has ended\n%s", time.Since(start).Minutes(), indent(screen))
	s.arrives("1.1")
	require.NoError(t, s.whole())
	t.Logf("%5.2f min from bare machines to the first release on all robots", time.Since(start).Minutes())
}
