package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
)

func newTeamToday(t *testing.T) *team {
	slowtest.Skip(t)
	t.Parallel()
	return newTeam(t, buildToday(t))
}

func newReleasedTeam(t *testing.T) *team {
	released := build(os.Getenv(releasedEnv))
	if released == "" {
		t.Skipf("%s is not set: bash .ci/promise/check runs this", releasedEnv)
	}
	t.Parallel()
	return newTeam(t, released)
}

func TestApartMemberListsMerge(t *testing.T) {
	s := newTeamToday(t)
	stolen := s.admit(s.lee, "stolen")
	s.off(stolen)
	s.agree(s.lee, s.ana, s.r1, s.r2)
	var a, b *machine
	s.apart(func() {
		a = s.admit(s.ana, "a")
		s.run(s.ana, "node label r1 site=north")
		s.off(a)
	}, func() {
		b = s.admit(s.lee, "b") // it gets the same index as a
		s.run(s.lee, "node label r1 team=red")
		s.run(s.lee, "node revoke stolen")
		s.agree(s.lee, s.r2, b)
		s.off(s.lee) // the robots carry its changes
	})
	s.on(a)
	s.agree(s.ana, s.r1, s.r2, a, b)
	v := s.view(s.ana)
	require.Nil(t, v.Roster.ByID("stolen"))
	require.Subset(t, v.Roster.ByID("r1").Labels, map[string]string{"site": "north", "team": "red"})
	s.ship(s.ana, "1.1", b, a, s.r1, s.r2)
	require.Equal(t, []string{"1.0", "1.1"}, b.started(), "a new index does not restart the program")
	require.Empty(t, s.view(s.ana).Status.Warnings)
	s.on(s.lee)
	s.agree(s.lee, s.ana, s.r1, s.r2, a, b)
	s.run(s.lee, "audit b")
}

func TestApartANewRobotIntroducesItself(t *testing.T) {
	s := newTeamToday(t)
	s.off(s.ana)
	newcomer := s.admit(s.lee, "new")
	s.off(newcomer, s.r1, s.r2, s.lee)
	s.on(s.ana)
	require.Contains(t, s.run(s.ana, "voters set laptop"), "knows of no changes after")
	require.NotNil(t, s.view(s.ana).Status.OutdatedSince)
	s.on(newcomer)
	s.agree(s.ana, newcomer)
	s.ship(s.ana, "1.1", newcomer)
}

func TestApartANewOperatorIntroducesItself(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newTeamOfOne(t, buildToday(t))
	s.off(s.r1, s.r2)
	s.addAna()
	s.off(s.lee)
	s.run(s.ana, "voters set laptop")
	s.run(s.ana, "operator rm operator")
	s.on(s.r1, s.r2)
	s.agree(s.ana, s.r1, s.r2)
	s.ship(s.ana, "1.1", s.r1, s.r2)
}

func TestApartARestoredLaptopActsBeforeItMeetsARobot(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newTeamOfOne(t, buildToday(t))
	restored := s.ana
	for _, m := range []*machine{s.lee, restored} {
		m.env = append(m.env, "STARLING_BACKUP_PASSPHRASE=correct horse")
	}
	s.run(s.lee, "key backup lee.backup")
	s.off(s.r2)
	s.run(s.lee, "node revoke r2")
	s.ship(s.lee, "1.1", s.r1)
	s.off(s.r1, s.lee)
	s.run(restored, "restore lee.backup")
	s.on(restored)
	s.run(restored, "voters set laptop")
	s.on(s.r1)
	restored.until("is told", discarded("rollout", "1.1", "r1"))
	s.r1.until("refuses the lost laptop", func(*node.Status) bool { return s.view(s.r1).Roster.ByID("operator") == nil })
	s.agree(restored, s.r1)
	require.Nil(t, s.view(restored).Roster.ByID("r2"))
	s.ship(restored, "1.2", s.r1)
}

func TestApartReleasesNeedOneSignature(t *testing.T) {
	s := newTeamToday(t)
	s.apart(func() { s.ship(s.ana, "2.0", s.r1) }, func() {
		s.ship(s.lee, "1.1", s.r2)
		s.ship(s.lee, "1.2", s.r2)
	})
	s.lee.until("is told", discarded("rollout", "1.2", "r2"))
	s.lee.until("needs a signature", warnsOf("merge_unsigned"))
	s.run(s.lee, "status")
	s.run(s.lee, "key merge")
	s.agree(s.lee, s.ana, s.r1, s.r2)
	s.run(s.lee, "rollback --to app/2.0")
	s.r2.until("follows", runs("app", "2.0"))
	s.lee.until("has no warning", func(s *node.Status) bool { return len(s.Warnings) == 0 })
	require.NotContains(t, s.run(s.lee, "rollout ls"), "1.2")
}

// Both releases have the same counter, so the merged list has only Ana's.
func TestApartAnUnlistedReleaseIsRolledBack(t *testing.T) {
	s := newTeamToday(t)
	s.apart(func() {
		s.run(s.ana, "node label r1 site=north")
		s.ship(s.ana, "1.2", s.r1)
		s.run(s.ana, "rollback --detach")
	}, func() {
		s.run(s.lee, "node label r1 site=south")
		s.ship(s.lee, "1.3", s.r2)
	})
	s.agree(s.lee, s.ana, s.r1, s.r2)
	for _, laptop := range []*machine{s.lee, s.ana} {
		laptop.until("names the release", func(st *node.Status) bool {
			return discarded("rollout", "1.3", "r2")(st) && laptop.shows("r2", "1.3")
		})
		laptop.until("reports the label", func(s *node.Status) bool {
			return slices.ContainsFunc(s.Discarded, func(d node.DiscardedDecision) bool { return d.Kind == "member_list" })
		})
	}
	s.run(s.lee, "rollback --to app/1.0")
	s.r2.until("rolls back", runs("app", "1.0"))
}

// Both operators start generation 2, and both apply version 1 of the settings.
func TestApartBothChooseVotersAndSettings(t *testing.T) {
	s := newTeamToday(t)
	s.apart(func() {
		s.run(s.ana, "config set SPEED=1")
		s.run(s.ana, "config apply --detach --canary r1"+briefPlan)
		s.ana.until("sees the rollout complete", completed("fleet-config", "1"))
	}, func() {
		s.run(s.lee, "swarm power intermittent")
		s.run(s.lee, "voters set r2")
		s.run(s.lee, "config set MODE=fast")
		s.run(s.lee, "config apply --detach --canary r2"+briefPlan)
		s.lee.until("sees the rollout complete", completed("fleet-config", "1"))
	})
	s.ana.until("is told", discarded("rollout", "1", "r1"))
	s.agree(s.lee, s.ana, s.r1, s.r2)
	require.EqualValues(t, "r2", s.view(s.r1).Status.Quorum.Leader)
	out, code := s.try(s.ana, "config apply"+briefPlan)
	require.Equal(t, 9, code, "it would silently remove the other operator's setting")
	require.Contains(t, out, "MODE")
	s.run(s.ana, "config pull --theirs")
	s.run(s.ana, "config set SPEED=1")
	s.run(s.ana, "config apply"+briefPlan)
	s.run(s.ana, "audit r1")
}

func TestApartADiscardedRollbackIsRepeated(t *testing.T) {
	s := newTeamToday(t)
	s.ship(s.lee, "1.1", s.r1, s.r2)
	s.apart(func() {}, func() {
		s.run(s.lee, "rollback")
		s.off(s.lee)
	})
	s.ana.until("is told", discarded("rollback", "1.1", "r2"))
	s.run(s.ana, "rollback --to app/1.0")
	s.r1.until("rolls back", runs("app", "1.0"))
	s.ana.until("has no warning", func(s *node.Status) bool { return len(s.Warnings) == 0 })
	require.Equal(t, []string{"1.0", "1.1", "1.0"}, s.r2.started())
}

func TestApartALaptopMergesItsRollback(t *testing.T) {
	s := newTeamToday(t)
	s.ship(s.lee, "1.1", s.r1, s.r2)
	s.apart(func() {}, func() { s.run(s.lee, "rollback") })
	s.r1.until("rolls back", runs("app", "1.0"))
	s.ana.until("has no warning", func(s *node.Status) bool { return len(s.Warnings) == 0 })
	require.Equal(t, []string{"1.0", "1.1", "1.0"}, s.r2.started())
}

func TestApartARevocationOutlastsTheOperator(t *testing.T) {
	s := newTeamToday(t)
	s.apart(func() { s.run(s.ana, "node revoke r2") }, func() { s.run(s.lee, "operator rm ana") })
	s.lee.until("merges the revocation", func(*node.Status) bool { return s.view(s.lee).Roster.ByID("r2") == nil })
	s.agree(s.lee, s.r1)
	require.Contains(t, s.run(s.lee, "operator rm ana --stolen"), "which was removed earlier, as stolen")
}

func TestApartLaptopsExchangeTheLastReportsOfOfflineRobots(t *testing.T) {
	s := newTeamToday(t)
	s.off(s.ana)
	s.ship(s.lee, "1.1", s.r1, s.r2)
	s.off(s.r1, s.r2)
	s.on(s.ana)
	s.ana.until("knows what the robots run", func(*node.Status) bool { return s.ana.shows("r2", "1.1") })
}

func TestApartAWithdrawalSurvives(t *testing.T) {
	s := newTeamToday(t)
	s.ship(s.lee, "1.1", s.r1, s.r2)
	s.apart(func() {}, func() {
		s.run(s.lee, "rollback")
		s.run(s.lee, "release withdraw 1.1")
	})
	s.r1.until("leaves the release", runs("app", "1.0"))
	s.agree(s.lee, s.ana, s.r1, s.r2)
	require.Equal(t, []string{"1.0", "1.1", "1.0"}, s.r2.started())
}

func TestApartBothRotateTheirKeys(t *testing.T) {
	s := newTeamToday(t)
	old := s.view(s.lee).Trust.Operator().Keys
	s.apart(func() { s.run(s.ana, "key rotate operator") }, func() {
		s.run(s.lee, "key rotate operator")
		s.agree(s.lee, s.r2)
	})
	s.lee.until("needs a signature", warnsOf("merge_unsigned"))
	// The laptop's own node may renew the metadata while the owner reads the prompt.
	agent := s.interpose(s.path("home", "node", "api.sock"), "/v1/handover", func() { s.try(s.lee, "key renew") })
	require.Contains(t, s.run(s.lee, "key merge --addr "+agent), "merging again")
	s.agree(s.lee, s.ana, s.r1, s.r2)
	for _, k := range old {
		require.NotContains(t, s.view(s.r1).Trust.Operator().Keys, k)
	}
	s.ship(s.ana, "1.1", s.r1, s.r2)
}

func TestApartAKeyRotationSurvivesLaterGenerations(t *testing.T) {
	s := newTeamToday(t)
	s.apart(func() {
		s.run(s.ana, "voters set r1")
		s.run(s.ana, "voters set laptop")
	}, func() { s.run(s.lee, "key rotate operator --stolen") })
	s.agree(s.lee, s.ana, s.r1, s.r2)
	s.ship(s.lee, "1.1", s.r1, s.r2)
}

// The released build splits the trust metadata and the member list. Updating the laptop makes the robots
// accept releases again, and updating a robot recovers the revocation that it has dropped.
func TestReleasedSwarmHealsASplit(t *testing.T) {
	s := newReleasedTeam(t)
	s.run(s.lee, "voters set r1")
	s.agree(s.lee, s.ana, s.r1, s.r2)
	s.off(s.lee, s.r2)
	s.run(s.ana, "node revoke r2")
	s.ship(s.ana, "1.1", s.r1)
	s.off(s.ana, s.r1)
	s.on(s.lee)
	s.run(s.lee, "voters set laptop")
	s.run(s.lee, "node label r1 site=north")
	s.source("1.2")
	s.run(s.lee, "ship 1.2 --version 1.2 --detach --canary r1"+briefPlan)
	s.on(s.r1)
	s.r1.until("follows the laptop", func(*node.Status) bool { return s.view(s.r1).Roster.ByID("r2") != nil })
	require.NotEqual(t, s.view(s.lee).Trust.Ref(), s.view(s.r1).Trust.Ref())

	s.build = buildToday(t)
	s.off(s.lee)
	s.on(s.lee)
	s.r1.until("gets the release", runs("app", "1.2"))
	s.off(s.r1)
	s.on(s.r1)
	s.agree(s.lee, s.r1)
	require.Nil(t, s.view(s.lee).Roster.ByID("r2"))
}

// An older robot cannot leave a fork of the root chain.
func TestReleasedSwarmHealsASplitOfKeys(t *testing.T) {
	s := newReleasedTeam(t)
	s.off(s.r2, s.lee)
	s.run(s.ana, "voters set r1")
	s.run(s.ana, "key rotate operator")
	s.agree(s.ana, s.r1)
	s.off(s.r1, s.ana)
	s.on(s.lee)
	s.run(s.lee, "key rotate operator")
	s.on(s.r1)

	s.build = buildToday(t)
	s.off(s.lee)
	s.on(s.lee)
	s.lee.until("needs a signature", warnsOf("merge_unsigned"))
	s.run(s.lee, "key merge")
	s.lee.until("names the robot", warnsOf("trust_rejected"))
	s.off(s.r1)
	s.on(s.r1)
	s.agree(s.lee, s.r1)
	s.lee.until("has no warning about it", func(s *node.Status) bool { return !s.Warns("trust_rejected") })
}

// A robot keeps the block that a released build has stored, and a released laptop signs the removal of a key.
func TestReleasedSwarmKeepsItsRefusals(t *testing.T) {
	s := newReleasedTeam(t)
	released, today := s.build, buildToday(t)
	s.ship(s.lee, "1.1", s.r1, s.r2)
	s.apart(func() {}, func() {
		s.run(s.lee, "rollback")
		s.off(s.lee)
	})
	s.ana.until("is told", discarded("rollback", "1.1", "r2"))
	s.build = today
	s.off(s.r2)
	s.on(s.r2)
	s.r2.until("still refuses the release", discarded("rollback", "1.1", "r2"))
	s.on(s.lee)
	s.r1.until("follows the merged rollback", runs("app", "1.0"))
	s.agree(s.lee, s.ana, s.r1, s.r2)
	require.Equal(t, []string{"1.0", "1.1", "1.0"}, s.r2.started())

	cosigned := func(command string) {
		s.build = today
		_, code := s.try(s.lee, command)
		require.Equal(t, 8, code, "a signature is missing")
		draft := filepath.Join(s.dir, "keys.draft")
		s.build = released
		s.run(s.ana, "key cosign "+draft)
		s.build = today
		s.run(s.lee, "key publish "+draft)
		require.NoError(t, os.Remove(draft))
		s.agree(s.lee, s.ana, s.r1, s.r2)
	}
	cosigned("key threshold owner 2-of-2")
	cosigned("key rotate operator")
	require.Len(t, s.view(s.r1).Trust.RetiredOperators(), 1)
}
