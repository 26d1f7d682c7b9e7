package admin

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

// A foundingRun is a founding with four robots, r1 to r4, that have been alive in gossip since time
// zero.
type foundingRun struct {
	*founding
	v     *verified.View
	there map[member.Index]gossip.Member
	now   time.Time
}

func newFoundingRun() *foundingRun {
	r := &foundingRun{founding: newFounding(18 * time.Second), there: map[member.Index]gossip.Member{}, now: time.Unix(1e9, 0)}
	r.v = &verified.View{Roster: &member.Roster{Members: []member.Member{{ID: "op", Role: member.Operator}}}}
	for i := member.Index(1); i <= 4; i++ {
		r.v.Roster.Members = append(r.v.Roster.Members, member.Member{Index: i, ID: member.ID("r" + strconv.Itoa(int(i)))})
		r.set(i, gossip.Alive)
	}
	return r
}

func (r *foundingRun) set(i member.Index, s gossip.State) {
	r.there[i] = gossip.Member{Index: i, State: s, Since: r.now}
	r.observe(r.now, r.there)
}

func (r *foundingRun) pass(seconds int) {
	for range seconds {
		r.now = r.now.Add(time.Second)
		r.observe(r.now, r.there)
	}
}

func (r *foundingRun) choose() (voters, probe []string) {
	names := func(seats []order.Voter) (out []string) {
		for _, s := range seats {
			out = append(out, s.Server)
		}
		return out
	}
	v, p := chooseFounders(r.candidates(r.now, r.v, r.there))
	return names(v), names(p)
}

func (r *foundingRun) status() string { return r.describe(r.candidates(r.now, r.v, r.there)) }

func TestFoundingNeedsNoProbesOnCleanLinks(t *testing.T) {
	r := newFoundingRun()
	r.pass(11)
	r.seen(r.now, 1, true)
	voters, probe := r.choose()
	require.Empty(t, voters, "a robot that has just joined may be switched off again")
	require.Empty(t, probe)
	require.Equal(t, "enough robots have joined: the swarm bootstraps when 4 of them have been online for 18s; "+
		"waiting for r1 (7s left), r2 (7s left), r3 (7s left), r4 (7s left)", r.status())
	r.pass(7)
	voters, _ = r.choose()
	require.Equal(t, []string{"r1", "r2", "r3", "r4"}, voters)
}

func TestFoundingSurvivesSuspicion(t *testing.T) {
	r := newFoundingRun()
	r.pass(8)
	r.set(2, gossip.Suspect)
	r.pass(5)
	r.set(2, gossip.Alive)
	r.set(3, gossip.Suspect)
	r.pass(5)
	voters, probe := r.choose()
	require.Empty(t, voters, "either robot may have been switched off")
	require.Equal(t, []string{"r1", "r2", "r3", "r4"}, probe)

	r.seen(r.now, 2, true)
	require.Contains(t, r.status(), "waiting for r3 (no response yet)")
	r.pass(6)
	r.seen(r.now, 3, true)
	voters, _ = r.choose()
	require.Empty(t, voters)
	require.Contains(t, r.status(), "waiting for r2 (no response yet)", "its response is too old")
	r.seen(r.now, 2, true)
	voters, _ = r.choose()
	require.Len(t, voters, 4)
}

func TestFoundingProbesARobotThatGossipHasDeclaredDead(t *testing.T) {
	r := newFoundingRun()
	r.pass(10)
	r.set(4, gossip.Dead)
	r.pass(8)
	voters, probe := r.choose()
	require.Empty(t, voters)
	require.Len(t, probe, 4)
	r.seen(r.now, 4, true)
	voters, _ = r.choose()
	require.Len(t, voters, 4)
}

func TestFoundingRestartsTheWaitAfterAnAbsence(t *testing.T) {
	for state, seconds := range map[gossip.State]int{gossip.Dead: 18, gossip.Left: 1} {
		r := newFoundingRun()
		r.pass(17)
		r.set(4, state)
		r.pass(seconds)
		require.Empty(t, r.status(), "too few robots are present")
		r.set(4, gossip.Alive)
		r.seen(r.now, 4, true)
		voters, _ := r.choose()
		require.Empty(t, voters, state)
		require.Contains(t, r.status(), "waiting for r4 (18s left)", state)
	}
}

// A generation starts with online robots, because an offline voter would not contribute to the
// quorum.
func TestFoundingVotersAreOnlineRobots(t *testing.T) {
	r := &member.Roster{Members: []member.Member{
		{Index: 0, ID: "op", Role: member.Operator}, {Index: 1, ID: "off"}, {Index: 2, ID: "r02"}, {Index: 3, ID: "gone", Revoked: true},
		{Index: 4, ID: "novote", NoVote: true}, {Index: 5, ID: "r05"}, {Index: 6, ID: "base", Role: member.Base}, {Index: 7, ID: "left"}, {Index: 8, ID: "r08"}, {Index: 9, ID: "r09"},
	}}
	there := map[member.Index]gossip.Member{}
	for _, i := range []member.Index{0, 2, 3, 4, 5, 6, 8, 9} {
		there[i] = gossip.Member{Index: i, State: gossip.Alive}
	}
	there[7] = gossip.Member{Index: 7, State: gossip.Left}
	v := &verified.View{Roster: r, Self: 0}
	var names []string
	for _, s := range founders(v, there, electorate.InitialVoters) {
		names = append(names, s.Server)
	}
	require.Equal(t, []string{"r02", "r05", "base", "r08"}, names)
	require.Contains(t, describeMissingVoters(v, there).Text, "waiting for op to bootstrap the swarm")
	other := &verified.View{Roster: r, Self: 4}
	require.Contains(t, describeMissingVoters(other, there).Text, "waiting for op to bootstrap the swarm")
	delete(there, cluster.Founder)
	require.Contains(t, describeMissingVoters(v, there).Text, "waiting for op to bootstrap the swarm", "the founder itself")
	require.Equal(t, "op created the swarm and must be online to bootstrap it; start that node, or run on another operator's laptop: starling bootstrap", describeMissingVoters(other, there).Text)

	delete(there, 8)
	delete(there, 9)
	require.Len(t, founders(v, there, electorate.InitialVoters), 3)
	require.Equal(t, "the swarm bootstraps when 4 robots that can vote are online (3 of 7 online); start 1 of these robots: off, left, r08, r09", describeMissingVoters(v, there).Text)
	v.Roster = &member.Roster{Members: r.Members[:3]}
	require.Equal(t, "the swarm bootstraps when 4 robots that can vote have joined and are online (2 joined; offline: off)", describeMissingVoters(v, there).Text)
	v.Roster = &member.Roster{Members: r.Members[:1]}
	require.Equal(t, "the swarm bootstraps when 4 robots that can vote have joined (0 joined so far)", describeMissingVoters(v, there).Text)
}

func TestBootstrapWithTooFewVotersNamesTheMissingRobots(t *testing.T) {
	r := newFoundingRun()
	r.set(3, gossip.Dead)
	r.set(4, gossip.Dead)
	_, err := chooseVoters(r.v, r.there, 4)
	require.ErrorIs(t, err, nodeerr.ErrRequest)
	require.Regexp(t, `including this node; the swarm bootstraps when .*: r3, r4$`, err.Error())
}

func TestBootstrapRefusesAnInvalidNumberOfVoters(t *testing.T) {
	r := newFoundingRun()
	for _, voters := range []int{-1, 0, order.MaxVoters + 1} {
		_, err := chooseVoters(r.v, r.there, voters)
		require.ErrorIs(t, err, nodeerr.ErrRequest)
		require.ErrorContains(t, err, "invalid number of voters")
	}
}

func TestARelayedRobotIsNoFounder(t *testing.T) {
	r := newFoundingRun()
	r.there[3] = gossip.Member{Index: 3, State: gossip.Alive, Since: r.now, Relayed: true}
	r.pass(60)
	voters, probe := r.choose()
	require.Empty(t, voters)
	require.Empty(t, probe)
	require.Empty(t, r.status())
	require.Len(t, founders(r.v, r.there, electorate.InitialVoters), 3)
	require.Equal(t, "the swarm bootstraps when 4 robots or base stations that accept connections are online (3 so far); "+
		"relayed members (behind NAT or a firewall, or metered) cannot vote: r3", describeMissingVoters(r.v, r.there).Text)
}

// Two operators' nodes that are not connected yet must not both write a genesis.
func TestOnlyTheFounderBootstrapsAutomatically(t *testing.T) {
	require.True(t, BootstrapsAutomatically(&verified.View{Self: cluster.Founder}))
	require.False(t, BootstrapsAutomatically(&verified.View{Self: 3}), "another operator's node")
	require.False(t, BootstrapsAutomatically(&verified.View{Self: cluster.Founder, Order: &order.Order{}}), "there is one")
}
