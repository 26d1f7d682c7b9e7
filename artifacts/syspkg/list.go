package syspkg

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// QueryFormat makes "dpkg-query --show" print what ParseList reads from a status file.
const QueryFormat = `Package: ${Package}\nStatus: ${Status}\nVersion: ${Version}\nProvides: ${Provides}\n\n`

// ErrNoPackages is returned by ParseList for a list without an installed package.
var ErrNoPackages = errors.New("it lists no installed package")

// ParseList returns the versions of the installed packages, as in System.Versions. It reads the output of
// "dpkg-query -W" or "dpkg -l", or dpkg's status file.
func ParseList(text string) (versions map[string]string, err error) {
	text = normalize(text)
	if strings.HasPrefix(strings.TrimSpace(text), "Package:") {
		versions = parseStatus(text)
	} else if versions, err = parseTable(text); err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, ErrNoPackages
	}
	return versions, nil
}

var colour = regexp.MustCompile("\x1b\\[[0-9;]*[mK]")

// normalize undoes what terminals and Windows do to a saved list.
func normalize(text string) string {
	return strings.ReplaceAll(colour.ReplaceAllString(string(human.Text([]byte(text))), ""), "\r\n", "\n")
}

// statusColumn matches the first column of "dpkg -l". Its second letter is the package's state.
var statusColumn = regexp.MustCompile(`^[uihrp][ncHUFWti]R?$`)

func parseTable(text string) (map[string]string, error) {
	versions, lines := map[string]string{}, strings.Split(text, "\n")
	header := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "+++-") })
	for i := header + 1; i < len(lines); i++ {
		f := strings.Fields(lines[i])
		if len(f) == 0 || f[0][0] == '#' || len(f) == 1 && strings.HasSuffix(lines[i], "\t") { // the latter is not installed
			continue
		}
		if len(f) > 2 && statusColumn.MatchString(f[0]) {
			if !strings.ContainsAny(f[0][1:2], "iWt") {
				continue
			}
			f = f[1:3]
		}
		name, _, _ := strings.Cut(f[0], ":")
		if len(f) != 2 || !ValidName(name) || CheckVersion(f[1]) != nil {
			return nil, fmt.Errorf("line %d: expected a package and its version, such as \"libproj25 9.3.0-1\", but found %.60q", i+1, lines[i])
		}
		versions[name] = f[1]
	}
	return versions, nil
}

// installedStanzas yields the fields of each installed package in a status file.
func installedStanzas(text string) iter.Seq[map[string]string] {
	return func(yield func(map[string]string) bool) {
		for stanza := range strings.SplitSeq(text, "\n\n") {
			field := map[string]string{}
			for line := range strings.Lines(stanza) {
				key, value, _ := strings.Cut(line, ":")
				field[key] = strings.TrimSpace(value)
			}
			state := field["Status"][strings.LastIndexByte(field["Status"], ' ')+1:]
			if (state == "installed" || strings.HasPrefix(state, "triggers-")) && ValidName(field["Package"]) && !yield(field) {
				return
			}
		}
	}
}

// parseStatus leaves out invalid names and versions, which dpkg tolerates.
func parseStatus(text string) map[string]string {
	versions := map[string]string{}
	for field := range installedStanzas(text) {
		if versions[field["Package"]] = field["Version"]; CheckVersion(field["Version"]) != nil {
			versions[field["Package"]] = ""
		}
		for provided := range strings.SplitSeq(field["Provides"], ",") {
			if p, err := ParseDeclaration(provided); err == nil && versions[p.Name] == "" {
				if versions[p.Name] = ""; len(p.Constraints) > 0 {
					versions[p.Name] = p.Constraints[0].Version
				}
			}
		}
	}
	return versions
}
