//go:build linux

package machines

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestFreeze freezes updates with the nodes in various states, and prints the time from the command
// to the last robot's hook. With -short it uses four robots instead of twelve.
func TestFreeze(t *testing.T) {
	robots := 12
	if testing.Short() {
		robots = 4
	}
	s := newSwarm(New(t), robots)
	t.Parallel()
	for _, r := range s.robots {
		write(r, "/opt/hooks/halt/10-note", "#!/bin/sh\ncat >>/var/log/frozen\n")
		configure(r, "app: {min_healthy: 3s, hooks: /opt/hooks}")
		r.Disk("/var/lib/starling", 80<<20)
	}
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	s.knowAddresses()
	s.laptop.Run(unlocked + "starling freeze --prepare stick --reason split")
	s.laptop.CopyTo("stick", s.robots...)

	s.freezes("running")
	s.thaws()

	s.each("sudo systemctl kill --signal=STOP starlingd")
	s.freezes("stopped")
	s.each("sudo systemctl kill --signal=CONT starlingd")
	s.thaws()

	far := s.robots[robots/2:]
	s.yard.Partition(far...)
	s.each(killNode)
	s.heard("split", s.laptop, unlocked+"starling freeze --reason split", s.robots[:robots/2])
	s.heard("split", far[0], "sudo starling freeze --from stick", far)
	s.yard.Partition()
	s.each("sudo systemctl start starlingd")
	s.thaws()

	s.each(killNode)
	s.laptop.Cut()
	s.Boot(s.laptop) // without its node
	s.freezes("killed")
	s.agent()
	s.each("sudo systemctl start starlingd")
	s.thaws()

	// A release waits for update locks that a reboot clears. No node or service is running to
	// receive this freeze.
	s.each("sudo sed -i 's/app: {/&gate: {mode: permit}, /' /etc/starling/robot.yaml && sudo systemctl restart starlingd")
	s.wholeAgain("with update locks")
	s.ship("1.0", quickly)
	s.each(killNode + "; sudo sed -i 's/gate: {mode: permit}, //' /etc/starling/robot.yaml; ! sudo cp /dev/zero /var/lib/starling/full")
	s.laptop.Cut()
	s.Boot(s.laptop)
	s.freezes("out of disk")
	s.each("sudo systemctl disable starling-freeze")
	for _, r := range s.robots {
		r.Cut()
		r.must(os.Remove(r.Path("/var/lib/starling/full")))
	}
	s.Boot(s.robots...)
	s.agent()
	s.wholeAgain("after a power cut")
	for _, r := range s.robots {
		st, err := status(r)
		require.NoError(t, err)
		require.Equal(t, "out of disk", st.Halt, r.Name)
		require.Nil(t, st.Here[0].Running, r.Name)
		require.Equal(t, 1, strings.Count(r.Run("cat /var/log/frozen"), `"running"`), "either the service runs a hook, or the node")
	}
	if !testing.Short() { // show that only the freeze blocked the release
		s.thaws()
		s.Until(15*time.Minute, "r1 runs it", func() error { return runs(s.robots[0], "1.0") })
	}
}

const (
	unlocked = "STARLING_PASSPHRASE='" + passphrase + "' "
	killNode = "sudo systemctl kill --signal=KILL starlingd && sudo systemctl stop starlingd"
)

// each runs a shell command on all robots.
func (s *swarm) each(line string) {
	s.t.Helper()
	for _, r := range s.robots {
		r.Run(line)
	}
}

// knowAddresses waits until each node has persisted the addresses of all others.
func (s *swarm) knowAddresses() {
	s.t.Helper()
	for _, m := range s.all() {
		s.Until(time.Minute, m.Name+" knows all addresses", func() error {
			_, err := m.Try(fmt.Sprintf(`[ $(sudo cat /var/lib/starling/peers .config/starling/*/node/peers | grep -ic '"control": 7948') -ge %d ]`, len(s.robots)))
			return err
		})
	}
}

func (s *swarm) freezes(nodes string) {
	s.t.Helper()
	s.heard(nodes, s.laptop, unlocked+"starling freeze --reason '"+nodes+"'", s.robots)
}

// heard runs a command that freezes updates, and waits for the robots' hooks.
func (s *swarm) heard(reason string, on *Machine, line string, by []*Machine) {
	s.t.Helper()
	began, last := time.Now(), time.Duration(0)
	said := on.Run(line)
	for _, r := range by {
		notes := r.Path("/var/log/frozen")
		s.Until(time.Minute, r.Name+" has run its hook", func() error {
			data, err := os.ReadFile(notes)
			if err == nil && !strings.Contains(string(data), `"reason":"`+reason+`"`) {
				err = fmt.Errorf("it has heard: %s", data)
			}
			return err
		})
		info, err := os.Stat(notes)
		r.must(err)
		last = max(last, info.ModTime().Sub(began))
	}
	first, _, _ := strings.Cut(said, "\n")
	s.t.Logf("nodes %s: the last of %d after %s; %s", reason, len(by), last.Round(10*time.Millisecond), first)
}

// thaws waits until all nodes know of the freeze, and then lifts it.
func (s *swarm) thaws() {
	s.t.Helper()
	all := func(frozen bool) {
		for _, m := range s.all() {
			s.Until(2*time.Minute, fmt.Sprintf("%s says frozen: %v", m.Name, frozen), func() error {
				st, err := status(m)
				if err == nil && (!st.Joined || st.Halted != frozen) {
					err = errors.New(st.Summary)
				}
				return err
			})
		}
	}
	s.Until(5*time.Minute, "all hear each other", s.whole)
	all(true)
	s.laptop.Run(unlocked + "starling freeze --clear --yes")
	all(false)
}
