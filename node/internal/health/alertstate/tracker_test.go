package alertstate

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	pace  = Timing{MinInterval: 5 * time.Minute, ResolveAfter: time.Minute, FlapWindow: 2 * time.Hour}
)

// play runs a Tracker through the story of one condition, one character per minute: x holds, . is
// healthy, ? is unknown, - is unwatched, and | is a restart. It returns the notice of each minute:
// b (begun), o (over) or d (dropped).
func play(story string, after time.Duration) string {
	t, told := New(pace, nil), ""
	for i, c := range story {
		var holding []Condition
		switch c {
		case '|':
			t, told = New(pace, t.Notified()), told+" "
			continue
		case 'x':
			holding = []Condition{{Key: Key{Rule: "r"}, For: after}}
		}
		said := " "
		for _, n := range t.Step(start.Add(time.Duration(i)*time.Minute), holding, func(Key) Evaluation { return map[rune]Evaluation{'?': Unknown, '-': Unwatched}[c] }) {
			said = string(n.State[:1])
		}
		told += said
	}
	return strings.TrimRight(told, " ")
}

func TestNoticesForSequencesOfConditions(t *testing.T) {
	for _, c := range []struct {
		name        string
		after       time.Duration
		story, told string
	}{
		{"once, and again when it is over", 0,
			".xxxxxxxxxx....",
			" b          o"},
		{"not before its time", 3 * time.Minute,
			"xxx.xxx.xxxx",
			"           b"},
		{"time in which nobody can tell does not count", 3 * time.Minute,
			"xx?????xxx",
			"         b"},
		{"a short rest is no end", 0,
			"x.x.x.x.x.x..",
			"b           o"},
		{"who cannot be asked stays as it was", 0,
			"x????????.?.?..",
			"b             o"},
		{"a restart tells nothing again", 3 * time.Minute,
			"xxxx|xxxxxx|??..|...",
			"   b           o"},
		{"a restart counts the time anew", 3 * time.Minute,
			"xxx|xxxx",
			"       b"},
		{"what ends while the node is off is told", 0,
			"x|..",
			"b  o"},
		{"what nobody watches is not called over", 0,
			"xx--",
			"b d"},
		{"what ends before its turn is told all the same", 0,
			"x..x.........",
			"b o  b  o"},
		{"what comes back must stay away for longer, until it is quiet", 0,
			strings.Repeat("xxx...", 20),
			"b   o b    ob"},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.told, play(c.story, c.after)) })
	}
}

func TestAlertsOfAHundredRobotsAreGrouped(t *testing.T) {
	tr := New(Timing{GroupWait: 15 * time.Second, MinInterval: 5 * time.Minute}, nil)
	var holding []Condition
	var counts []int
	for step := range 100 { // another robot falls silent every five seconds
		for range 2 {
			if len(holding) < 100 {
				holding = append(holding, Condition{Key: Key{Rule: "silent", Member: fmt.Sprint("r", len(holding))}})
			}
		}
		for _, n := range tr.Step(start.Add(time.Duration(step)*10*time.Second), holding, nil) {
			counts = append(counts, len(n.Alerts))
		}
	}
	require.Equal(t, []int{6, 60, 34}, counts)
}

func TestActiveAlertsAreBounded(t *testing.T) {
	tr := New(Timing{}, nil)
	var holding []Condition
	for i := range Max + 3 {
		holding = append(holding, Condition{Key: Key{Rule: "r", Name: fmt.Sprint(i)}})
	}
	well := func(Key) Evaluation { return Healthy }
	tr.Step(start, holding, well)
	require.Len(t, tr.Active(), Max)
	require.Equal(t, 3, tr.Overflow())
	tr.Step(start, holding[3:], well)
	require.Len(t, tr.Step(start, holding[3:], well)[0].Alerts, 3, "they are taken up when there is room")
	require.Zero(t, tr.Overflow())
}

// For any input, including restarts, firing and resolved notices alternate, and the last notice
// matches the final state.
func TestFiringAndResolvedNoticesAlternate(t *testing.T) {
	for seed := range uint64(50) {
		r, pace := rand.New(rand.NewPCG(seed, 0)), Timing{GroupWait: time.Minute, MinInterval: 5 * time.Minute, ResolveAfter: time.Minute, FlapWindow: time.Hour}
		tr, known, state := New(pace, nil), map[Key]bool{}, [6]int{}
		keyOf := func(i int) Key { return Key{Rule: fmt.Sprint(i % 2), Member: string(rune('0' + i))} }
		for step := range 600 {
			var holding []Condition
			for i := range state {
				if step < 400 && r.IntN(6) == 0 {
					state[i] = r.IntN(4) // an Evaluation, or the condition holds
				}
				if state[i] == 3 {
					holding = append(holding, Condition{Key: keyOf(i), For: time.Duration(i) * time.Minute})
				}
			}
			if step < 400 && r.IntN(40) == 0 {
				tr = New(pace, tr.Notified())
			}
			for _, n := range tr.Step(start.Add(time.Duration(step)*time.Minute), holding, func(k Key) Evaluation { return Evaluation(state[k.Member[0]-'0']) }) {
				for _, a := range n.Alerts {
					require.NotEqual(t, n.State == Begun, known[a.Key], "seed %d, step %d: %v", seed, step, n)
					known[a.Key] = n.State == Begun
				}
			}
		}
		for i, s := range state {
			if s != int(Unknown) {
				require.Equal(t, s == 3, known[keyOf(i)], "seed %d, key %d", seed, i)
			}
		}
	}
}
