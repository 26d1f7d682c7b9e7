package rostermerge

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
)

const (
	lee, ana   member.Index = 0, 1
	olderBuild member.Index = member.MaxMembers // signs without a stamp
)

// A history holds all rosters that were signed, by digest.
type history map[manifest.Digest]*member.Roster

func digestOf(r *member.Roster) manifest.Digest { return manifest.Sum(canonical.Encode(r)) }

func keyOf(name string) envelope.Key { return envelope.Key(manifest.Sum([]byte(name))) }

// start returns a roster with two laptops and the robots r1 and r2.
func (h history) start(by member.Index) *member.Roster {
	r := &member.Roster{Format: 1, Swarm: "s", Epoch: 1}
	for i, name := range []string{"lee", "ana"} {
		r.Members = append(r.Members, member.Member{Index: member.Index(i), ID: member.ID(name), Key: keyOf(name), Role: member.Operator, JoinedAt: 1})
	}
	return h.sign(r, by, admit("r1"), admit("r2"))
}

// sign applies each change in a roster of its own.
func (h history) sign(r *member.Roster, by member.Index, changes ...func(*member.Roster)) *member.Roster {
	for _, change := range changes {
		next := *r
		next.Members, next.Epoch, next.Previous = slices.Clone(r.Members), r.Epoch+1, digestOf(r)
		if change(&next); by != olderBuild {
			Stamp(&next, r, by, false)
		}
		r, h[digestOf(&next)] = &next, &next
	}
	return r
}

// merge signs the merge, and checks that it is valid and complete.
func (h history) merge(t *testing.T, current, branch *member.Roster, by member.Index) *Result {
	t.Helper()
	out := Merge(current, branch, Base(current, branch, h))
	r := out.Roster
	r.Epoch, r.Previous = max(current.Epoch, branch.Epoch)+1, digestOf(current)
	Stamp(r, current, by, true)
	h[digestOf(r)] = r
	require.NoError(t, r.Check())
	require.False(t, Lacks(r, branch) || Lacks(r, current) || Renumbers(r, current))
	return out
}

func admit(name string) func(*member.Roster) {
	return func(r *member.Roster) {
		slot := slices.IndexFunc(r.Members, IsFree)
		if slot < 0 {
			slot, r.Members = len(r.Members), append(r.Members, member.Member{})
		}
		r.Members[slot] = member.Member{Index: member.Index(slot), ID: member.ID(name), Key: keyOf(name), JoinedAt: r.Epoch}
	}
}

func edit(name string, change func(*member.Member)) func(*member.Roster) {
	return func(r *member.Roster) { change(Entry(r, keyOf(name))) }
}

func revoke(name string) func(*member.Roster) {
	return edit(name, func(m *member.Member) { m.Revoked = true })
}
func free(name string) func(*member.Roster) {
	return edit(name, func(m *member.Member) { m.JoinedAt = 0 })
}

func label(name, key, value string) func(*member.Roster) {
	return edit(name, func(m *member.Member) { setLabel(m, key, value, true) })
}

func robots(r *member.Roster) (names []string) {
	for _, m := range r.Robots() {
		names = append(names, string(m.ID))
	}
	return names
}

func TestRevocationsAndAdmissionsOfBothSidesAreKept(t *testing.T) {
	for _, by := range [][2]member.Index{{lee, ana}, {olderBuild, olderBuild}} {
		h := history{}
		base := h.start(by[0])
		ours, theirs := h.sign(base, by[0], revoke("r1"), admit("a")), h.sign(base, by[1], revoke("r2"), admit("b"), admit("c"), label("r1", "site", "north"))
		require.Equal(t, []string{"a"}, robots(WithRevocations(ours, theirs)))
		out := h.merge(t, ours, theirs, lee)
		require.Equal(t, []string{"a", "c", "b"}, robots(out.Roster), "only b needs a new index")
		require.Equal(t, []member.ID{"r2"}, out.Revoked)
		require.Equal(t, "north", Entry(out.Roster, keyOf("r1")).Labels["site"])
	}
}

func TestLabelsMergeFromTheCommonAncestor(t *testing.T) {
	h := history{}
	base := h.sign(h.start(lee), lee, label("r1", "pin", "1.0"), label("r2", "pin", "1.0"), label("r1", "site", "north"))
	ours := h.sign(base, lee, label("r1", "pin", ""), label("r1", "team", "red"))
	earlier := h.sign(base, ana, label("r2", "pin", ""), label("r1", "site", "south"), label("r1", "team", "blue"), label("r2", "broken", "yes"))
	theirs := h.sign(earlier, ana, label("r2", "broken", ""))
	out := history{digestOf(base): base}.merge(t, ours, theirs, lee)
	require.Equal(t, map[string]string{"site": "south", "team": "red"}, out.Roster.ByID("r1").Labels)
	require.Empty(t, out.Roster.ByID("r2").Labels)
	require.Equal(t, []string{"the label team=blue of r1"}, out.Conflicts)
	require.False(t, Lacks(out.Roster, earlier), "a robot that was off may still bring it")
}

func TestLabelsOfALaptopAreMerged(t *testing.T) {
	h := history{}
	base := h.sign(h.start(lee), lee, label("ana", policy.SpareLabel, "yes"), label("r1", policy.SpareLabel, "yes"))
	ours := h.sign(base, lee, label("lee", "site", "north"))
	theirs := h.sign(base, ana, label("ana", policy.SpareLabel, ""), label("ana", "site", "south"), label("r1", policy.SpareLabel, "no"))
	r := h.merge(t, ours, theirs, lee).Roster
	require.Equal(t, "north", r.ByID("lee").Labels["site"])
	require.Equal(t, "south", r.ByID("ana").Labels["site"])
	require.Empty(t, r.ByID("ana").Labels[policy.SpareLabel], "the backup was restored")
	require.Equal(t, "no", r.ByID("r1").Labels[policy.SpareLabel], "an ordinary label on a robot")
	require.Empty(t, Merge(ours, theirs, nil).Roster.ByID("ana").Labels[policy.SpareLabel], "without the common ancestor")
}

func TestOnlyAnActiveBaseStationIsPromotedByAMerge(t *testing.T) {
	role := func(r member.Role) func(*member.Roster) { return edit("r1", func(m *member.Member) { m.Role = r }) }
	h := history{}
	robot := h.start(lee)
	base := h.sign(robot, lee, role(member.Base))
	promoted := h.sign(base, ana, role(member.Operator))
	merged := func(current, branch *member.Roster) member.Role {
		return Entry(Merge(current, branch, nil).Roster, keyOf("r1")).Role
	}
	require.Equal(t, member.Operator, merged(base, promoted))
	require.Equal(t, member.Base, merged(base, robot))
	require.Equal(t, member.Robot, merged(robot, promoted))
	require.Equal(t, member.Base, merged(h.sign(base, lee, revoke("r1")), promoted))
}

func TestMergeKeepsPinsBeyondTheLabelLimit(t *testing.T) {
	h := history{}
	base := h.start(lee)
	for i := range member.MaxLabels {
		base = h.sign(base, lee, label("r1", string(rune('a'+i)), "x"))
	}
	ours := h.sign(base, lee, label("r2", "site", "north"), label("r2", "team", "red"))
	theirs := h.sign(base, ana, label("r1", member.PinLabel("app"), "1.0"))
	out := h.merge(t, ours, theirs, lee)
	require.Empty(t, out.Conflicts)
	require.Equal(t, "1.0", out.Roster.ByID("r1").Labels[member.PinLabel("app")])
}

func TestALabelBeyondTheLimitIsAConflict(t *testing.T) {
	h := history{}
	base := h.start(lee)
	for i := range member.MaxLabels - 1 {
		base = h.sign(base, lee, label("r1", string(rune('a'+i)), "x"))
	}
	out := h.merge(t, h.sign(base, lee, label("r1", "site", "north")), h.sign(base, ana, label("r1", "team", "red")), lee)
	require.Len(t, out.Roster.ByID("r1").Labels, member.MaxLabels)
	require.Len(t, out.Conflicts, 1)
}

func TestANameThatBothSidesAssignedGetsASuffix(t *testing.T) {
	h := history{}
	base := h.start(lee)
	theirs := h.sign(base, ana, admit("other"), edit("other", func(m *member.Member) { m.ID = "r3" }))
	out := h.merge(t, h.sign(base, lee, admit("r3")), theirs, lee)
	require.Equal(t, keyOf("other"), out.Roster.ByID("r3-2").Key)
	require.Len(t, out.Conflicts, 1)
}

func TestAReusedSlotDoesNotReadmitItsRevokedMember(t *testing.T) {
	for _, by := range []member.Index{lee, olderBuild} {
		h := history{}
		base := h.start(lee)
		renewed := h.sign(h.sign(base, by, revoke("r2"), free("r2"), admit("new")), lee, label("r1", "site", "north"))
		require.False(t, Lacks(renewed, base))
		outdated := h.sign(base, ana, label("r2", "site", "south"))
		require.Equal(t, []string{"r1", "new"}, robots(h.merge(t, renewed, outdated, lee).Roster))
		if by != olderBuild {
			require.Equal(t, []string{"r1", "new"}, robots(h.merge(t, outdated, renewed, ana).Roster))
		}
	}
}

func TestASwarmThatWasSplitForGoodDoesNotMerge(t *testing.T) {
	h := history{}
	base := h.start(lee)
	require.False(t, Lacks(h.sign(base, lee, revoke("ana"), revoke("r2")), h.sign(base, ana, revoke("lee"), revoke("r1"))))
}

func TestTwoMergesOfTheSameRostersNeedNoThird(t *testing.T) {
	h := history{}
	base := h.start(lee)
	ours, theirs := h.sign(base, lee, label("r1", "site", "north")), h.sign(base, ana, label("r2", "site", "south"))
	require.False(t, Lacks(h.merge(t, ours, theirs, lee).Roster, h.merge(t, ours, theirs, ana).Roster))
}

// Two laptops change and merge their rosters at random. Each labels robots with a key of its own.
func TestRandomHistoriesLoseNothing(t *testing.T) {
	for seed := range uint64(200) {
		rnd, h := rand.New(rand.NewPCG(seed, 0)), history{}
		heads := [2]*member.Roster{h.start(lee), h.start(lee)}
		want := map[string]map[string]string{"r1": {}, "r2": {}} // the labels of the robots that are not revoked
		for step := range 30 {
			by := member.Index(rnd.IntN(2))
			known := robots(heads[by])
			switch n := rnd.IntN(8); {
			case n < 2 || len(known) == 0:
				name := fmt.Sprint("n", step)
				heads[by], want[name] = h.sign(heads[by], by, admit(name)), map[string]string{}
			case n == 2:
				name := known[rnd.IntN(len(known))]
				heads[by] = h.sign(heads[by], by, revoke(name))
				delete(want, name)
			case n == 3:
				winner := rnd.IntN(2)
				heads[by] = h.merge(t, heads[winner], heads[1-winner], by).Roster
			default:
				name, key, value := known[rnd.IntN(len(known))], fmt.Sprint("k", by), []string{"", "a", "b"}[rnd.IntN(3)]
				if heads[by] = h.sign(heads[by], by, label(name, key, value)); want[name] != nil {
					want[name][key] = value
				}
			}
		}
		final := h.merge(t, heads[0], heads[1], lee).Roster
		require.Len(t, robots(final), len(want), "seed %d", seed)
		for name, labels := range want {
			for key, value := range labels {
				require.Equal(t, value, final.ByID(member.ID(name)).Labels[key], "seed %d", seed)
			}
		}
		for _, old := range h {
			require.False(t, Lacks(final, old), "seed %d", seed)
		}
	}
}
