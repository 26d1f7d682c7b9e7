//go:build linux

package machines

import (
	"encoding/json"
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// unhurried is a plan without soak times, and with long deadlines.
const unhurried = " --yes --detach --soak 1s --exposure 0s --wave-soak 0s --final-soak 0s --min-healthy 3s --waves 100%" +
	" --healthy-deadline 1h --silence-deadline 2h"

// A guestSwarm is a laptop and one robot in QEMU. The robot is the voter, so it also stores the Raft log.
type guestSwarm struct {
	*swarm
	robot *guest
}

// newGuestSwarm returns a bootstrapped swarm whose robot runs the system "factory".
func newGuestSwarm(t *testing.T) guestSwarm {
	l := New(t)
	l.skipWithoutGuests()
	s := guestSwarm{swarm: newSwarm(l, 0)}
	s.robot = l.guest(s.yard)
	s.Boot(s.laptop)
	s.laptop.Run(unlocked + "starling init orchard --profile mesh") // its timeouts suit a slow robot
	s.agent()
	s.laptop.Type(s.readme(makeInvite))
	s.command("", "cp", s.laptop.Path("/home/user/invite.json"), s.robot.path("data/etc"))
	s.robot.images("system", "factory")
	s.robot.images("disk", "factory")
	s.robot.powerOn()
	s.robot.await(0, regexp.MustCompile(`Started starlingd`))
	s.untilStatus("the robot is online", func(st *node.Status) bool { return st.Members.Alive == 2 })
	s.laptop.Run(unlocked + "starling bootstrap --voters 1 --yes")
	st := s.untilStatus("the robot is the leader", func(st *node.Status) bool { return st.Quorum.OK && st.Quorum.Leader != "" })
	require.EqualValues(t, "r1", st.Quorum.Leader)
	return s
}

// untilStatus waits until the laptop's status meets a condition, and returns that status.
func (s guestSwarm) untilStatus(what string, met func(*node.Status) bool) (st *node.Status) {
	s.t.Helper()
	s.Until(guestTimeout, what, func() (err error) {
		if st, err = status(s.laptop); err == nil && !met(st) {
			err = errors.New(st.Summary)
		}
		return err
	})
	return st
}

// start runs a command that starts a rollout. It retries while the robot is too busy to form a quorum.
func (s guestSwarm) start(command string) {
	s.t.Helper()
	const noQuorum = "6" // an exit code
	s.laptop.Run("until " + unlocked + "starling " + command + unhurried + "; do [ $? = " + noQuorum + " ] || exit; sleep 2; done")
}

// shipSystem starts the rollout of a system. The script testdata/boots/images lists the faults.
func (s guestSwarm) shipSystem(version, fault string) {
	s.t.Helper()
	s.robot.images("system", version, fault)
	s.command("", "install", "-D", s.robot.path(version, "bundle/system.raucb"), s.laptop.Path("/opt/bundle/system.raucb"))
	s.start("ship /opt/bundle --driver exec --component system --version " + version)
}

// ends waits for the end of the latest rollout, which must have the given status, and returns the rollout.
func (s guestSwarm) ends(version, how string) *node.RolloutView {
	s.t.Helper()
	const inProgress = "5" // an exit code of rollout wait
	s.Until(3*guestTimeout, "the rollout has ended", func() error {
		_, err := s.laptop.Try("starling rollout wait --timeout 5m; [ $? != " + inProgress + " ]")
		return err
	})
	st, err := status(s.laptop)
	require.NoError(s.t, err)
	require.Equal(s.t, version+" "+how, st.Rollout.Release.Version+" "+st.Rollout.Status, st.Rollout.Text)
	return st.Rollout
}

// robotStatus returns the output of "starling status" on the robot.
func (s guestSwarm) robotStatus() *node.Status {
	s.t.Helper()
	st := new(node.Status)
	require.NoError(s.t, json.Unmarshal([]byte(s.robot.run("starling status --json")), st))
	return st
}

// component returns the state of one component in a robot's status.
func component(st *node.Status, name string) (c node.ComponentView) {
	for _, here := range st.Here {
		if here.Name == name {
			c = here
		}
	}
	return c
}

// TestBoots updates a whole system with the RAUC example, through real boots.
func TestBoots(t *testing.T) {
	s := newGuestSwarm(t)
	g := s.robot
	for _, c := range []struct {
		version, fault string
		status, reason string   // of the rollout
		boots          []string // the systems that reach systemd, and the kernel panics
	}{
		{"1.0", "", "done", "", []string{"1.0"}},
		{"2.0", "unhealthy", "reverted", "drives", []string{"2.0", "1.0"}},
		{"3.0", "no-init", "reverted", "started 3 times", []string{"panic", "1.0", "panic", "1.0", "panic", "1.0"}},
		{"4.0", "", "done", "", []string{"4.0"}},
	} {
		began, from := time.Now(), g.console.end()
		s.shipSystem(c.version, c.fault)
		rollout := s.ends(c.version, c.status)
		if c.status == "reverted" { // the robot reports the failure before it reboots
			g.await(from, regexp.MustCompile(`phase=reverted`))
		}
		assert.Contains(t, rollout.Text, c.reason)
		assert.Equal(t, c.boots, g.console.matches(from, regexp.MustCompile(`(?:booted system |\] Kernel )(\d\S+|panic)`)))
		want := c.boots[len(c.boots)-1]
		require.Equal(t, want, g.system())
		here := component(s.robotStatus(), "system")
		require.NotNil(t, here.Running)
		assert.Equal(t, want, here.Running.Version)
		t.Logf("%s (%s)", rollout.Text, time.Since(began).Round(time.Second))
	}
}
