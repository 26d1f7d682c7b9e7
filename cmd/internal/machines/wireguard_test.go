//go:build linux

package machines

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/linkemu"
)

const (
	robotsPerSite   = 6
	tunnelRoundTrip = 80 * time.Millisecond
	siteImageBytes  = 16 << 20
)

// twoSites is a swarm with the laptop and half of the robots in the north, and the other robots in the
// south. Each site has an uplink of 5 Mbit/s.
type twoSites struct {
	*swarm
	internet     *Switch
	north, south *Machine // the routers
}

// newTwoSites boots both sites. The north has the subnet 192.168.1.0/24. southSubnet is a prefix such
// as "192.168.2.".
func newTwoSites(l *Lab, southSubnet string) *twoSites {
	s := &twoSites{swarm: &swarm{Lab: l}, internet: l.EmulatedSwitch(1)}
	site := func(name, public, subnet string) (*Machine, *Switch) {
		lan := l.Switch()
		for i := range robotsPerSite {
			r := l.Plain(fmt.Sprintf("r%d", len(s.robots)+1))
			s.robots = append(s.robots, r.Plug(lan, fmt.Sprintf("%s%d/24", subnet, 11+i)).Gateway(subnet+"1"))
		}
		return l.Plain(name).Plug(s.internet, public).Plug(lan, subnet+"1/24"), lan
	}
	s.north, s.yard = site("north", "198.51.100.2/24", "192.168.1.")
	s.south, _ = site("south", "198.51.100.3/24", southSubnet)
	s.laptop = l.Plain("laptop").Plug(s.yard, "192.168.1.10/24").Gateway("192.168.1.1")
	l.Boot(append(s.all(), s.north, s.south)...)
	for _, router := range []*Machine{s.north, s.south} {
		l.command("", "tc", "-n", router.id, "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "5mbit", "burst", "16kb", "latency", "100ms")
	}
	return s
}

// tunnelOnEveryMachine uses the same addresses at both sites. It returns the hub, and the prefix of the
// addresses that the members must advertise.
func tunnelOnEveryMachine(l *Lab) (*twoSites, *Machine, string) {
	s := newTwoSites(l, "192.168.1.")
	s.internet.Impair(linkemu.Link{Delay: tunnelRoundTrip / 4}) // a round trip passes the hub twice
	for _, router := range []*Machine{s.north, s.south} {
		router.Forward()
		l.command("table ip nat { chain out { type nat hook postrouting priority srcnat; oifname eth0 masquerade; }; }", "ip", "netns", "exec", router.id, "nft", "-f", "-")
	}
	hub := l.Plain("hub").Plug(s.internet, "198.51.100.1/24")
	l.Boot(hub)
	hubPrivate, hubPublic := l.wireGuardKeys()
	config, peer, _ := strings.Cut(l.wireGuardGuide("The hub"), "[Peer]")
	var members [][]string
	for i := range s.all() {
		private, public := l.wireGuardKeys()
		values := []string{"MEMBER_PRIVATE_KEY", private, "MEMBER_PUBLIC_KEY", public, "HUB_PUBLIC_KEY", hubPublic, "10.8.0.11", fmt.Sprintf("10.8.0.%d", 10+i)}
		config += "[Peer]" + strings.NewReplacer(values...).Replace(peer)
		members = append(members, values)
	}
	hub.WireGuard(config, "HUB_PRIVATE_KEY", hubPrivate)
	for i, m := range s.all() {
		m.WireGuard(l.wireGuardGuide("A member"), members[i]...)
	}
	return s, hub, "10.8.0."
}

// tunnelBetweenRouters returns the same as tunnelOnEveryMachine, with the south router in place of the
// hub. The north router also forwards the packets that its uplink then drops.
func tunnelBetweenRouters(l *Lab) (*twoSites, *Machine, string) {
	s := newTwoSites(l, "192.168.2.")
	s.internet.Impair(linkemu.Link{Delay: tunnelRoundTrip / 2})
	northPrivate, northPublic := l.wireGuardKeys()
	southPrivate, southPublic := l.wireGuardKeys()
	s.north.WireGuard(l.wireGuardGuide("The north router"), "NORTH_PRIVATE_KEY", northPrivate, "SOUTH_PUBLIC_KEY", southPublic)
	s.south.WireGuard(l.wireGuardGuide("The south router"), "SOUTH_PRIVATE_KEY", southPrivate, "NORTH_PUBLIC_KEY", northPublic)
	return s, s.south, "192.168."
}

// TestWireGuard runs two sites with the configurations of the guide, and default settings.
func TestWireGuard(t *testing.T) {
	for _, tool := range []string{"wg-quick", "wireguard-go"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs the packages wireguard-tools and wireguard-go")
		}
	}
	outage := 10 * time.Minute
	if testing.Short() {
		outage = time.Minute
	}
	for _, layout := range []struct {
		name  string
		build func(*Lab) (*twoSites, *Machine, string)
	}{{"machines", tunnelOnEveryMachine}, {"routers", tunnelBetweenRouters}} {
		t.Run(layout.name, func(t *testing.T) {
			l := New(t)
			t.Parallel()
			s, crossing, advertised := layout.build(l)
			crossed := crossing.countForwarded("7947")
			s.joinAll()
			s.wholeAgain("at first")
			s.Until(time.Minute, "all advertise "+advertised+"*", func() error { return s.advertise(advertised) })
			s.wholeAgain("at the final addresses")

			copies := copiesSince(crossed)
			s.shipImage("1.1")
			s.arrives("1.1")
			payload, total := copies()
			t.Logf("%.3f copies of the image crossed the tunnel, or %.3f with headers and acknowledgements", payload, total)
			assert.InDelta(t, 1.075, payload, 0.075, "from 1 to 1.15 copies")
			s.completes()

			watch := s.watchPrograms("1.1", "1.2")
			copies = copiesSince(crossed)
			s.shipImage("1.2")
			s.Until(5*time.Minute, "a quarter of the image has crossed", func() error {
				if n, _ := copies(); n < 0.25 {
					return fmt.Errorf("%.3f copies", n)
				}
				return nil
			})
			s.south.Cable(false)
			for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(time.Second) {
				watch()
			}
			s.Until(time.Minute, "each site sees its own members", s.split)
			require.NoError(t, s.advertise(advertised))
			require.Equal(t, slices.Repeat([]string{"1.1"}, robotsPerSite), watch()[robotsPerSite:], "the south lacks the release")

			s.south.Cable(true)
			s.wholeAgain("after the outage")
			s.arrives("1.2")
			s.completes()
			watch()
			payload, total = copies()
			t.Logf("with the outage: %.3f copies, or %.3f", payload, total)
		})
	}
}

// copiesSince converts a counter of bytes to copies of the image, counted from now.
func copiesSince(crossed func() (payload, total int64)) func() (payload, total float64) {
	payloadBefore, totalBefore := crossed()
	return func() (float64, float64) {
		payload, total := crossed()
		return float64(payload-payloadBefore) / siteImageBytes, float64(total-totalBefore) / siteImageBytes
	}
}

// joinAll creates the swarm, and joins the robots from north to south.
func (s *twoSites) joinAll() {
	s.t.Helper()
	s.initWithAgent()
	s.answers()
	s.laptop.Type(fmt.Sprintf("starling invite --uses %d", len(s.robots)))
	s.laptop.CopyTo("invite.json", s.robots...)
	for _, r := range s.robots {
		r.Start("starling join invite.json --run")
	}
}

// shipImage starts a rollout of a release with incompressible data.
func (s *twoSites) shipImage(version string) {
	s.t.Helper()
	s.laptop.Run(fmt.Sprintf("mkdir -p build && head -c %d /dev/urandom >build/model", siteImageBytes))
	s.ship(version, atOnce)
}

// completes waits for the end of the rollout, and checks that no release was blocked.
func (s *twoSites) completes() {
	s.t.Helper()
	s.Until(2*time.Minute, "the rollout has completed", func() error {
		st, err := status(s.laptop)
		if err == nil && (st.Rollout.Status != "done" || len(st.Quarantine) > 0) {
			err = fmt.Errorf("%s: %s; blocked: %v", st.Rollout.Status, st.Rollout.Text, st.Quarantine)
		}
		return err
	})
}

// advertise returns nil if the addresses of all members have the prefix.
func (s *twoSites) advertise(prefix string) error {
	for _, m := range s.all() {
		st, err := status(m)
		if err != nil {
			return err
		}
		if !strings.HasPrefix(st.Self.Address, prefix) {
			return fmt.Errorf("%s advertises %s", m.Name, st.Self.Address)
		}
	}
	return nil
}

// split returns nil if each member sees as many members as its site has.
func (s *twoSites) split() error {
	for i, m := range s.all() {
		want := robotsPerSite
		if i <= robotsPerSite {
			want++ // the laptop
		}
		st, err := status(m)
		if err != nil {
			return err
		}
		if st.Members.Alive != want {
			return fmt.Errorf("%s: %+v", m.Name, st.Members)
		}
	}
	return nil
}

// watchPrograms returns a check that each robot still runs the same process, apart from one switch
// between the two versions. The check returns the robots' versions.
func (s *twoSites) watchPrograms(from, to string) func() []string {
	type process struct{ pid, version string }
	find := func(r *Machine) (p process) {
		s.Until(30*time.Second, r.Name+" runs a program", func() error { // it may be switching
			for pid := range strings.FieldsSeq(s.command("", "ip", "netns", "pids", r.id)) {
				line, _ := os.ReadFile("/proc/" + pid + "/cmdline") // it may have exited
				if version, ok := strings.CutPrefix(string(line), "sleep\x00infinity\x001"); ok {
					p = process{pid, "1" + strings.TrimSuffix(version, "\x00")}
					return nil
				}
			}
			return os.ErrNotExist
		})
		return p
	}
	var known []process
	for _, r := range s.robots {
		known = append(known, find(r))
	}
	return func() (versions []string) {
		s.t.Helper()
		for i, r := range s.robots {
			if _, err := os.Stat("/proc/" + known[i].pid); err != nil {
				next := find(r)
				require.Equal(s.t, []string{from, to}, []string{known[i].version, next.version}, "the program of %s has stopped", r.Name)
				known[i] = next
			}
			versions = append(versions, known[i].version)
		}
		return versions
	}
}
