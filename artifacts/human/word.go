package human

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// quotes lists the typographic quotes that word processors and chat programs insert. They have no
// syntactic meaning.
const quotes = "“”„‟«»‘’‚‛"

// Trim removes spaces and typographic quotes around s, and replaces the full-width characters of
// East Asian keyboards with ASCII.
func Trim(s string) string {
	s = strings.Map(func(r rune) rune {
		if r > 0xff00 && r < 0xff5f {
			return r - 0xff00 + ' '
		}
		return r
	}, spaces.Replace(s))
	return strings.TrimSpace(strings.Trim(strings.TrimSpace(s), quotes))
}

// Word normalises a keyword such as lan or info by trimming it and converting it to lower case.
func Word(s string) string { return strings.ToLower(Trim(s)) }

// Bool parses true and false, yes and no, on and off. ok is false for any other text.
func Bool(s string) (is, ok bool) {
	switch Word(s) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}

// Key returns the element of keys that equals s, ignoring case and the difference between - and _.
// It returns "" if there is none.
func Key(s string, keys []string) string {
	same := func(s string) string { return strings.ReplaceAll(Word(s), "-", "_") }
	return lists.First(keys, func(k string) bool { return same(k) == same(s) })
}

// Nearest treats key as a misspelling and returns the element of words that was most likely
// intended. If no element is similar enough, it returns "".
func Nearest(key string, words []string) string {
	best, limit := "", max(1, (len(key)+3)/5)
	for _, w := range words {
		if d := editDistance(key, w); d <= limit {
			best, limit = w, d-1
		}
	}
	return best
}

// editDistance returns the number of substitutions, insertions, deletions and transpositions that
// turn a into b (optimal string alignment).
func editDistance(a, b string) int {
	var before []int
	last := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}

// Enum returns names[n] for the String method of an enumeration. For a value without a name, it returns
// the kind and the number, as in "phase 12".
func Enum[N ~uint8](n N, kind string, names ...string) string {
	if int(n) < len(names) {
		return names[n]
	}
	return fmt.Sprintf("%s %d", kind, uint8(n))
}
