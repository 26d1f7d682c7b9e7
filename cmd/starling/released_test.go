package main_test

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// releasedEnv is the environment variable that names a directory with the released starling and
// starlingd.
const releasedEnv = "STARLING_RELEASED"

// A swarm created by the released build keeps working when it is upgraded to the current build, one
// machine at a time or all at once, and when it is downgraded again. After each step, one build
// creates a release and the other signs it and rolls it out. The downgrade comes before the full
// upgrade, after which the feature level may rise and prevent a downgrade.
func TestReleasedSwarmUpgradesAndDowngrades(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s names no folder with the released starling and starlingd: bash .ci/promise/check builds them and runs this", releasedEnv)
	}
	t.Parallel()
	todays := buildToday(t)
	s := newMixed(t, released)
	s.ship(released, released, "1.1")

	t.Log("one after the other: leader and operator as released, the others of today")
	s.arrange(released, todays)
	s.join(todays, "r5", s.invite(released))
	s.ship(todays, released, "1.2")

	t.Log("the other way round: leader and operator of today, the others as released")
	s.restart(todays, s.operator)
	s.arrange(todays, released)
	s.join(released, "r6", s.invite(todays))
	s.ship(released, todays, "1.3")

	t.Log("back: the released programs open what today's have written")
	s.restart(released, s.all()...)
	s.ship(todays, released, "1.4")

	t.Log("all at once; released commands talk to today's node")
	s.restart(todays, s.all()...)
	s.ship(todays, released, "1.5")
}

// ship rolls a release out to all robots. Each build reads a file that the other has written: ships
// rolls out the file that builds has built, and builds verifies the file that ships exports.
func (s *mixed) ship(builds, ships build, version string) {
	s.t.Helper()
	s.source(version)
	star, carried := s.path("app-"+version+".star"), s.path("carried-"+version+".star")
	s.cli(builds, "release", "build", s.path(version), "--version", version, "--fallback", s.version, "-o", star)
	s.cli(ships, "release", "sign", star)
	s.cli(ships, "release", "verify", star)
	s.cli(ships, "release", "import", star)
	s.cli(ships, "rollout", "start", version, "--yes", "--soak", "1s", "--exposure", "1s", "--wave-soak", "0s", "--final-soak", "0s",
		"--min-healthy", "1s", "--waves", "100%", "--batch", "50%")
	s.cli(ships, "rollout", "wait", "--for", "done")
	s.version = version
	s.settle()
	for _, r := range s.robots {
		require.Equal(s.t, version, r.starts()[len(r.starts())-1], "%s", r.name)
	}
	s.cli(ships, "release", "export", version, "-o", carried)
	s.cli(builds, "release", "verify", carried)
}

func (s *mixed) all() []*machine { return append([]*machine{s.operator}, s.robots...) }

// settle waits until every robot runs the last shipped version, all voters are online and a leader
// is elected.
func (s *mixed) settle() {
	s.t.Helper()
	for _, r := range s.robots {
		r.until("runs "+s.version, runs("app", s.version))
	}
	s.operator.until("sees all voters and a leader", func(st *node.Status) bool {
		return len(st.Quorum.Voters) >= 4 && st.Quorum.Alive == len(st.Quorum.Voters) && st.Quorum.Leader != ""
	})
}

// restart stops machines and starts them with build b. It checks that they keep their state and
// that their applications are not restarted.
func (s *mixed) restart(b build, which ...*machine) {
	s.t.Helper()
	before := map[string]memory{}
	for _, m := range which {
		before[m.name] = m.remembers()
	}
	for _, m := range which {
		m.stop()
	}
	if len(which) == 1 && which[0] != s.operator {
		s.operator.until("sees another leader", func(st *node.Status) bool { return string(st.Quorum.Leader) != which[0].name })
	}
	for _, m := range which {
		m.start(b)
	}
	s.settle()
	for _, m := range which {
		require.Equal(s.t, before[m.name], m.remembers(), "%s after its restart with %s", m.name, b)
	}
}

// arrange restarts robots one at a time, until the leader runs the build leads and all others run
// the build follow.
func (s *mixed) arrange(leads, follow build) {
	s.t.Helper()
	for range 3 * len(s.robots) {
		leader := s.leader()
		if leader.runs != leads {
			// Two robots may hand the leadership back and forth. With this build, one of them keeps it.
			s.restart(leads, leader)
			continue
		}
		i := slices.IndexFunc(s.robots, func(r *machine) bool { return r != leader && r.runs != follow })
		if i < 0 {
			return
		}
		s.restart(follow, s.robots[i])
	}
	require.Fail(s.t, "no robot leads for long enough to restart the others")
}

// leader returns the current leader, as seen by the operator.
func (s *mixed) leader() (leader *machine) {
	s.operator.until("sees who leads", func(st *node.Status) bool {
		i := slices.IndexFunc(s.robots, func(r *machine) bool { return r.name == string(st.Quorum.Leader) })
		if i >= 0 {
			leader = s.robots[i]
		}
		return i >= 0
	})
	return leader
}
