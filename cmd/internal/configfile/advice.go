package configfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/sheet"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

var (
	envLine  = regexp.MustCompile(`^(export +)?[A-Za-z_]\w*=`)
	yamlLine = regexp.MustCompile(`^([\w-]+:( |$)|---$|[{\[])`)
	// variableLine matches a value at the top level of a YAML file.
	variableLine = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*: `)
)

// envAdvice does not quote the file, which often holds passwords.
const envAdvice = "this is a .env file with lines of the form NAME=VALUE: enter its settings with starling config set, and its passwords with starling secret set"

// firstLine returns the first line that is neither empty nor a comment, and its number.
func firstLine(text string) (line string, number int) {
	for line := range strings.Lines(text) {
		number++
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return line, number
		}
	}
	return "", 1
}

// explainSource replaces the error of a source file if the file is of another kind, and adds advice if
// it has a common mistake in its layout.
func explainSource(path string, data []byte, err error) error {
	f, workbook := sheet.Decode(data)
	line, number := firstLine(f.Text)
	header, _ := sheet.Split(line, f.Separators, func(cells []string) bool { return robotColumn(cells) >= 0 })
	p, _ := errors.AsType[*yamlfile.Problem](err)
	switch {
	case workbook != nil || header != nil && !yamlLine.MatchString(line):
		return fmt.Errorf("%s is a spreadsheet, but the source file is YAML: to copy the values of a CSV file, run: starling config import FILE.csv", path)
	case envLine.MatchString(line):
		return fmt.Errorf("%s:%d: %s", path, number, envAdvice)
	case p == nil:
	case envLine.MatchString(strings.TrimLeft(p.Source, " -")):
		return fmt.Errorf("%w\nwrite NAME: VALUE instead of NAME=VALUE", err)
	case variableLine.MatchString(p.Source):
		return fmt.Errorf("%w\na variable needs a scope: indent it below \"fleet:\", or below a robot or a label", err)
	}
	return err
}

// Misread warns about the values that YAML reads in a way that their author probably did not intend.
// It omits the values that the changes replace or remove.
func (f *File) Misread(changes []fleetconfig.Change) (warnings []string) {
	replaced, skipped := map[id]bool{}, map[int]bool{}
	for _, c := range changes {
		if c.Old != nil {
			replaced[idOf(c.Old)] = true
		}
	}
	for _, e := range f.Entries {
		skipped[e.line] = replaced[idOf(&e.Entry)]
	}
	for _, p := range f.doc.Misread() {
		if !skipped[p.Line] {
			warnings = append(warnings, fmt.Sprintf("%s:%d: %s: %s", p.File, p.Line, human.Printable(p.Path), p.Message))
		}
	}
	return human.Shorten(warnings, maxProblems)
}

// reference matches what a shell would expand: $PATH, ${home} and a leading ~/.
var reference = regexp.MustCompile(`\$[A-Z][A-Z0-9_]+\b|\$\{\w+[^}\s]*\}|^~/`)

// Unexpanded warns once about each variable whose new value seems to refer to another variable.
func Unexpanded(changes []fleetconfig.Change) (warnings []string) {
	var names []string
	for _, c := range changes {
		if c.New == nil || slices.Contains(names, c.Name) {
			continue
		}
		if ref := reference.FindString(c.New.Value); ref != "" {
			names = append(names, c.Name)
			warnings = append(warnings, fmt.Sprintf("%s contains %s, which is not expanded: programs receive the value exactly as it is written; if you meant a reference, write the complete value", c.Name, human.Printable(ref)))
		}
	}
	return human.Shorten(warnings, maxProblems)
}
