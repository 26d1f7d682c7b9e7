//go:build linux

package machines

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// A sharedShelf is a shelf with two operators. Commands run on swarm.laptop, which use selects.
type sharedShelf struct {
	*shelf
	lee, ana, replacement *Machine
}

// TestSharedShelf lets two operators take turns, work apart, and replace a lost laptop. At most two
// drones are on at a time, and every machine loses power without a shutdown.
func TestSharedShelf(t *testing.T) {
	s := &sharedShelf{shelf: newShelf(t)}
	s.lee = s.laptop
	s.ana = s.Plain("ana").Plug(s.yard, "10.77.0.2/24")
	s.replacement = s.Plain("replacement").Plug(s.yard, "10.77.0.3/24")
	r1, r2, r3, r4, r5, r6 := s.robots[0], s.robots[1], s.robots[2], s.robots[3], s.robots[4], s.robots[5]

	// The backup and Ana's laptop know only the first two drones.
	s.create()
	s.addDrones(r1, r2)
	s.addAna()
	s.starling("key backup lee.backup")
	s.lee.CopyTo("lee.backup", s.replacement)
	s.use(s.lee)
	s.addDrones(r3, r4)
	s.shipTo("1.0", "", r3, r4)

	// Ana ships a release with a setting, and Lee rolls both back.
	s.takeOver(s.ana, r1, r4)
	s.starling("config set MAX_SPEED=2")
	s.shipTo("1.1", "--with-config", r1, r4)
	s.hasSpeed(r1, "2")
	s.takeOver(s.lee, r1, r2)
	s.starling("rollback --detach")
	for _, r := range []*Machine{r1, r2} {
		s.hasApp(r, "1.0")
		s.hasSpeed(r, "")
	}

	// They work apart. Ana and r4 have missed Lee's takeover, so each laptop is a voter.
	s.use(s.lee, r1)
	s.addDrones(r5)
	s.starling("node label r1 site=north")
	s.shipTo("1.2", "", r1, r5)
	s.use(s.ana, r4)
	s.addDrones(r6)
	s.starling("node label r4 site=south")
	s.starling("node revoke r2")
	s.shipTo("1.3", "", r4, r6)

	// They meet, and Lee's history wins because it has more re-bootstraps.
	s.use(s.lee, s.ana, r5, r6)
	for _, laptop := range []*Machine{s.lee, s.ana} {
		s.shows(laptop, "starling status", "the rollout of app 1.3 was discarded")
		s.shows(laptop, "starling status", "app 1.2 is active")
	}
	s.starling("status")

	// Lee's laptop is lost. Ana ships again, and then Lee restores the backup.
	s.takeOver(s.ana, r5, r6)
	s.shipTo("1.4", "", r5, r6)
	s.Boot(s.replacement)
	s.laptop = s.replacement
	s.starling("restore lee.backup")
	s.ana.Cut()
	s.agent()
	s.takeOver(s.replacement, r1, r5)
	s.shipTo("2.0", "", r1, r5)

	// The other drones catch up, except for the revoked r2.
	s.use(s.replacement, r3, r4)
	s.hasApp(r3, "2.0")
	s.hasApp(r4, "2.0")
	s.hasSpeed(r4, "")
	s.use(s.replacement)
	s.Boot(r2, r6)
	s.hasApp(r6, "2.0")
	s.over("2.0", "done")
	shows(r2, "sudo tail -n 1 "+dataOf("app")+"started", "1.0")

	members := s.members()
	require.True(t, members["r2"].Revoked)
	require.NotEqual(t, "alive", members["r2"].State)
	require.True(t, members["lee"].Revoked)
	require.Equal(t, "north", members["r1"].Labels["site"])
	require.Equal(t, "south", members["r4"].Labels["site"])
}

// starling runs a command on the current laptop without prompts, and logs its output.
func (s *sharedShelf) starling(command string) string {
	s.t.Helper()
	out := s.laptop.Run(unlocked + "STARLING_BACKUP_PASSPHRASE='" + passphrase + "' starling 2>&1 --yes " + command)
	s.t.Logf("%s$ starling %s\n%s", s.laptop.Name, command, indent(out))
	return out
}

// create creates the swarm, with Lee's laptop as the voter.
func (s *sharedShelf) create() {
	s.Boot(s.lee)
	s.starling("init shelf --operator lee")
	s.agent()
	s.starling("voters set laptop")
}

// addAna makes Ana an operator and an owner.
func (s *sharedShelf) addAna() {
	key := regexp.MustCompile(`[0-9a-f]{64,}`)
	s.starling("operator invite ana")
	s.Boot(s.ana)
	s.lee.CopyTo("ana.invite", s.ana)
	s.laptop = s.ana
	operator := key.FindString(s.starling("operator join ana.invite"))
	owner := key.FindString(s.starling("key new owner"))
	s.agent()
	s.laptop = s.lee
	s.starling("operator accept ana " + operator)
	s.starling("key add owner ana " + owner)
}

// addDrones boots new drones, and joins them through the current laptop.
func (s *sharedShelf) addDrones(drones ...*Machine) {
	s.laptop.Run("rm -f invite.json")
	s.starling(fmt.Sprintf("invite --uses %d", len(drones)))
	s.laptop.CopyTo("invite.json", drones...)
	for _, r := range drones {
		configure(r, "app: {min_healthy: 3s, user: user}")
		s.Boot(r)
		r.Type(s.readme(joinSwarm), "Which Unix group", "")
	}
}

// use selects a laptop, powers it and these members, and cuts the power of all other machines. It
// waits until the laptop shows the members online, because an earlier takeover can split the history.
func (s *sharedShelf) use(laptop *Machine, members ...*Machine) {
	s.t.Helper()
	for _, m := range append([]*Machine{s.lee, s.ana, s.replacement}, s.robots...) {
		if m.on() && m != laptop && !slices.Contains(members, m) {
			m.Cut()
		}
	}
	s.Boot(slices.DeleteFunc(slices.Clone(members), (*Machine).on)...)
	s.laptop = laptop
	if !laptop.on() {
		s.Boot(laptop)
		s.agent()
	}
	took := s.Until(5*time.Minute, laptop.Name+" shows the powered members online", func() error {
		known := s.members()
		if slices.ContainsFunc(members, func(m *Machine) bool { return known[m.Name].State != "alive" }) {
			return errors.New(laptop.Run("starling node ls"))
		}
		return nil
	})
	s.t.Logf("%s shows the powered members online after %s", laptop.Name, took.Round(time.Second))
}

// takeOver is like use, and also makes the laptop the only voter.
func (s *sharedShelf) takeOver(laptop *Machine, drones ...*Machine) {
	s.t.Helper()
	s.use(laptop, drones...)
	s.starling("voters set laptop")
}

// shipTo ships a release, and waits until it is active and these drones run it.
func (s *sharedShelf) shipTo(version, flags string, drones ...*Machine) {
	s.t.Helper()
	write(s.laptop, "/opt/build/run", fmt.Sprintf(droneProgram, version))
	s.start("ship /opt/build --version " + version + " " + flags)
	for _, r := range drones {
		s.hasApp(r, version)
		// The next laptop learns the result from the drones.
		s.shows(r, "sudo starling status", "app "+version+" is active")
	}
}

// hasSpeed waits until a drone's program has started with this value of MAX_SPEED.
func (s *sharedShelf) hasSpeed(r *Machine, speed string) {
	s.t.Helper()
	shows(r, "sudo cat "+dataOf("app")+"seen", "speed="+speed)
}

// members returns the current laptop's member list by name.
func (s *sharedShelf) members() map[string]node.NodeView {
	s.t.Helper()
	all, err := ask[node.Nodes](s.laptop, "node ls")
	require.NoError(s.t, err)
	byName := map[string]node.NodeView{}
	for _, n := range all.Nodes {
		byName[string(n.ID)] = n
	}
	return byName
}
