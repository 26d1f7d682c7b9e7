//go:build linux

package machines

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// breakage is compiled into a starlingd, and makes it fail in the way that the file /breakage
// names.
const breakage = `package main

import ("os"; "slices"; "time")

func init() {
	how, _ := os.ReadFile("/breakage")
	switch checks := slices.Contains(os.Args, "--check"); {
	case string(how) == "hangs" && !checks:
		time.Sleep(time.Hour)
	case string(how) == "refuses" || !checks:
		panic("broken on purpose")
	}
}
`

// agentSwarm returns a swarm whose robots have package 1.0.0 and run a program that logs each of
// its starts.
func agentSwarm(t *testing.T, robots int) *swarm {
	s := newSwarm(New(t), robots)
	t.Parallel()
	s.withPackages("1.0.0", "1.1.0")
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 1s}")
		write(r, "/etc/systemd/system/starlingd.service.d/sooner.conf", "[Service]\nRestartSec=1\n")
	}
	s.Boot(s.all()...)
	install("1.0.0", s.all()...)
	s.found()
	if robots < 4 {
		s.laptop.Type("starling bootstrap --voters 1 --yes")
	}
	s.wholeAgain("at first")
	write(s.laptop, "/opt/build/run", "#!/bin/sh\necho >>/starts\nexec sleep infinity\n")
	s.shipBy("starling ship /opt/build --version 1.0" + quickly)
	s.over("1.0", "done")
	s.arrives("1.0") // the agent component is not mentioned yet
	return s
}

func (s *swarm) shipAgent(file, version string) {
	s.t.Helper()
	s.Until(5*time.Minute, "all hear each other", s.whole)
	s.shipBy("starling ship --component agent " + file + " --version " + version + quickly)
}

// agentsAre waits until every robot runs the starlingd of the given version, with no update
// pending.
func (s *swarm) agentsAre(version string) {
	s.t.Helper()
	for _, r := range s.robots {
		shows(r, nodeVersion, version)
		shows(r, `cd /var/lib/starling/slots/agent && [ current -ef committed ]`, "")
	}
}

// TestSelfUpdate updates Starling itself to broken agents, to a good one, and back. The robots'
// programs must not be affected.
func TestSelfUpdate(t *testing.T) {
	robots, ways := 5, []string{"ends", "refuses", "hangs"}
	if testing.Short() {
		robots, ways = 1, ways[:2]
	}
	s := agentSwarm(t, robots)
	main, err := filepath.Abs("../../starlingd")
	require.NoError(t, err)
	write(s.laptop, "/opt/breakage.go", breakage)
	write(s.laptop, "/opt/overlay", fmt.Sprintf(`{"Replace": {%q: %q}}`, main+"/breakage.go", s.laptop.Path("/opt/breakage.go")))
	s.command("", "env", "CGO_ENABLED=0", "go", "build", "-ldflags=-s -w", "-overlay", s.laptop.Path("/opt/overlay"), "-o", s.laptop.Path("/opt/broken"), main)
	broken := func(how, version, stays string) {
		for _, r := range s.robots {
			write(r, "/breakage", how)
		}
		if how == "hangs" {
			s.each(`printf 'WatchdogSec=20\nTimeoutStartSec=20\n' | sudo tee -a /etc/systemd/system/starlingd.service.d/sooner.conf; sudo systemctl daemon-reload`)
		}
		s.shipAgent("/opt/broken", version)
		began := time.Now()
		why := s.over(version, "reverted")
		s.agentsAre(stays)
		t.Logf("an agent that %s: back on %s after %s: %s", how, stays, time.Since(began).Round(time.Second), why)
	}
	mistaken := func() {
		s.Until(5*time.Minute, "all hear each other", s.whole)
		_, err := s.laptop.Try(unlocked + "starling ship --component agent /opt/overlay --version 9 --yes" + quickly)
		require.ErrorContains(t, err, "component agent is reserved for Starling itself")
	}
	mistaken()
	broken("ends", "1.0.1", "1.0.0")
	s.shipAgent("/opt/1.1.0.deb", "1.1.0")
	s.over("1.1.0", "done")
	s.agentsAre("1.1.0")
	require.Regexp(t, `r1 .* 1\.0 +committed .* 1\.1\.0 `, s.laptop.Run("starling node ls"))
	require.Contains(t, s.robots[0].Run("sudo starling lock show"), "app is unlocked", "it is still the only component")
	mistaken()
	s.shipAgent("/opt/1.0.0.deb", "1.0.0")
	s.over("1.0.0", "done")
	s.agentsAre("1.0.0")
	s.Until(5*time.Minute, "all hear each other", s.whole)
	s.laptop.Run(unlocked + "starling rollback --yes")
	s.agentsAre("1.1.0")
	for i, how := range ways {
		broken(how, fmt.Sprint("1.2.", i), "1.1.0")
	}
	for _, r := range s.robots {
		require.Equal(t, "1 1.0.0", r.Run(`printf '%s ' $(wc -l </starts); dpkg-query --show --showformat='${Version}' starling`), "starts of the program, and the package")
	}
}

// TestSelfUpdateCuts cuts a robot's power at each step of an agent update and of its rollback.
func TestSelfUpdateCuts(t *testing.T) {
	if testing.Short() {
		t.Skip("only without -short")
	}
	s := agentSwarm(t, 1)
	r, cuts := s.robots[0], 0
	cut := func(step, ends string, begin func()) {
		r.Run("sudo systemctl set-environment STARLING_FAILPOINT=agent/" + step + " && sudo systemctl restart starlingd")
		s.Until(5*time.Minute, "all hear each other", s.whole)
		begin()
		shows(r, "ps -o state= $(systemctl show --value --property=MainPID starlingd)", "T")
		r.Cut()
		s.Boot(r)
		cuts++
		s.agentsAre(ends)
		shows(r, "wc -l </starts", strconv.Itoa(1+cuts))
		t.Logf("cut %d, at %s on the way to %s", cuts, step, ends)
	}
	there := func(version, forth, back string, by *Machine, line string) {
		cut(forth, "1.1.0", func() { // the robot may block before it responds
			s.laptop.Start("starling ship --component agent /opt/1.1.0.deb --yes --version "+version+quickly, "assphrase", passphrase)
		})
		s.over(version, "done")
		cut(back, "1.0.0", func() { by.Start(line, "assphrase", passphrase) })
	}
	const here = "sudo starling rollback --local --component agent"
	there("1", "fetching", "reverting", r, here) // roll back to the packaged agent
	there("2", "staged", "activated", r, here)
	s.shipAgent("/opt/1.0.0.deb", "3")
	s.over("3", "done")
	for i, step := range []string{"armed", "trial", "activated", "committed"} { // roll back to a release
		there(strconv.Itoa(4+i), step, step, s.laptop, "starling rollback --yes")
	}
}
