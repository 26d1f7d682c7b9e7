//go:build linux

package machines

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// colleagueProgram reports its variables, and fails without the one that it needs.
const colleagueProgram = `#!/bin/sh
echo "%s ${%s:?}" >"$STARLING_DATA/seen"
exec sleep infinity
`

// TestColleague follows the manual with two people on terminals: Ana joins Lee's lab, they work on alternate
// days, she promotes a release with a renamed setting, and her laptop is stolen. Her laptop is behind NAT.
func TestColleague(t *testing.T) {
	s := newSwarm(New(t), 2)
	t.Parallel()
	lee, ana, lab, farm := s.laptop, s.Plain("ana"), s.robots[0], s.robots[1]
	s.NAT(s.yard, "10.77.0.2/24").Hide(ana)
	s.Boot(lee, ana, lab, farm)
	build := func(laptop *Machine, name, variable string) {
		write(laptop, "/opt/build/run", fmt.Sprintf(colleagueProgram, name, variable))
	}
	sees := func(r *Machine, want string) { shows(r, "sudo cat "+dataOf("app")+"seen", want) }
	newPassphrase := []string{"New passphrase", passphrase, "Repeat the passphrase", passphrase}
	found := func(swarm, flags string, r *Machine) {
		lee.Run(unlocked + "starling init " + swarm + " --operator lee " + flags)
		lee.Run(unlocked + "starling agent --detach --swarm " + swarm)
		lee.Run("starling invite -o " + swarm + ".json --swarm " + swarm)
		lee.CopyTo(swarm+".json", r)
		r.Type("sudo starling join "+swarm+".json --service", "Which Unix group", "")
	}
	invite := func(swarm string) {
		lee.Run("rm -f ana.invite")
		lee.Start("starling operator invite ana --swarm "+swarm, "[y/N]", "y", "assphrase", passphrase)
		shows(lee, "ls ana.invite", "ana.invite")
		lee.CopyTo("ana.invite", ana)
		require.Contains(t, ana.Type("starling operator join ana.invite", newPassphrase...), "Your keys are confirmed, with the roles: owner, operator")
	}

	found("lab", "--development", lab)
	found("farm", "", farm)
	lee.Run("starling bootstrap --voters 1 --yes --swarm farm")
	build(lee, "first", "SPEED")
	for swarm, version := range map[string]string{"lab": "", "farm": " --version 1.0"} {
		lee.Run("starling config set SPEED=0.8 --swarm " + swarm)
		lee.Run(unlocked + "starling ship /opt/build --with-config --now --yes --swarm " + swarm + version)
	}

	// Three commands, and no prompt in the third.
	invite("lab")
	build(ana, "second", "SPEED")
	ana.Type("starling ship /opt/build")
	sees(lab, "second 0.8")
	invite("farm")

	// Alternate days. A laptop is never shut down, and its owner ships as soon as it has booted.
	day := func(laptop, other *Machine, name string) {
		other.Cut()
		if !laptop.on() {
			s.Boot(laptop)
		}
		build(laptop, name, "SPEED")
		screen := laptop.Type("starling ship /opt/build --swarm lab", "Start it in the background?", "y", "assphrase", passphrase)
		t.Log(screen)
		sees(lab, name+" 0.8")
		s.shows(laptop, "starling status --swarm lab", " is healthy")
	}
	ana.Cut()
	day(ana, lee, "monday")
	day(lee, ana, "tuesday")
	day(ana, lee, "wednesday")

	// She renames the setting, first in the lab.
	build(ana, "renamed", "MAX_SPEED")
	for swarm, speed := range map[string]string{"lab": "0.3", "farm": "0.9"} {
		ana.Run(unlocked + "starling agent --detach --swarm " + swarm)
		ana.Run("starling config unset SPEED --swarm " + swarm)
		ana.Run("starling config set MAX_SPEED=" + speed + " --swarm " + swarm)
	}
	ana.Type("starling ship /opt/build --with-config --swarm lab")
	t.Log(ana.Type("starling promote --from lab --swarm farm --version 1.1 --with-config --now", "[y/N]", "y", "assphrase", passphrase))
	sees(lab, "renamed 0.3")
	sees(farm, "renamed 0.9")

	// The thief has her laptop and her passphrase.
	ana.Cut()
	s.Boot(lee)
	for _, swarm := range []string{"lab", "farm"} {
		lee.Run(unlocked + "starling agent --detach --swarm " + swarm)
	}
	out := lee.Run(unlocked + "starling operator rm ana --stolen --yes --swarm lab")
	_, next, listed := strings.Cut(out, "To remove them, run: ")
	require.True(t, listed, out)
	next, _, _ = strings.Cut(next, "\n")
	lee.Run(unlocked + next + " --yes")
	for swarm, r := range map[string]*Machine{"lab": lab, "farm": farm} {
		shows(r, "sudo starling operator ls | cut -d' ' -f1", "NAME lee")
		if !ana.on() {
			s.Boot(ana)
			build(ana, "thief", "MAX_SPEED")
		}
		ana.Run(unlocked + "starling agent --detach --swarm " + swarm)
		for _, command := range []string{"voters set laptop", "ship /opt/build --now --version 9", "freeze", "operator rm lee --stolen"} {
			out, err := ana.Try(unlocked + "starling 2>&1 " + command + " --yes --timeout 15s --swarm " + swarm)
			t.Logf("%s: %v\n%s", command, err, out) // some commands succeed on her laptop alone
		}
		shows(r, "sudo starling operator ls | cut -d' ' -f1", "NAME lee")
		st, err := status(r)
		require.NoError(t, err)
		require.False(t, st.Halted)
	}
	sees(farm, "renamed 0.9")
	build(lee, "afterwards", "MAX_SPEED")
	lee.Run(unlocked + "starling ship /opt/build --swarm lab")
	sees(lab, "afterwards 0.3")
}
