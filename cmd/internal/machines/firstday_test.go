//go:build linux

package machines

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestFirstDay runs exactly the commands of the README, on machines without Go. It prints the time
// from the built package to the first release, to the second one, and to its rollback.
func TestFirstDay(t *testing.T) {
	s := newSwarm(New(t), 6)
	t.Parallel()
	s.withPackages("1.0.0")
	equip(s.robots...)
	s.Boot(s.all()...)
	start := time.Now()
	reached := func(what, screen string) {
		t.Logf("%5.2f min: %s\n%s", time.Since(start).Minutes(), what, indent(screen))
	}
	for _, m := range s.all() {
		m.Run("! command -v go && cp /opt/1.0.0.deb " + filepath.Base(packaged(t, "1.0.0")))
		m.Type(s.readmeInstall())
	}
	reached("the package is installed on all machines", s.laptop.Run("starling version"))
	s.foundOnOneTerminal(s.readme(makeSwarm), "assphrase", passphrase)
	adopt(s.robots...)
	reached("the robots have joined, and their programs are adopted", "")

	s.build("1.1")
	screen := s.shipBy(s.readme(shipFirst))
	s.arrives("1.1")
	require.NoError(t, s.whole())
	reached("all robots run the first release", screen)
	if testing.Short() {
		return
	}

	s.build("1.2")
	screen = s.shipBy(s.readme(shipSecond))
	s.arrives("1.2")
	reached("all robots run the second release", screen)
	screen = s.laptop.Type(s.readme(rollBack), "[y/N]", "y", "assphrase", passphrase)
	s.arrives("1.1")
	reached("all robots have rolled back", screen)
}
