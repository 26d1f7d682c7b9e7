//go:build linux

package machines

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// networks lists difficult network conditions. Each swarm has four robots and must be fully
// connected after the disturbance. It must then complete a rollout.
var networks = []struct {
	name    string
	always  bool // also runs with -short
	build   func(*Lab) *swarm
	trouble func(*swarm)
}{
	{name: "a card that comes up long after the daemon", always: true, trouble: lateCard},
	{name: "all addresses change while everything is off", always: true, trouble: allMove},
	{name: "the switch blocks multicast", build: func(l *Lab) *swarm {
		s := newSwarm(l, 4)
		s.yard.Multicast(false)
		return s
	}},
	{name: "IPv6 only", build: func(l *Lab) *swarm { return newSwarmAt(l, 4, "fd77::%d/64") }},
	{name: "Wi-Fi and a cable to the same robot", build: twoCards, trouble: func(s *swarm) { s.robots[0].Cable(false) }},
	{name: "an access point isolates robots for a while", trouble: isolated},
	{name: "a firewall and a tunnel between subnets", build: subnets},
}

func TestNetworks(t *testing.T) {
	t.Parallel()
	for _, n := range networks {
		t.Run(n.name, func(t *testing.T) {
			l := New(t)
			if testing.Short() && !n.always {
				t.Skip("only without -short")
			}
			t.Parallel()
			if n.build == nil {
				n.build = func(l *Lab) *swarm { return newSwarm(l, 4) }
			}
			s := n.build(l)
			s.Boot(s.all()...)
			s.found()
			s.wholeAgain("at first")
			if n.trouble != nil {
				n.trouble(s)
				s.wholeAgain("after the trouble")
			}
			s.ship("1.1", atOnce)
			s.arrives("1.1")
		})
	}
}

// atOnce holds the flags that update all robots in one batch.
const atOnce = "--quick --canary 0% --canary-min 0 --waves 100% --batch 100% --min-healthy 5s --wave-soak 0s --final-soak 0s --detach"

// lateCard boots a robot without a network, and connects it after its daemon has reported that.
func lateCard(s *swarm) {
	r := s.robots[0]
	r.PowerOff()
	r.Address()
	s.Boot(r)
	s.Until(time.Minute, "status says that there is no network", func() error {
		st, err := status(r)
		if err == nil && (st.Self.Address != "" || len(st.Warnings) == 0) {
			err = fmt.Errorf("%q, warnings %v", st.Summary, st.Warnings)
		}
		return err
	})
	r.Address("10.77.0.11/24")
}

// allMove reboots all machines with new addresses.
func allMove(s *swarm) {
	for _, m := range s.all() {
		m.Cut()
	}
	for i, m := range s.all() {
		m.Address(fmt.Sprintf("10.99.3.%d/24", 50+i))
	}
	s.Boot(s.all()...)
	s.agent()
}

// twoCards connects every machine to a second network.
func twoCards(l *Lab) *swarm {
	s := newSwarm(l, 4)
	wifi := l.Switch()
	for i, m := range s.all() {
		m.Plug(wifi, fmt.Sprintf("10.78.0.%d/24", 1+i))
	}
	return s
}

// isolated blocks traffic between the robots until they lose their leader. No decisions are
// possible then, but their programs keep running.
func isolated(s *swarm) {
	s.yard.Isolate(s.robots...)
	s.Until(5*time.Minute, "the voters have lost their leader", func() error {
		st, err := status(s.robots[0])
		if err == nil && st.Quorum.Leader != "" {
			err = errors.New(st.Quorum.Text)
		}
		return err
	})
	s.yard.Isolate()
}

// subnets puts the laptop and two robots in one subnet, and two robots in another. They are
// connected by a tunnel and by a firewall that opens only the ports listed in the manual.
func subnets(l *Lab) *swarm {
	s := newSwarm(l, 2)
	tunnel, field := l.Switch(), l.Switch()
	near := l.Plain("near").Plug(s.yard, "10.77.0.254/24").Plug(tunnel, "10.0.0.1/30").Gateway("10.0.0.2")
	far := l.Plain("far").Plug(tunnel, "10.0.0.2/30").Plug(field, "10.88.0.254/24").Gateway("10.0.0.1")
	near.Card(1).MTU(1280)
	far.Card(0).MTU(1280)
	for _, m := range s.all() {
		m.Gateway("10.77.0.254")
	}
	for i := range 2 {
		s.robots = append(s.robots, l.Machine(fmt.Sprintf("r%d", 3+i)).Plug(field, fmt.Sprintf("10.88.0.%d/24", 13+i)).Gateway("10.88.0.254"))
	}
	l.Boot(near, far)
	near.Forward("7946", "7947", "7948")
	far.Forward()
	return s
}

// TestRadio ships a release with 20 % frame loss while two robots are temporarily unreachable.
func TestRadio(t *testing.T) {
	s := newSwarm(New(t), 5)
	t.Parallel()
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	s.yard.Loss(20)
	s.ship("1.1", atOnce+" --min-healthy 20s") // the last value of a flag wins
	away := s.robots[3:]
	s.yard.Partition(away...)
	s.Until(5*time.Minute, "the laptop misses two robots", func() error {
		st, err := status(s.laptop)
		if err == nil && st.Members.Alive != len(s.robots)-1 {
			err = fmt.Errorf("%+v", st.Members)
		}
		return err
	})
	s.yard.Partition()
	s.arrives("1.1")
	s.yard.Loss(0)
	s.wholeAgain("without loss")
	st, err := status(s.laptop)
	require.NoError(t, err)
	require.Empty(t, st.Quarantine, "releases that were blamed for the network")
	require.NotContains(t, strings.ToLower(st.Rollout.Status), "revert", st.Rollout.Text)
}
