package rostermerge

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// command seals a successor of r, as a change of keys does.
func (h history) command(t *testing.T, r *member.Roster, node envelope.Key, change func(*member.Roster)) *member.Roster {
	next := *r
	next.Members, next.Epoch, next.Previous = slices.Clone(r.Members), r.Epoch+1, digestOf(r)
	change(&next)
	_, err := Seal(&next, r, node, Command)
	require.NoError(t, err)
	h[digestOf(&next)] = &next
	return &next
}

func unchanged(*member.Roster) {}

func TestAnAdmissionOutlastsChangesOfKeys(t *testing.T) {
	fillLabels := func(r *member.Roster) {
		r.Members[ana].Labels = map[string]string{}
		for i := range member.MaxLabels {
			r.Members[ana].Labels[string(rune('a'+i))] = "x"
		}
	}
	for name, c := range map[string]struct {
		node   envelope.Key
		change func(*member.Roster)
	}{
		"through the own node":       {keyOf("lee"), unchanged},
		"without a node":             {envelope.Key{}, unchanged},
		"without room for the stamp": {keyOf("ana"), fillLabels},
		"without operators' nodes":   {envelope.Key{}, func(r *member.Roster) { revoke("lee")(r); revoke("ana")(r) }},
	} {
		h := history{}
		base := h.start(lee)
		ours := h.command(t, base, c.node, c.change)
		for range 2 { // enough epochs to revoke a member and to free its slot
			ours = h.command(t, ours, c.node, unchanged)
		}
		ours = h.sign(ours, lee, admit("r3"))
		require.Equal(t, []string{"r1", "r2", "r3", "new"}, robots(Merge(ours, h.sign(base, ana, admit("new")), nil).Roster), name)
	}
}

// The stamp of a command goes into the entry of a laptop that may be making changes elsewhere.
func TestACommandDoesNotHideTheEditsOfAnotherNode(t *testing.T) {
	h := history{}
	base := h.start(lee)
	ours := h.command(t, base, envelope.Key{}, label("ana", "operator", "ana"))
	theirs := h.sign(base, lee, label("r1", "site", "north"))
	require.True(t, Lacks(ours, theirs))
}

func TestAnOmittedMemberIsReportedOnce(t *testing.T) {
	h := history{}
	base := h.start(lee)
	ours, theirs := h.sign(base, olderBuild, unchanged, unchanged, unchanged, admit("r3")), h.sign(base, ana, admit("new"))
	require.True(t, Lacks(ours, theirs), "an operator's node must see it")
	out := h.merge(t, ours, theirs, lee)
	require.Equal(t, []string{"r1", "r2", "r3"}, robots(out.Roster))
	require.Len(t, out.Losses(h), 1)
	require.Contains(t, out.Losses(h)[0], "the admission of new")

	h.sign(theirs, ana, revoke("new"))
	require.Empty(t, out.Losses(h), "its revocation is known")
}
