package fleetconfig

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

func keyOf(name string) ed25519.PrivateKey {
	seed := manifest.Sum([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func robot(index int, name, site, model string) member.Member {
	return member.Member{
		Index: member.Index(index), ID: member.ID(name), Key: envelope.KeyOf(keyOf(name)),
		Labels: map[string]string{"site": site, "model": model, "pin.app": "1.0"},
	}
}

func fleet() []member.Member {
	return []member.Member{robot(0, "r1", "north", "mk1"), robot(1, "r2", "north", "mk2"), robot(2, "r3", "south", "mk1")}
}

var (
	north = Scope{Labels: map[string]string{"site": "north"}}
	mk1   = Scope{Labels: map[string]string{"model": "mk1"}}
)

func set(name, value string, s Scope) Entry { return Entry{Name: name, Value: value, Scope: s} }

// released returns the document as a robot reads it.
func released(t *testing.T, robots []member.Member, earlier *Document, entries ...Entry) *Document {
	t.Helper()
	d, err := New(entries, robots)
	require.NoError(t, err)
	require.NoError(t, d.Seal(func(s *Secret) (string, error) { return s.Open(keyOf("owner")) }, earlier))
	data, err := d.Encode()
	require.NoError(t, err)
	d, err = Decode(data)
	require.NoError(t, err)
	return d
}

func valueOf(t *testing.T, d *Document, m member.Member, component, name string) string {
	r, _ := d.Robot(&m)
	entries, err := d.Resolve(r, component)
	require.NoError(t, err)
	return entries[name].Value
}

func TestNarrowerScopesWin(t *testing.T) {
	robots := fleet()
	d := released(t, robots, nil,
		set("X", "007", Scope{Robot: "r2"}), set("X", "north", north), set("X", "fleet", Scope{}), set("X", "nav", Scope{Component: "nav"}))
	require.Equal(t, "north", valueOf(t, d, robots[0], "nav", "X"))
	require.Equal(t, "007", valueOf(t, d, robots[1], "nav", "X"))
	require.Equal(t, "nav", valueOf(t, d, robots[2], "nav", "X"))
	require.Equal(t, "fleet", valueOf(t, d, robots[2], "app", "X"))

	robots[2].Labels["site"], robots[2].ID = "north", "r2"
	require.Equal(t, "fleet", valueOf(t, d, robots[2], "app", "X"), "a new label or name needs a new document")
	require.Equal(t, "north", valueOf(t, d, robot(3, "r4", "north", "mk1"), "app", "X"), "a robot that joined later")
	require.NotContains(t, d.Robots[0].Labels, "pin.app")
}

func TestInvalidEntries(t *testing.T) {
	var large []Entry
	for i := range 6 {
		large = append(large, set(fmt.Sprint("V", i), strings.Repeat("x", MaxValueBytes), Scope{}))
	}
	for want, entries := range map[string][]Entry{
		"not a valid variable name":      {set("1X", "", Scope{})},
		"are reserved":                   {set("STARLING_DATA", "", Scope{})},
		"the value has 16385 bytes":      {set("X", strings.Repeat("x", MaxValueBytes+1), Scope{})},
		"not UTF-8 text":                 {set("X", "a\x00b", Scope{})},
		"Unicode noncharacter":           {set("X", "a\uffff", Scope{})},
		`no robot named "r9"`:            {set("X", "", Scope{Robot: "r9"})},
		"but not both":                   {set("X", "", Scope{Robot: "r1", Labels: north.Labels})},
		"not a valid component":          {set("X", "", Scope{Component: "A B"})},
		"invalid label":                  {set("X", "", Scope{Labels: map[string]string{"site": ""}})},
		"secret is incomplete":           {{Name: "X", Secret: &Secret{}}},
		"set twice for label site=north": {set("X", "1", north), set("X", "1", north)},
		"r1 gets different values from label site=north and": {set("X", "1", north), set("X", "2", mk1)},
		"exceed 98304 bytes in total":                        large,
	} {
		_, err := New(entries, fleet())
		require.ErrorContains(t, err, want)
		bad, ok := errors.AsType[*EntryError](err)
		require.True(t, ok)
		require.Equal(t, len(entries)-1, bad.Index, want)
	}
}

func TestLabelsThatDoNotConflict(t *testing.T) {
	released(t, fleet(), nil, set("X", "1", north), set("X", "1", mk1))
	d := released(t, fleet(), nil, set("X", "1", north), set("X", "2", mk1), set("X", "3", Scope{Robot: "r1"}))

	later := robot(3, "r4", "north", "mk1")
	_, err := d.Resolve(RobotOf(&later), "app")
	require.ErrorContains(t, err, "r4 gets different values")
}

func describe(all []Change) (out []string) {
	value := func(e *Entry) string {
		switch {
		case e == nil:
			return "-"
		case e.Secret != nil:
			return "secret"
		}
		return e.Value
	}
	for _, c := range all {
		out = append(out, fmt.Sprintf("%d %s/%s %s>%s", c.Robot, c.Component, c.Name, value(c.Old), value(c.New)))
	}
	return out
}

func TestChanges(t *testing.T) {
	robots := fleet()
	first := released(t, robots, nil, set("MAP", "hall", north), set("ID", "3", Scope{Robot: "r3"}))
	require.Equal(t, []string{"0 /MAP ->hall", "1 /MAP ->hall", "2 /ID ->3"}, describe(Changes(nil, first, robots)))
	require.Empty(t, Changes(first, first, robots))

	next := released(t, robots, nil, set("MAP", "hall", Scope{}), set("MAP", "yard", Scope{Robot: "r1", Component: "nav"}))
	require.Equal(t, []string{"0 nav/MAP hall>yard", "2 /ID 3>-", "2 /MAP ->hall"}, describe(Changes(first, next, robots)))

	robots[0].Labels["site"] = "south"
	require.Equal(t, []string{"0 /MAP hall>-"}, describe(Changes(first, released(t, robots, nil, first.Entries...), robots)))
}

func TestChangesListAComponentOnlyIfItsValueDiffers(t *testing.T) {
	robots, nav := fleet()[:1], Scope{Component: "nav"}
	both := released(t, robots, nil, set("MAP", "hall", Scope{}), set("MAP", "yard", nav), set("ID", "1", Scope{}))
	require.Equal(t, []string{"0 /ID ->1", "0 /MAP ->hall", "0 nav/MAP ->yard"}, describe(Changes(nil, both, robots)))
	require.Equal(t, []string{"0 /ID 1>-", "0 /MAP hall>-", "0 nav/MAP yard>-"}, describe(Changes(both, released(t, robots, nil), robots)))
}

func TestARobotThatJoinedLaterLacksOnlyTheSecrets(t *testing.T) {
	entries := []Entry{set("MAP", "hall", Scope{}), secret(t, "x", Scope{})}
	first, next := released(t, fleet()[:2], nil, entries...), released(t, fleet(), nil, entries...)
	require.Equal(t, []string{"2 /PASSWORD ->secret"}, describe(Changes(first, next, fleet())))
}

// Older robots cannot read a large document, so they must not be offered its release.
func TestALargeDocumentRequiresANewerVersion(t *testing.T) {
	data := make([]byte, MaxBytes+1)
	require.Equal(t, []string{Component}, Requirements(data[:MaxBytes]))
	require.Equal(t, []string{Component, LargeRequirement}, Requirements(data))
}

// Robots keep the files of released builds in their slots.
func TestFormat1(t *testing.T) {
	key := envelope.KeyOf(keyOf("r1"))
	text, err := key.MarshalText()
	require.NoError(t, err)
	file := `{"format": 1, "entries": [{"name": "A", "value": "1"}, {"name": "A", "value": "2", "labels": {"site": "old"}, "component": "nav"},
		{"name": "B", "robot": "r0", "secret": {"id": "x", "for_owners": "AA==", "for_robots": "AA==", "holders": [{"name": "r0", "key": "` + string(text) + `"}]}}],
		"robots": [{"name": "r0", "key": "` + string(text) + `", "labels": {"site": "old"}}]}`
	d, err := Decode([]byte(file))
	require.NoError(t, err)
	require.Equal(t, "2", valueOf(t, d, fleet()[0], "nav", "A"))

	_, err = Decode([]byte(strings.Replace(file, `"format": 1`, `"format": 2`, 1)))
	require.ErrorContains(t, err, "update Starling")
	_, err = Decode([]byte(strings.Replace(file, `"component"`, `"container"`, 1)))
	require.ErrorContains(t, err, "unknown field")
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"format": 1, "entries": [{"name": "A", "labels": {"site": "north"}}, {"name": "B", "secret": {"id": "x", "for_owners": "AA==", "holders": []}}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := Decode(data)
		if err != nil {
			return
		}
		require.Empty(t, Changes(d, d, fleet()))
		for _, s := range d.StaleSecrets(fleet()) {
			_, err := s.Entry.Secret.Open(keyOf("stranger"))
			require.Error(t, err)
		}
	})
}
