//go:build linux

package machines

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node"
)

const passphrase = "correct horse"

// A swarm is a set of robots and an operator's laptop on one switch.
type swarm struct {
	*Lab
	yard   *Switch
	laptop *Machine
	robots []*Machine
}

// newSwarm creates the machines of a swarm, powered off. Their network has no gateway and no name
// server.
func newSwarm(l *Lab, robots int) *swarm { return newSwarmAt(l, robots, "10.77.0.%d/24") }

// newSwarmAt is like newSwarm with an address pattern. The laptop gets number 1, and r1 gets number
// 11.
func newSwarmAt(l *Lab, robots int, address string) *swarm {
	return newSwarmOn(l.Switch(), robots, address)
}

// newSwarmOn is like newSwarmAt on a given switch. The laptop uses its first port.
func newSwarmOn(yard *Switch, robots int, address string) *swarm {
	l := yard.lab
	s := &swarm{Lab: l, yard: yard}
	s.laptop = l.Plain("laptop").Plug(s.yard, fmt.Sprintf(address, 1))
	for i := range robots {
		s.robots = append(s.robots, l.Machine(fmt.Sprintf("r%d", i+1)).Plug(s.yard, fmt.Sprintf(address, 11+i)))
	}
	return s
}

// equip installs the robots' pre-existing software: a program in a systemd unit.
func equip(robots ...*Machine) {
	for _, r := range robots {
		r.lab.t.Helper()
		for path, text := range map[string]string{
			"/opt/nav/run":                    program("0.9"),
			"/etc/systemd/system/nav.service": "[Service]\nUser=user\nExecStart=/opt/nav/run\nRestart=always\n[Install]\nWantedBy=multi-user.target\n",
		} {
			r.must(os.MkdirAll(filepath.Dir(r.Path(path)), 0o755))
			r.must(os.WriteFile(r.Path(path), []byte(text), 0o755))
		}
		wants := r.Path("/etc/systemd/system/multi-user.target.wants/nav.service")
		r.must(os.MkdirAll(filepath.Dir(wants), 0o755))
		r.must(os.Symlink("/etc/systemd/system/nav.service", wants))
	}
}

// adopt makes Starling manage the existing program of each robot.
func adopt(robots ...*Machine) {
	for _, r := range robots {
		r.lab.t.Helper()
		r.Type(r.lab.readme(adoptUnit))
	}
}

// program returns a script that runs until it is stopped, with its version on its command line.
func program(version string) string { return "#!/bin/sh\nexec sleep infinity " + version + "\n" }

// all returns the laptop and the robots.
func (s *swarm) all() []*Machine { return append([]*Machine{s.laptop}, s.robots...) }

// initWithAgent creates the swarm on the laptop, and runs its node on a terminal.
func (s *swarm) initWithAgent() {
	s.t.Helper()
	s.laptop.Start(s.readme(makeSwarm)+" && starling agent", "New passphrase", passphrase, "Repeat the passphrase", passphrase, "assphrase", passphrase)
}

// foundOnOneTerminal creates a swarm of at most six robots with the given init command. The invite
// starts the laptop's node in the background, and dialogue answers any further prompts of the invite.
func (s *swarm) foundOnOneTerminal(init string, dialogue ...string) {
	s.t.Helper()
	s.laptop.Type(init, "New passphrase", passphrase, "Repeat the passphrase", passphrase)
	s.laptop.Type(s.readme(makeInvite), append([]string{"Start it in the background?", "y"}, dialogue...)...)
	s.laptop.CopyTo("invite.json", s.robots...)
	for _, r := range s.robots {
		r.Type(s.readme(joinSwarm), "Which Unix group", "")
	}
}

// found creates the swarm as described in the README, but with the laptop's node in the foreground.
func (s *swarm) found() {
	s.t.Helper()
	s.initWithAgent()
	s.answers()
	const uses = 6 // the use limit of the README's invitation
	for i, r := range s.robots {
		if i%uses == 0 {
			s.laptop.Run("rm -f invite.json")
			s.laptop.Type(s.readme(makeInvite))
			s.laptop.CopyTo("invite.json", s.robots[i:]...)
		}
		r.Type(s.readme(joinSwarm), "Which Unix group", "")
	}
}

// agent starts the laptop's node.
func (s *swarm) agent() {
	s.t.Helper()
	s.laptop.Start("starling agent", "assphrase", passphrase)
	s.answers()
}

// answers waits until the laptop's node responds.
func (s *swarm) answers() {
	s.t.Helper()
	s.Until(time.Minute, "the laptop's node answers", func() error { _, err := status(s.laptop); return err })
}

// build writes a release directory on the laptop.
func (s *swarm) build(version string) {
	s.t.Helper()
	s.laptop.Run("mkdir -p build && cat >build/run <<'END' && chmod +x build/run\n" + program(version) + "END")
}

// ship builds a release and runs the ship command on the laptop's terminal until it exits.
func (s *swarm) ship(version, how string) string {
	s.t.Helper()
	s.build(version)
	return s.shipBy("starling ship ./build --version " + version + " " + how)
}

// shipBy runs a ship command and answers its prompts.
func (s *swarm) shipBy(line string) string {
	s.t.Helper()
	return s.laptop.Type(line, "[y/N]", "y", "assphrase", passphrase)
}

// status returns the output of "starling status" on a machine.
func status(m *Machine) (*node.Status, error) { return ask[node.Status](m, "status") }

// ask runs a starling command with --json on a machine and decodes the output. On a robot, it needs
// root.
func ask[T any](m *Machine, command string) (*T, error) {
	line := "starling " + command + " --json"
	if !m.plain {
		line = "sudo " + line
	}
	out, err := m.Try(line)
	if err != nil {
		return nil, err
	}
	answer := new(T)
	return answer, json.Unmarshal([]byte(out), answer)
}

// runs returns nil if a robot runs a release and has committed it.
func runs(r *Machine, version string) error {
	s, err := status(r)
	if err != nil {
		return err
	}
	if len(s.Here) != 1 || s.Here[0].Running == nil {
		return fmt.Errorf("%s runs nothing: %s", r.Name, s.Summary)
	}
	if h := s.Here[0]; h.Running.Version != version || h.Phase != "committed" || h.Stopped != "" {
		return fmt.Errorf("%s runs %s, phase %s, %s", r.Name, h.Running.Version, h.Phase, h.Stopped+h.Reason)
	}
	return nil
}

// whole returns nil if all machines reach each other and there is a leader.
func (s *swarm) whole() error {
	var all []error
	for _, m := range s.all() {
		st, err := status(m)
		switch {
		case err != nil:
			all = append(all, err)
		case !st.Joined:
			all = append(all, fmt.Errorf("%s: %s", m.Name, st.Text))
		case st.Members.Alive != len(s.robots)+1 || !st.Quorum.OK || st.Quorum.Leader == "":
			all = append(all, fmt.Errorf("%s: %s; %+v", m.Name, st.Quorum.Text, st.Members))
		}
	}
	return errors.Join(all...)
}

// wholeAgain waits until whole returns nil.
func (s *swarm) wholeAgain(when string) {
	s.t.Helper()
	took := s.Until(5*time.Minute, "all hear each other, "+when, s.whole)
	s.t.Logf("%s: all hear each other after %s", when, took.Round(time.Second))
}

// arrives waits until every robot runs a release.
func (s *swarm) arrives(version string) {
	s.t.Helper()
	for _, r := range s.robots {
		s.Until(5*time.Minute, r.Name+" runs "+version, func() error { return runs(r, version) })
	}
}

func indent(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  ")
}
