package operator

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// versionWarning warns if a newly built release has a lower version than the active release, as
// when the pipeline of an old branch ends late. A rollout of an earlier release is deliberate.
func (p *Draft) versionWarning() string {
	to, from := p.Plan.Release, p.Plan.From
	if to.Counter <= from.Counter || !sortsBelow(to.Version, from.Version) {
		return ""
	}
	return fmt.Sprintf("version %s is lower than the active version %s, and will replace it: check that this is the right build", to.Version, from.Version)
}

var (
	// commitHash matches an abbreviated or full commit hash, as in 1.2-5-g3fa9c1d.
	commitHash = regexp.MustCompile(`(^|[-._])g?[0-9a-f]{6,}($|[-._])`)
	// versionParts matches a prefix, dotted numbers, and a suffix without build metadata.
	versionParts = regexp.MustCompile(`^(\D*?)v?(\d+(?:\.\d+)*)([^+]*)`)
	// dayFirst matches dates such as 28.05.2026, whose order cannot be known.
	dayFirst     = regexp.MustCompile(`^\d\d[-.]\d\d[-.]20\d\d`)
	preRelease   = regexp.MustCompile(`^(~|[-._]?(dev|snapshot|alpha|beta|pre|rc|[ab]\d))`)
	versionToken = regexp.MustCompile(`\d+|[a-z]+`)
)

// A version is a parsed version string.
type version struct {
	prefix  string
	numbers []string
	pre     bool
	suffix  []string // words and numbers
}

func parseVersion(text string) (v version, ok bool) {
	text = commitHash.ReplaceAllStringFunc(strings.ToLower(text), func(hash string) string {
		if strings.ContainsAny(hash, "abcdefg") {
			return "+" // like build metadata, it has no order
		}
		return hash
	})
	m := versionParts.FindStringSubmatch(text)
	if m == nil || strings.Contains(m[1], "+") || dayFirst.MatchString(text) {
		return v, false
	}
	return version{m[1], strings.Split(m[2], "."), preRelease.MatchString(m[3]), versionToken.FindAllString(m[3], -1)}, true
}

// isSerial reports whether v is one long number: a date, a timestamp, or a hash without letters.
func (v version) isSerial() bool { return len(v.numbers) == 1 && len(v.numbers[0]) > 6 }

// sortsBelow reports whether version a is clearly lower than version b. It follows semantic
// versioning, and compares other numbers naturally. Versions of different schemes have no order.
func sortsBelow(a, b string) bool {
	x, xok := parseVersion(a)
	y, yok := parseVersion(b)
	if !xok || !yok || x.prefix != y.prefix || x.isSerial() != y.isSerial() {
		return false
	}
	zeros := slices.Repeat([]string{"0"}, max(len(x.numbers), len(y.numbers)))
	if c := slices.CompareFunc(append(x.numbers, zeros[len(x.numbers):]...), append(y.numbers, zeros[len(y.numbers):]...), compareDigits); c != 0 {
		return c < 0
	}
	if x.pre != y.pre {
		return x.pre
	}
	stages := []string{"dev", "snapshot", "a", "alpha", "b", "beta", "pre", "rc"}
	for i := range min(len(x.suffix), len(y.suffix)) {
		s, t := x.suffix[i], y.suffix[i]
		switch {
		case s == t:
		case s[0] <= '9' && t[0] <= '9':
			if c := compareDigits(s, t); c != 0 {
				return c < 0
			}
		default:
			return slices.Contains(stages, s) && slices.Index(stages, s) < slices.Index(stages, t)
		}
	}
	return false
}

// compareDigits compares two decimal numbers of any length.
func compareDigits(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}
