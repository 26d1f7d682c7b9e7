package configfile

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

var robots = []member.Member{
	{ID: "r01", Index: 1, Key: envelope.Key{1}, Labels: map[string]string{"site": "north", "model": "mk1"}},
	{ID: "r02", Index: 2, Key: envelope.Key{2}, Labels: map[string]string{"site": "south", "model": "mk1"}},
	{ID: "007", Index: 3, Key: envelope.Key{3}},
}

func parse(t testing.TB, text string) *File {
	t.Helper()
	f, err := Parse("f.yaml", []byte(text))
	require.NoError(t, err)
	return f
}

func describe(f *File) (lines []string) {
	for _, e := range f.Entries {
		lines = append(lines, fmt.Sprintf("%s=%s for %s", e.Name, e.Value, e.Scope))
	}
	return lines
}

func set(name, value string, s fleetconfig.Scope) Assignment {
	return Assignment{Entry: Entry{Entry: fleetconfig.Entry{Name: name, Value: value, Scope: s}}}
}

func unset(name string, s fleetconfig.Scope) Assignment {
	return Assignment{Entry: set(name, "", s).Entry, Remove: true}
}

var (
	fleet = fleetconfig.Scope{}
	north = fleetconfig.Scope{Labels: map[string]string{"site": "north"}}
	mk1   = fleetconfig.Scope{Labels: map[string]string{"model": "mk1"}}
	r01   = fleetconfig.Scope{Robot: "r01"}
	r02   = fleetconfig.Scope{Robot: "r02"}
)

const sample = `# Orchard
based_on: 3

fleet:
    # in m/s
    MAX_SPEED: 1.10   # keep it low
    ID: 007
    LIGHTS: no
    GAIN: 1e3
    NOTHING: null
    BANNER: |
        # hello
        a: b

labels:
    "site=north, model=mk1":
        MAP: 'hall #2' # new

robots:
    r01: {A: 1, B: x}  # the old one
    007:
        A: ""

components:
    nav:
        robots:
            r02:
                A: 2
`

func TestValuesAreTextAsWritten(t *testing.T) {
	f := parse(t, sample)
	require.EqualValues(t, 3, f.BasedOn)
	require.Equal(t, []string{
		"MAX_SPEED=1.10 for fleet", "ID=007 for fleet", "LIGHTS=no for fleet", "GAIN=1e3 for fleet", "NOTHING=null for fleet",
		"BANNER=# hello\na: b\n for fleet", "MAP=hall #2 for label model=mk1 site=north",
		"A=1 for robot r01", "B=x for robot r01", "A= for robot 007", "A=2 for robot r02, component nav",
	}, describe(f))
	require.Equal(t, "f.yaml:6", f.Entries[0].Source)
}

func TestEditChangesOnlyItsOwnLines(t *testing.T) {
	both := fleetconfig.Scope{Labels: map[string]string{"site": "north", "model": "mk1"}}
	for name, c := range map[string]struct {
		change   Assignment
		old, new string
	}{
		"comment":       {set("MAX_SPEED", "2.0", fleet), "1.10   # keep", "\"2.0\"   # keep"},
		"same value":    {set("ID", "007", fleet), "", ""},
		"other case":    {set("id", "x", fleet), "a: b\n", "a: b\n    id: x\n"},
		"block scalar":  {set("BANNER", "a\nb", fleet), "|\n        # hello\n        a: b", `"a\nb"`},
		"label":         {set("MAP", "yard", both), "'hall #2'", "yard"},
		"braces":        {set("C", "y", r01), " {A: 1, B: x}  # the old one", "  # the old one\n      A: 1\n      B: x\n      C: y"},
		"new robot":     {set("A", "b", r02), "A: \"\"\n", "A: \"\"\n    r02:\n      A: b\n"},
		"remove":        {unset("MAX_SPEED", fleet), "    MAX_SPEED: 1.10   # keep it low\n", ""},
		"remove parent": {unset("A", fleetconfig.Scope{Robot: "r02", Component: "nav"}), sample[strings.Index(sample, "\ncomponents"):], ""},
	} {
		for _, newline := range []string{"\n", "\r\n"} {
			f, err := parse(t, strings.ReplaceAll(sample, "\n", newline)).Edit([]Assignment{c.change}, robots)
			require.NoError(t, err, name)
			require.Equal(t, strings.ReplaceAll(strings.Replace(sample, c.old, c.new, 1), "\n", newline), string(f.Data), name)
		}
	}
}

func TestEditDoesNotChangeValuesThroughAnAnchor(t *testing.T) {
	const (
		alias  = "robots:\n  r01: &same\n    A: 1\n  r02: *same # too\n"
		merge  = "robots:\n  r01: &same\n    A: 1\n  r02:\n    <<: *same\n    B: 3 # own\n"
		scalar = "robots:\n  r01:\n    A: &v 1\n  r02:\n    A: *v\n"
		other  = "fleet: &f\n  C: 1\nlabels:\n  site=north: *f\n"
	)
	for _, c := range []struct {
		before string
		change Assignment
		after  string
	}{
		{alias, set("A", "x", r01), "robots:\n  r01: &same\n    A: x\n  r02: # too\n    A: 1\n"},
		{alias, set("B", "x", r01), "robots:\n  r01: &same\n    A: 1\n    B: x\n  r02: # too\n    A: 1\n"},
		{alias, set("A", "x", r02), "robots:\n  r01: &same\n    A: 1\n  r02: # too\n    A: x\n"},
		{alias, unset("A", r01), "robots:\n  r02: # too\n    A: 1\n"},
		{merge, set("C", "x", r01), "robots:\n  r01: &same\n    A: 1\n    C: x\n  r02:\n    B: 3 # own\n    A: 1\n"},
		{merge, unset("A", r02), "robots:\n  r01: &same\n    A: 1\n  r02:\n    B: 3 # own\n"},
		{scalar, set("A", "x", r01), "robots:\n  r01:\n    A: x\n  r02:\n    A: 1\n"},
		{scalar, set("A", "x", r02), "robots:\n  r01:\n    A: 1\n  r02:\n    A: x\n"},
		{scalar, unset("A", r02), "robots:\n  r01:\n    A: 1\n"},
		{"robots:\n  r01: &same {A: 1}\n  r02: {<<: *same}\n", set("A", "x", r01), "robots:\n  r01:\n    A: x\n  r02:\n    A: 1\n"},
		{"robots:\n  r01: &same\n    A: 1\n  r02:\n    <<: *same\n", set("A", "x", r01), "robots:\n  r01: &same\n    A: x\n  r02:\n    A: 1\n"},
	} {
		for _, text := range []string{"%s", other + "%s", "%s" + other} { // an unrelated alias stays
			f, err := parse(t, strings.Replace(text, "%s", c.before, 1)).Edit([]Assignment{c.change}, robots)
			require.NoError(t, err, c.before)
			require.Equal(t, strings.Replace(text, "%s", c.after, 1), string(f.Data))
		}
	}
}

func TestRemovingAValueKeepsCommentsAndMergedKeys(t *testing.T) {
	for before, after := range map[string]string{
		"robots:\n  r01: # tractor\n    A: 1\n":                      "robots:\n  r01: # tractor\n",
		"robots:\n  r01:\n    # old\n    A: 1\n":                     "robots:\n  r01:\n    # old\n",
		"robots: {r01: {A: 1, B: 'x'}} # all\n":                      "robots: # all\n  r01:\n    B: \"x\"\n",
		"fleet: &f\n  B: 1\nrobots:\n  r01:\n    <<: *f\n    A: 1\n": "fleet: &f\n  B: 1\nrobots:\n  r01:\n    <<: *f\n",
		"robots:\n  r01:\n    A: 1\n":                                "",
	} {
		f, err := parse(t, before).Edit([]Assignment{unset("A", r01)}, robots)
		require.NoError(t, err, before)
		require.Equal(t, after, string(f.Data))
	}
}

func TestParseRefusesWhatWouldWidenAScope(t *testing.T) {
	for text, want := range map[string]string{
		"labels:\n  north:\n    A: 1\n":           `f.yaml:2:3: expected labels such as site=north, got "north"`,
		"labels:\n  \"\":\n    A: 1\n":            "f.yaml:2:3: expected labels",
		"robots:\n  \"\":\n    A: 1\n":            "f.yaml:2:3: the name is empty",
		"components:\n  \"\": {fleet: {A: 1}}\n":  "f.yaml:2:3: the name is empty",
		"robot:\n  r01: {A: 1}\n":                 "did you mean robots?",
		"fleet:\n  A: [1, 2]\n":                   "put the text in quotes",
		"robots:\n  r01: {A: 1}\n  r01: {B: 1}\n": "appears twice",
	} {
		_, err := Parse("f.yaml", []byte(text))
		require.ErrorContains(t, err, want)
	}
}

const faulty = `fleet:
  2FAST: 1
  GOOD: 1
labels:
  site=north: {MAP: a, X: 1}
  model=mk1: {MAP: b, X: 2}
robots:
  r10:
    A: 1
    B: 1
secrets:
  fleet:
    TOKEN: hunter2
`

func TestDocumentListsAllProblems(t *testing.T) {
	doc, problems := parse(t, faulty).Document(robots)
	require.Equal(t, `f.yaml:2: "2FAST" is not a valid variable name: use up to 128 letters, digits and _, and do not start with a digit
f.yaml:6: MAP: robot r01 gets different values from label site=north and label model=mk1; remove one of them, or set a value for the robot
f.yaml:6: X: robot r01 gets different values from label site=north and label model=mk1; remove one of them, or set a value for the robot
f.yaml:9: the swarm has no robot named "r10"; did you mean r01?
f.yaml:13: TOKEN: the value is not an encrypted secret; to enter it, run: starling secret set`, problems.Error())
	require.Len(t, doc.Entries, 3)
}

func TestEditRefusesOnlyNewProblems(t *testing.T) {
	f, err := parse(t, faulty).Edit([]Assignment{set("MAP", "c", r01), unset("A", fleetconfig.Scope{Robot: "r10"})}, robots)
	require.NoError(t, err)
	for want, changes := range map[string][]Assignment{
		"MAP: robot r01 gets different values": {unset("MAP", r01)},
		"Y: robot r01 gets different values":   {set("Y", "1", north), set("Y", "2", mk1)},
		`no robot named "r10"`:                 {set("C", "1", fleetconfig.Scope{Robot: "r10"})},
		"A is set twice":                       {set("A", "1", fleet), set("A", "2", fleet)},
		"TOKEN is a secret for fleet":          {set("TOKEN", "x", fleet)},
		"the limit is 16384":                   {set("A", strings.Repeat("x", 16385), fleet)},
	} {
		_, err := f.Edit(changes, robots)
		require.ErrorContains(t, err, want)
	}
}

func TestSecretsSurviveTheFile(t *testing.T) {
	owner, other := ed25519.NewKeyFromSeed(make([]byte, 32)), envelope.KeyOf(ed25519.NewKeyFromSeed([]byte(strings.Repeat("x", 32))))
	secret, err := fleetconfig.NewSecret("hunter2", []envelope.Key{envelope.KeyOf(owner)})
	require.NoError(t, err)
	change := set("TOKEN", "", north)
	change.Secret = secret
	f, err := parse(t, "labels:\n  site=north:\n    TOKEN: plain\n").Edit([]Assignment{change, set("A", "1", r01)}, robots)
	require.NoError(t, err)
	require.NotContains(t, string(f.Data), "plain")

	doc, problems := f.Document(robots)
	require.Empty(t, problems)
	again, err := New("g.yaml", doc, 7)
	require.NoError(t, err)
	require.EqualValues(t, 7, again.BasedOn)
	require.Empty(t, Compare(f.Values(), again.Values()))

	read := again.Entries[len(again.Entries)-1].Secret
	value, err := read.Open(owner)
	require.NoError(t, err)
	require.Equal(t, "hunter2", value)
	require.True(t, RecipientsOf(read).Are([]envelope.Key{envelope.KeyOf(owner)}))
	require.False(t, RecipientsOf(read).Are([]envelope.Key{other}))
	require.False(t, RecipientsOf(read).Are([]envelope.Key{envelope.KeyOf(owner), other}))
}

// Any valid value can be written to the sample. In any other file, an edit that succeeds has its effect.
func FuzzEdit(f *testing.F) {
	for _, value := range []string{"007", "", " a ", "a\n#b\r", "null", "“x”", "a\u00a0b", "- [", "\\\"'", "|"} {
		f.Add(sample, value)
	}
	f.Add(faulty, "x")
	f.Add("---\n{fleet: {A: 1}}\n...\n", "x")
	f.Fuzz(func(t *testing.T, text, value string) {
		file, err := Parse("f.yaml", []byte(text))
		if err != nil {
			return
		}
		change := set("A", value, r01)
		next, err := file.Edit([]Assignment{change}, robots)
		if err != nil {
			require.False(t, text == sample && change.Check() == nil, "%v", err)
			return
		}
		require.Contains(t, describe(parse(t, string(next.Data))), "A="+value+" for robot r01")
	})
}
