//go:build linux

package machines

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func skipWithout(t *testing.T, packages ...string) {
	for _, name := range packages {
		if !slices.Contains(strings.Fields(os.Getenv(moreEnv)), name) {
			t.Skipf("%s must list %s", moreEnv, name)
		}
	}
}

// manageNetwork lets ifupdown control a robot's interface, so that a shutdown takes it down.
func manageNetwork(r *Machine, more string) {
	write(r, "/etc/network/interfaces", "auto eth0\niface eth0 inet manual\n  down ip link set eth0 down\n"+more)
}

// tunnelRobots connects all machines through wg-quick's units, with the laptop as the hub.
func (s *swarm) tunnelRobots() {
	private, hubKey := s.wireGuardKeys()
	hub := "[Interface]\nAddress = 10.8.0.1/24\nListenPort = 51820\nPrivateKey = " + private + "\n"
	for i, r := range s.robots {
		private, public := s.wireGuardKeys()
		hub += fmt.Sprintf("[Peer]\nPublicKey = %s\nAllowedIPs = 10.8.0.%d/32\n", public, 11+i)
		write(r, "/etc/wireguard/yard.conf", fmt.Sprintf("[Interface]\nAddress = 10.8.0.%d/24\nPrivateKey = %s\n[Peer]\nPublicKey = %s\n"+
			"Endpoint = 10.77.0.1:51820\nAllowedIPs = 10.8.0.0/24\n", 11+i, private, hubKey))
		r.Run("sudo systemctl enable --now wg-quick@yard")
	}
	s.laptop.WireGuard(hub)
	s.laptop.Forward()
	s.yard.Isolate(s.robots...)
}

// TestShiftPowersOff shuts all voters down at once. The base station must end up with the quorum.
func TestShiftPowersOff(t *testing.T) {
	skipWithout(t, "ifupdown", "wireguard-tools", "wireguard-go")
	for name, flags := range map[string]string{"ifupdown": "--profile lan", "WireGuard": "--profile mesh --advertise 10.8.0.1"} {
		t.Run(name, func(t *testing.T) {
			s := newSwarm(New(t), 5)
			t.Parallel()
			for _, r := range s.robots {
				manageNetwork(r, "")
			}
			s.Boot(s.all()...)
			if name == "WireGuard" {
				s.tunnelRobots()
			}
			s.laptop.Run("STARLING_PASSPHRASE='" + passphrase + "' starling init yard " + flags)
			s.agent()
			s.laptop.Type("starling invite --uses 4 -o invite.json")
			s.laptop.CopyTo("invite.json", s.robots...)
			shift, base := s.robots[:4], s.robots[4]
			for _, r := range shift {
				r.Run("sudo starling join invite.json --service")
			}
			voters := func(want int) func() error {
				return func() error {
					st, err := status(s.laptop)
					if err == nil && (!st.Quorum.OK || st.Quorum.Leader == "" || len(st.Quorum.Voters) != want) {
						err = fmt.Errorf("%s", st.Quorum.Text)
					}
					return err
				}
			}
			s.Until(5*time.Minute, "the shift votes", voters(len(shift)))
			s.laptop.Type("starling invite --role base -o base.json")
			s.laptop.CopyTo("base.json", base)
			base.Run("sudo starling join base.json --service")
			s.wholeAgain("with the base")
			for _, r := range shift {
				r.Run("sudo systemctl poweroff")
			}
			for _, r := range shift {
				r.off()
			}
			s.Until(time.Minute, "the remaining member votes", voters(1))

			manageNetwork(base, "  up sleep infinity\n")
			base.Cut()
			s.Boot(base)
			s.Until(time.Minute, "the node starts", func() error {
				_, err := status(base)
				return err
			})
			require.Equal(t, "activating\n", base.Run("systemctl is-active networking || true"))
		})
	}
}
