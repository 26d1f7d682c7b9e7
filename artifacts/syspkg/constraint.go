package syspkg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"pault.ag/go/debian/version"
)

// A Constraint limits the version of a package, as in Debian's Depends field.
type Constraint struct {
	Relation string `json:"relation"` // <<, <=, =, >= or >>
	Version  string `json:"version"`
}

// relations maps each relation to the results of a comparison that satisfy it.
var relations = map[string][]int{"<<": {-1}, "<=": {-1, 0}, "=": {0}, ">=": {0, 1}, ">>": {1}}

func (c Constraint) String() string { return c.Relation + " " + c.Version }

// Allows reports whether the version v satisfies c in dpkg's ordering. An invalid version does not.
func (c Constraint) Allows(v string) bool {
	have, err := version.Parse(v)
	want, invalid := version.Parse(c.Version)
	return err == nil && invalid == nil && slices.Contains(relations[c.Relation], max(-1, min(version.Compare(have, want), 1)))
}

func (c Constraint) check() error {
	if relations[c.Relation] == nil {
		return fmt.Errorf("unknown relation %q: expected <<, <=, =, >= or >>", c.Relation)
	}
	return CheckVersion(c.Version)
}

var versionPattern = regexp.MustCompile(`^[0-9][A-Za-z0-9.+~:-]{0,127}$`)

// CheckVersion returns an error unless v is a Debian version.
func CheckVersion(v string) error {
	if _, err := version.Parse(v); err != nil || !versionPattern.MatchString(v) {
		return fmt.Errorf("%q is not a Debian version, such as 9.3 or 1:9.3.0-2", v)
	}
	return nil
}

var declarationPattern = regexp.MustCompile(`^([^\s(<=>!~^]+)\s*(?:\(\s*([<=>!~^]+)\s*([^\s()]+)\s*\)|([<=>!~^]+)\s*([^\s()]+))?$`)

// architecture matches the suffix with which dpkg prints some names, as in libproj25:arm64.
var architecture = regexp.MustCompile(`:[a-z][a-z0-9]*$`)

// ParseDeclaration reads a package as users list it: "gpsd", "libproj25 >= 9.3" or "libproj25 (>= 9.3)".
// Unlike in old Debian packages, < and > are strict.
func ParseDeclaration(text string) (Package, error) {
	m := declarationPattern.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return Package{}, fmt.Errorf("%q: expected one package with at most one constraint, such as \"libproj25 >= 9.3\"; for a range, list the package twice", text)
	}
	m[1] = architecture.ReplaceAllString(m[1], "")
	if !ValidName(m[1]) || strings.HasSuffix(m[1], ".so") || strings.Contains(m[1], ".so.") {
		return Package{}, fmt.Errorf("%q is not the name of a Debian package; \"dpkg -S FILE\" shows the package of a file", m[1])
	}
	p := Package{Name: m[1], Listed: true}
	c := Constraint{m[2] + m[4], m[3] + m[5]}
	switch c.Relation {
	case "":
		return p, nil
	case "<", ">":
		c.Relation += c.Relation
	case "==":
		c.Relation = "="
	}
	if err := c.check(); err != nil {
		return Package{}, fmt.Errorf("%s: %w", p.Name, err)
	}
	p.Constraints = []Constraint{c}
	return p, nil
}
