//go:build linux

package machines

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// TestNAT runs a swarm whose laptop and two of six robots are behind NAT, each behind its own
// router. All machines have the default network settings. Without -short, it idles for an hour.
func TestNAT(t *testing.T) {
	s := newSwarm(New(t), 6)
	t.Parallel()
	first, last := s.robots[0], s.robots[5]
	home := s.NAT(s.yard, "10.77.0.250/24")
	for _, m := range s.all() {
		m.Gateway(home.Public)
	}
	s.NAT(s.yard, "10.77.0.251/24").Hide(first) // by its order of joining, it would be a voter
	s.NAT(s.yard, "10.77.0.252/24").Hide(last)
	for _, r := range s.robots {
		write(r, "/opt/hooks/halt/10-note", "#!/bin/sh\ncat >>/var/log/frozen\n")
		configure(r, "app: {min_healthy: 1s, hooks: /opt/hooks}")
	}
	s.Boot(s.all()...)
	s.laptop.Run(unlocked + "starling init orchard")
	s.agent()
	s.admit(s.robots[:5]...)
	// For the ten seconds until it has a relay, the robot knows only the laptop's address. The manual
	// states that limit.
	s.relayed(first)

	home.Hide(s.laptop)
	s.relayed(s.laptop, first)
	s.admit(last)
	s.relayed(s.laptop, first, last)
	s.wholeAgain("behind NAT")
	require.Equal(t, []string{"r2", "r3", "r4", "r5"}, s.voters())

	began := time.Now()
	write(s.laptop, "/home/user/build/run", "#!/bin/sh\necho started on $(hostname)\nexec sleep infinity\n")
	s.shipBy("starling ship ./build --version 1.0 " + atOnce + " --min-healthy 1s")
	s.arrives("1.0")
	s.Until(5*time.Minute, "the rollout completes", func() error {
		st, err := status(s.laptop)
		if err == nil && (!st.Rollout.Final || len(st.Rollout.Missing) > 0) {
			err = errors.New(st.Rollout.Text)
		}
		return err
	})
	t.Logf("the rollout took %s", time.Since(began).Round(time.Second))

	s.laptop.Run(unlocked + "starling program restart r6 --yes")
	s.shows(s.laptop, "starling logs r6 | grep -c 'started on r6'", "2\n")
	s.shows(s.laptop, "starling node show r6", "\nr6 ") // a link that r6 has measured
	t.Log("\n" + s.laptop.Run("starling status; starling node ls; starling node show r6"))
	if testing.Short() {
		s.staysQuiet(3 * time.Second)
	} else {
		s.staysQuiet(time.Hour)
	}

	s.freezes("behind NAT")
	s.thaws()

	var lost int
	s.Until(3*time.Minute, "r6 has two relays", func() error {
		st, err := status(last)
		if err != nil || len(st.Self.Relays) != 2 {
			return errors.Join(err, errors.New("it has fewer"))
		}
		lost = slices.IndexFunc(s.robots, func(r *Machine) bool { return slices.Contains(st.Self.Relays, member.ID(r.Name)) })
		return nil
	})
	s.robots[lost].Cut()
	s.robots = slices.Delete(s.robots, lost, lost+1)
	s.freezes("without a relay")
	s.shows(s.laptop, "starling logs r6", "started on r6")
	s.relayed(s.laptop, first, last)
}

// TestRelayedVoter moves the leader behind NAT, and waits until another robot has replaced it.
func TestRelayedVoter(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	t.Parallel()
	s := newSwarm(l, 5)
	lte := s.NAT(s.yard, "10.77.0.250/24")
	for _, m := range s.all() {
		m.Gateway(lte.Public)
	}
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	st, err := status(s.laptop)
	require.NoError(t, err)
	leader := s.robots[slices.IndexFunc(s.robots, func(r *Machine) bool { return r.Name == string(st.Quorum.Leader) })]

	lte.Hide(leader)
	s.shows(s.laptop, "starling status || true", "these voters are online only through relays")
	took := s.Until(15*time.Minute, leader.Name+" is replaced", func() error {
		if voters := s.voters(); len(voters) != 4 || slices.Contains(voters, leader.Name) {
			return fmt.Errorf("the voters are %v", voters)
		}
		return nil
	})
	t.Logf("replaced after %s", took.Round(time.Second))

	leader.Move(s.yard, "10.77.0.99/24", lte.Public)
	s.relayed()
	s.wholeAgain("after its return")
}

// TestPortForward follows the guide for a fleet on LTE: the only member that accepts connections is
// a base station behind a router with forwarded ports.
func TestPortForward(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	t.Parallel()
	s := newSwarm(l, 2)
	base := l.Machine("base")
	office := s.NAT(s.yard, "10.77.0.250/24")
	office.Hide(base, s.laptop)
	office.ForwardPorts(base, "7947", "7948")
	for i, r := range s.robots {
		s.NAT(s.yard, fmt.Sprintf("10.77.0.%d/24", 240+i)).Hide(r)
	}
	s.Boot(append(s.all(), base)...)
	s.laptop.Run(unlocked + "starling init orchard")
	s.agent()
	s.laptop.Run("starling invite --role base -o base.json")
	s.laptop.CopyTo("base.json", base)
	base.Run("sudo starling join base.json --service")
	s.laptop.Run("starling bootstrap --voters 1")
	base.Run("echo 'network: {addresses: [" + office.Public + "]}' | sudo tee -a /etc/starling/robot.yaml && sudo systemctl restart starlingd")
	s.shows(s.laptop, "find ~ -name addresses -exec cat {} +", office.Public)

	s.NAT(s.yard, "10.77.0.251/24").Hide(s.laptop)
	s.relayed(s.laptop)
	s.admit(s.robots...)
	s.relayed(s.all()...)
	require.Equal(t, []string{"base"}, s.voters())
	s.ship("1.0", atOnce)
	s.arrives("1.0")
	s.staysQuiet(10 * time.Second)
}

// admit joins robots with a new invite.
func (s *swarm) admit(robots ...*Machine) {
	s.t.Helper()
	s.laptop.Run("rm -f invite.json && " + s.readme(makeInvite))
	s.laptop.CopyTo("invite.json", robots...)
	for _, r := range robots {
		r.Type(s.readme(joinSwarm), "Which Unix group", "")
	}
}

// voters returns the sorted names of the voters, as seen by the laptop.
func (s *swarm) voters() (names []string) {
	s.t.Helper()
	st, err := status(s.laptop)
	require.NoError(s.t, err)
	for _, v := range st.Quorum.Voters {
		names = append(names, string(v.ID))
	}
	slices.Sort(names)
	return names
}

// shows repeats a command until its output contains a text.
func (s *swarm) shows(m *Machine, line, text string) {
	s.t.Helper()
	s.Until(3*time.Minute, fmt.Sprintf("%s shows %q", line, text), func() error {
		out, err := m.Try(line)
		if err == nil && !strings.Contains(out, text) {
			err = errors.New(out)
		}
		return err
	})
}

// relayed waits until these machines have relays, and the laptop sees no other relayed member.
func (s *swarm) relayed(machines ...*Machine) {
	s.t.Helper()
	s.Until(3*time.Minute, fmt.Sprintf("%d members are relayed", len(machines)), func() error {
		for _, m := range machines {
			if st, err := status(m); err != nil {
				return err
			} else if len(st.Self.Relays) == 0 {
				return fmt.Errorf("%s has no relay: %+v", m.Name, st.Warnings)
			}
		}
		st, err := status(s.laptop)
		if err == nil && st.Members.Relayed != len(machines) {
			err = fmt.Errorf("%+v", st.Members)
		}
		return err
	})
}

// staysQuiet watches an idle swarm from the laptop and from a voter. Neither may warn, or see a
// member offline, which is the condition of the alert "silent".
func (s *swarm) staysQuiet(idle time.Duration) {
	s.t.Helper()
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for end := time.Now().Add(idle); time.Now().Before(end); <-tick.C {
		for _, m := range []*Machine{s.laptop, s.robots[1]} {
			st, err := status(m)
			require.NoError(s.t, err)
			require.Equal(s.t, []node.Warning{}, st.Warnings, m.Name)
			require.Equal(s.t, st.Members.Total, st.Members.Alive+st.Members.Suspect, "%s: %+v", m.Name, st.Members)
		}
	}
}
