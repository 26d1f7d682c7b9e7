package configfile

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

// entriesFrom parses words such as SPEED:1, SPEED:1@r1 and SPEED:1@site=north. The value *a.1 is the
// secret with ID a and ciphertext 1.
func entriesFrom(text string) (all []fleetconfig.Entry) {
	for word := range strings.FieldsSeq(text) {
		word, scope, _ := strings.Cut(word, "@")
		name, value, _ := strings.Cut(word, ":")
		e := fleetconfig.Entry{Name: name, Value: value, Robot: scope}
		if key, label, ok := strings.Cut(scope, "="); ok {
			e.Scope = fleetconfig.Scope{Labels: map[string]string{key: label}}
		}
		if id, sealed, _ := strings.Cut(value, "."); strings.HasPrefix(id, "*") {
			e.Value, e.Secret = "", &fleetconfig.Secret{ID: id[1:], ForOwners: []byte("age-encryption.org/" + sealed)}
		}
		all = append(all, e)
	}
	return all
}

func TestMerge(t *testing.T) {
	robots := []member.Member{
		{ID: "r1", Labels: map[string]string{"site": "north", "model": "mk1"}},
		{ID: "r2", Index: 1, Labels: map[string]string{"site": "south"}},
	}
	robots[1].Key[0] = 1
	for _, c := range []struct {
		name, base, ours, theirs string
		want                     string // with the file's values in conflicts
		conflicts, wantTheirs    string
	}{
		{name: "other variables", base: "A:1 B:1 C:1", ours: "A:2 B:1 C:1 D:1", theirs: "A:1 B:2 E:1", want: "A:2 B:2 D:1 E:1"},
		{name: "same change", base: "A:1 B:1", ours: "A:2", theirs: "A:2", want: "A:2"},
		{name: "both change", base: "A:1", ours: "A:2 B:1", theirs: "A:3 C:1", want: "A:2 B:1 C:1", conflicts: "A", wantTheirs: "A:3 B:1 C:1"},
		{name: "change and removal", base: "A:1 B:1", ours: "A:2", theirs: "B:", want: "A:2", conflicts: "A B", wantTheirs: "B:"},
		{name: "unknown base", base: "?", ours: "A:1 B:1", theirs: "A:1 C:1", want: "A:1 B:1", conflicts: "B C", wantTheirs: "A:1 C:1"},
		{name: "both rotate", base: "K:*a.1", ours: "K:*b.1", theirs: "K:*c.1", want: "K:*b.1", conflicts: "K", wantTheirs: "K:*c.1"},
		{name: "seal and rotate", base: "K:*a.1 L:*b.1", ours: "K:*a.2 L:*c.1", theirs: "K:*d.1 L:*b.2", want: "K:*d.1 L:*c.1"},
		{name: "one seals", base: "K:*a.1 L:*b.1", ours: "K:*a.2 L:*b.1", theirs: "K:*a.1 L:*b.2", want: "K:*a.2 L:*b.2"},
		{name: "setting becomes secret", base: "K:1", ours: "K:1", theirs: "K:*a.1", want: "K:*a.1"},
		{name: "their narrower scope stays in force", base: "A:1", ours: "A:2", theirs: "A:1 A:0@r1", want: "A:2 A:0@r1"},
		{name: "disjoint scopes", ours: "A:2@r2", theirs: "A:0@site=north", want: "A:2@r2 A:0@site=north"},
		{name: "our narrower scope hides their change", base: "A:1", ours: "A:1 A:2@r1", theirs: "A:0", want: "A:0 A:2@r1", conflicts: "A", wantTheirs: "A:0"},
		{name: "rival labels", ours: "A:2@model=mk1", theirs: "A:0@site=north", want: "A:2@model=mk1 A:0@site=north", conflicts: "A", wantTheirs: "A:0@site=north"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, err := New("f.yaml", &fleetconfig.Document{Entries: entriesFrom(c.ours)}, 1)
			require.NoError(t, err)
			for takeTheirs, want := range map[bool]string{false: c.want, true: cmp.Or(c.wantTheirs, c.want)} {
				merged, conflicts, err := f.Merge(Merge{
					Base: entriesFrom(strings.Trim(c.base, "?")), BaseUnknown: c.base == "?", Theirs: entriesFrom(c.theirs), Version: 2, TakeTheirs: takeTheirs, Robots: robots,
				})
				require.NoError(t, err)
				require.Empty(t, Compare(entriesFrom(want), merged.Values()), "%s", merged.Data)
				require.EqualValues(t, 2, merged.BasedOn)
				var names []string
				for _, conflict := range conflicts {
					names = append(names, cmp.Or(conflict.Ours, conflict.Theirs).Name)
				}
				require.Equal(t, "["+c.conflicts+"]", fmt.Sprint(names))
			}
		})
	}
}
