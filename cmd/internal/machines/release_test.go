//go:build linux

package machines

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
)

// prepared returns the value of a variable that a step of CI sets, or skips the test.
func prepared(t *testing.T, variable, step string) string {
	value := os.Getenv(variable)
	if value == "" {
		t.Skipf("needs %s; run: bash .ci/long %s", variable, step)
	}
	return value
}

// TestReleaseInstalls runs the release workflow's installation script, for both formats.
func TestReleaseInstalls(t *testing.T) {
	dist, tag := prepared(t, "STARLING_DIST", "packages"), prepared(t, "STARLING_TAG", "packages")
	for _, format := range []string{"deb", "archive"} {
		t.Run(format, func(t *testing.T) {
			s := newSwarm(New(t), 0)
			t.Parallel()
			s.withPackages()
			s.command("", "cp", "-r", dist, s.laptop.Path("/opt/dist"))
			s.command("", "cp", "../../../.ci/release/install", s.laptop.Path("/opt/install"))
			s.Boot(s.laptop)
			output := s.laptop.Run("cd /opt/dist && sh /opt/install " + tag + " " + format + " 2>&1")
			require.Contains(t, output, "has updated a robot and rolled it back")
		})
	}
}

// TestUpdateFromReleasedPackage updates a swarm that runs the package of the last released commit,
// as the release notes describe. The README of that commit suggested the version 1.0.0, so the old
// and the new package have the same version.
func TestUpdateFromReleasedPackage(t *testing.T) {
	old := prepared(t, "STARLING_RELEASED_PACKAGE", "machines")
	s := newSwarm(New(t), 5)
	t.Parallel()
	s.withPackages("1.0.0")
	for _, m := range s.all() {
		s.command("", "cp", old, m.Path("/opt/old.deb"))
	}
	equip(s.robots[0], s.robots[1])
	s.Boot(s.all()...)
	install("old", s.all()...)
	s.foundOnOneTerminal(s.readme(makeSwarm), "assphrase", passphrase)
	adopt(s.robots[0], s.robots[1])
	s.wholeAgain("at first")
	for _, version := range []string{"1.0", "1.1"} {
		s.ship(version, quickly)
		s.over(version, "done")
		s.arrives(version)
	}
	programs := map[*Machine]string{}
	for _, r := range s.robots {
		programs[r] = r.Run(programPid)
	}
	unchanged := func() {
		for r, program := range programs {
			require.Equal(t, program, r.Run(programPid), "the program of %s", r.Name)
		}
	}

	s.laptop.Run("sudo dpkg -i /opt/1.0.0.deb && starling agent stop")
	s.laptop.Type("starling agent --detach", "assphrase", passphrase)
	s.answers()
	daemon := strings.Fields(s.laptop.Run("sha256sum </usr/bin/starlingd"))[0]
	const running = "sudo cat /proc/$(systemctl show --value --property=MainPID starlingd)/exe | sha256sum | cut -c -64"
	require.NotContains(t, s.robots[0].Run(running), daemon)
	began := time.Now()
	s.shipAgent("/opt/1.0.0.deb", "1.0.0")
	s.over("1.0.0", "done")
	s.agentsAre("1.0.0")
	t.Logf("all robots run the new daemon after %s", time.Since(began).Round(time.Second))
	for _, r := range s.robots {
		shows(r, running, daemon)
	}
	unchanged()

	s.wholeAgain("after the update")
	s.laptop.Run(unlocked + "starling swarm upgrade --yes")
	upgraded, err := status(s.laptop)
	require.NoError(t, err)
	require.EqualValues(t, order.Level, upgraded.Order.Level)
	unchanged()

	// The rescue daemon of the old package starts the new one, which can use the old one's slots.
	r := s.robots[0]
	r.Cut()
	s.Boot(r)
	shows(r, running, daemon)
	s.wholeAgain("after a power cut")
	s.laptop.Run(unlocked + "starling rollback --to app/1.0 --yes --timeout 10m")
	programsAre := func(version string) {
		for _, r := range s.robots {
			shows(r, programPid+" | cut -d' ' -f4", version)
		}
	}
	programsAre("1.0")
	s.ship("1.2", quickly)
	s.over("1.2", "done")
	programsAre("1.2")
}
