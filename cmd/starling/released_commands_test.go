package main_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// While one robot runs the released version, the current commands perform what such a swarm
// supports, and reject the rest without side effects. Once that robot is upgraded, every feature
// works. If the released version already has these features, it takes part in all of them.
func TestReleasedSwarmAcceptsCurrentCommands(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	s := newTerminal(t, released)
	old := s.leader()
	if !old.runsFirstRelease() {
		level := old.buildLevel()
		s.usesEveryFeature(level)
		if level >= rollout.WindowLevel {
			s.choosesVoters(old)
			s.upgrades(old, int(level))
			return
		}
		s.defersSettings(old)
		s.upgrades(old, int(level))
		old.until("catches up with the settings", runs("fleet-config", "1"))
		return
	}
	others := slices.DeleteFunc(slices.Clone(s.robots), func(r *machine) bool { return r == old })
	s.keepsPinned(old, others[0], others[1])
	s.refusesNewWishes(others[1])
	s.takesBackFirst(others[1])
	s.upgrades(old, 2)
	s.choosesRobots()
	s.rollsOutBeside()
}

// usesEveryFeature runs the commands that the first release rejects, while a robot of the released
// version is the leader.
func (s *terminal) usesEveryFeature(level uint) {
	s.operator.until("sees the released feature level", func(st *node.Status) bool { return st.Order.Level == level })
	s.source("1.3")
	s.types(0, "starling ship ./1.3 --version 1.3 --plan quick.yaml --yes")
	s.choosesRobots()
	s.rollsOutBeside()
}

// choosesVoters makes the laptop the only voter during a rollout, whose canary runs the released
// version. That robot then votes in a set of named voters.
func (s *terminal) choosesVoters(old *machine) {
	s.source("2.3")
	s.types(0, "starling ship ./2.3 --version 2.3 --plan quick.yaml --canary %s --soak 1h --detach --yes", old.name)
	old.until("runs 2.3", runs("app", "2.3"))
	starts := old.starts()
	outdated, continues := old.buildLevel() < rollout.IntermittentLevel, `Rollout \d+ \(app 2\.3\) continues under the new voters`
	if outdated {
		continues = `rollout \d+ continues as rollout \d+`
	}
	require.Regexp(s.t, continues, s.types(0, "starling voters set laptop --yes"))
	old.until("follows the laptop", func(st *node.Status) bool {
		return len(st.Quorum.Voters) == 1 && st.Rollout != nil && slices.Equal(st.Rollout.Opened, []string{old.name})
	})
	require.Equal(s.t, starts, old.starts(), "the canary keeps running")

	out := s.types(0, "starling voters set laptop %s --yes", old.name)
	require.Equal(s.t, outdated, strings.Contains(out, "update Starling on "+old.name), out)
	s.source("2.4")
	s.types(0, "starling ship ./2.4 --version 2.4 --plan quick.yaml --replace --yes")
	s.types(0, "starling voters set auto --yes")
	s.version = "2.4"
	s.settle()
}

// defersSettings applies a setting while the leader runs a version without settings, windows and remote
// commands.
func (s *terminal) defersSettings(old *machine) {
	s.types(0, "starling config set MAP=hall2 --component maps")
	out := s.types(13, "starling config apply --plan quick.yaml --install-deadline 20s --yes")
	require.Regexp(s.t, "supports settings, and defer the change until it does: [^;]*"+old.name, out)
	for _, r := range s.robots {
		if r != old {
			r.until("has the settings", runs("fleet-config", "1"))
		}
	}
	require.Contains(s.t, s.types(9, "starling program restart %s --component app", old.name), "older version")
	require.Contains(s.t, s.types(9, "starling lock permit %s --component app --reason parked", old.name), "sudo starling lock permit")
	require.Contains(s.t, s.types(9, "starling rollback --only %s --component app --yes", old.name), "sudo starling rollback --local")
	s.source("2.3")
	s.refuses(`starling ship ./2.3 --version 2.3 --plan quick.yaml --window "22:00-05:00 UTC" --yes`, "feature level 6", "starling swarm upgrade")
}

// keepsPinned pins one robot of each version. The current one stays on its release until it is
// unpinned. The released one does not support pins, so the operator gets a warning. canary is named
// as the rollout's canary.
func (s *terminal) keepsPinned(old, today, canary *machine) {
	day := time.Now().AddDate(0, 3, 0).Format(time.DateOnly)
	s.operator.until("knows what the robots run", func(*node.Status) bool {
		return s.operator.shows(member.ID(old.name), "1.0") && s.operator.shows(member.ID(today.name), "1.0")
	})
	const warning = "may not support pins"
	require.Contains(s.t, s.types(0, `starling pin %s 1.0 --until %s --reason "customer's acceptance"`, old.name, day), warning)
	out := s.types(0, `starling pin %s 1.0 --until %s --reason "customer's acceptance"`, today.name, day)
	require.Equal(s.t, today.name+" is pinned to 1.0 until "+day+": customer's acceptance\n", out)

	s.source("1.1")
	out = s.types(0, "starling ship ./1.1 --version 1.1 --plan quick.yaml --canary %s --yes", canary.name)
	require.Contains(s.t, out, "pinned robots will be skipped: "+today.name+";")
	require.Contains(s.t, out, "may update anyway, because their version of Starling may not support pins: "+old.name+";")
	want := map[string]string{"r1": "1.1", "r2": "1.1", "r3": "1.1", "r4": "1.1"}
	want[today.name] = "1.0"
	require.Equal(s.t, want, s.last())

	s.types(0, "starling pin %s --clear", old.name)
	s.types(0, "starling pin %s --clear", today.name)
	s.version = "1.1"
	s.settle()
	require.Equal(s.t, []string{"1.0", "1.1"}, today.starts())
}

// refusesNewWishes checks that features of newer levels are rejected. It leaves a rollout open in
// which canary is soaking.
func (s *terminal) refusesNewWishes(canary *machine) {
	s.source("1.2")
	s.types(0, "starling ship ./1.2 --version 1.2 --plan quick.yaml --canary %s --soak 1h --detach --yes", canary.name)
	canary.until("runs 1.2", runs("app", "1.2"))

	s.source("1.3")
	s.refuses("starling ship ./1.3 --version 1.3 --component maps --plan quick.yaml --yes",
		"rollout 2 (app 1.2) has not ended, and feature level 2 allows only one rollout at a time",
		"hint: roll back with starling rollback, or wait for the rollout to end: starling rollout wait 2")
	for _, wish := range []string{"--only site=north", "--together site=north", "--soak-in-use"} {
		s.refuses("starling ship ./1.3 --version 1.3 --plan quick.yaml --replace --yes "+wish,
			"--only, --together and --soak-in-use require feature level 3, but the swarm is at level 2", "hint: update Starling on all members", ": starling swarm upgrade")
	}
	s.refuses("starling ship ./1.2 --version 1.2 --plan quick.yaml --replace --yes", "rollout 2 is already rolling out app 1.2", "hint: starling rollout watch 2")
	s.refuses("starling rollout start maps/1.0 --plan quick.yaml --replace --yes", "maps 1.0 is already the active release")
	s.refuses("starling rollout skip r4", "skipping robots requires feature level 3, but the swarm is at level 2", "hint: run starling rollout resume 2", "starling swarm upgrade")
}

// takesBackFirst replaces the open rollout. Its canary rolls back before the new rollout starts,
// whose canary is selected by label.
func (s *terminal) takesBackFirst(canary *machine) {
	out := s.types(0, "starling ship ./1.3 --version 1.3 --plan quick.yaml --replace --canary site=south --yes")
	require.Contains(s.t, out, "rollout 2 will be rolled back first")
	require.Equal(s.t, map[string]string{"r1": "1.3", "r2": "1.3", "r3": "1.3", "r4": "1.3"}, s.last())
	require.Equal(s.t, []string{"1.0", "1.1", "1.2", "1.1", "1.3"}, canary.started())
	require.Equal(s.t, "r4", s.first())
	s.version = "1.3"
}

// upgrades raises the feature level as soon as the last robot runs the current version. The
// released robot supports levels up to reads.
func (s *terminal) upgrades(old *machine, reads int) {
	if reads < order.Level {
		s.refuses("starling swarm upgrade --yes", fmt.Sprintf("waiting for %s (supports level %d)", old.name, reads), "hint: update Starling on these members")
	}
	s.restart(s.todays, old)
	s.types(0, "starling swarm upgrade --yes")
	s.operator.until("sees the newest feature level", func(st *node.Status) bool { return st.Order.Level == st.Order.BuildLevel })
}

// choosesRobots excludes r4 from a rollout.
func (s *terminal) choosesRobots() {
	s.source("2.0")
	s.types(0, "starling ship ./2.0 --version 2.0 --plan quick.yaml --only site=north --yes")
	require.Equal(s.t, map[string]string{"r1": "2.0", "r2": "2.0", "r3": "2.0", "r4": "1.3"}, s.last())
}

// rollsOutBeside ships maps while a canary of app is soaking, and then replaces the rollout of app.
// No robot rolls back, and the same canary is updated first.
func (s *terminal) rollsOutBeside() {
	s.source("2.1")
	s.types(0, "starling ship ./2.1 --version 2.1 --plan quick.yaml --canary r2 --soak 1h --detach --yes")
	s.robots[1].until("runs 2.1", runs("app", "2.1"))
	s.types(0, "starling ship ./2.1 --version 2.1 --component maps --plan quick.yaml --yes")
	for _, r := range s.robots {
		r.until("runs maps 2.1", runs("maps", "2.1"))
	}
	require.Equal(s.t, map[string]string{"r1": "2.0", "r2": "2.1", "r3": "2.0", "r4": "1.3"}, s.last())

	s.source("2.2")
	s.types(0, "starling ship ./2.2 --version 2.2 --plan quick.yaml --replace --yes")
	require.Equal(s.t, map[string]string{"r1": "2.2", "r2": "2.2", "r3": "2.2", "r4": "2.2"}, s.last())
	require.Equal(s.t, "r2", s.first())
	all := s.robots[1].started()
	require.Equal(s.t, []string{"2.0", "2.1", "2.2"}, all[len(all)-3:])
	s.version = "2.2"
}
