package configfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/sheet"
	"github.com/starling-swarm/starling/gossip/member"
)

// MaxCSVBytes bounds a CSV file. It leaves room for UTF-16 and for empty cells.
const MaxCSVBytes = 16 << 20

// maxWarnedRobots is the number of robots that a warning about a column names.
const maxWarnedRobots = 8

// robotHeaders are the accepted headers of the column that names the robots. Only the first may be
// in any column, because the others are plausible names of variables.
var robotHeaders = []string{"robot", "robots", "name", "node", "host", "hostname", "id", "robot name", "robot_name"}

// Import returns the file with the values of a CSV file, which has a row for each robot and a column
// for each variable. An empty cell removes the robot's own value. If component is not empty, the
// values apply only to that component. Like [File.Edit], Import reports all problems at once.
func (f *File) Import(path string, data []byte, component string, robots []member.Member) (next *File, warnings []string, err error) {
	t := &table{path: path, component: component, robots: namesOf(robots), rows: map[string]int{}}
	t.read(data)
	secrets := f.secrets()
	changes := slices.DeleteFunc(slices.Clone(t.changes), func(c Assignment) bool { return c.Remove && secrets[idOf(&c.Entry.Entry)] })
	if problems := append(t.problems, f.check(changes, robots)...); len(problems) > 0 {
		return nil, nil, problems
	}
	next, err = f.rewrite(changes, f.BasedOn)
	return next, append(t.warnings, t.formatWarnings()...), err
}

// A table turns the rows of a CSV file into changes.
type table struct {
	path, component string
	robots          []string // sorted

	robotColumn int
	headers     []string       // nil until the header row is found
	width       int            // the number of columns up to the last one with a header
	skipped     map[int]bool   // the columns whose header has a problem
	rows        map[string]int // the line of each robot

	transposed int      // a line up to the header row that names robots in its columns, or 0
	longRows   []string // the lines that have more cells than the header row

	changes  []Assignment
	problems Problems
	warnings []string
}

func (t *table) source(line int) string { return fmt.Sprintf("%s:%d", t.path, line) }

func (t *table) bad(line int, format string, args ...any) {
	t.problems = append(t.problems, Problem{Source: t.source(line), Text: fmt.Sprintf(format, args...)})
}

func (t *table) read(data []byte) {
	f, err := sheet.Decode(data)
	if err != nil {
		t.bad(1, "%v", err)
		return
	}
	if f.Windows1252 {
		t.warnings = append(t.warnings, t.path+" is not UTF-8, and was read as Windows-1252; check the values with special characters")
	}
	t.readRows(f)
	if len(t.problems) > 0 {
		t.explain(f.Text)
	}
	if len(t.longRows) > 0 {
		t.warnings = append(t.warnings, fmt.Sprintf("%s has more cells than the header row on line %s; if a value contains the separator, it was split: put it in quotes",
			t.path, human.JoinFirst(t.longRows, maxWarnedRobots, ", ")))
	}
}

func (t *table) readRows(f sheet.File) {
	for row, err := range sheet.Rows(f.Text, t.headerSeparator(f), 0) {
		switch {
		case err != nil:
			t.bad(row.Line, "%v", err)
			return
		case t.headers == nil && isList(row.Cells):
			t.bad(row.Line, "the sheet has a row for each value, but %s; to set values for the whole fleet, use starling config set", expectedLayout)
			return
		case t.headers == nil:
			t.header(row.Line, row.Cells)
		case !strings.HasPrefix(row.Cells[0], "#") || t.robotColumn > 0:
			t.row(row.Line, row.Cells)
		}
	}
	switch {
	case t.headers == nil:
		t.bad(1, `found no header row: expected the column "robot" and a column for each variable, as in: robot,MAV_SYS_ID`)
	case len(t.rows) == 0 && len(t.problems) == 0:
		t.bad(1, "the file has no row for any robot")
	}
}

const expectedLayout = "it needs a row for each robot and a column for each variable, as in: robot,MAV_SYS_ID"

// explain replaces the problems with their common cause, if there is one.
func (t *table) explain(text string) {
	line, cause := human.Conflict(text)
	switch first, number := firstLine(text); {
	case line > 0:
	case len(t.rows) > 0:
		return
	case t.transposed > 0:
		line, cause = t.transposed, "the robots are in columns: transpose the sheet, because "+expectedLayout
	case t.headers == nil && envLine.MatchString(first):
		line, cause = number, envAdvice
	case t.headers == nil && yamlLine.MatchString(first):
		line, cause = number, "this is YAML or JSON, not CSV; to use it as the source file, run: starling config diff -f FILE"
	default:
		return
	}
	t.problems = nil
	t.bad(line, "%s", cause)
}

// isList reports whether cells is the header of a sheet that has the variables' names in one column,
// and their values in another.
func isList(cells []string) bool {
	has := func(words ...string) bool {
		return slices.ContainsFunc(cells, func(cell string) bool { return slices.Contains(words, human.Word(cell)) })
	}
	return has("value") && has("name", "variable", "key", "setting", "parameter")
}

// namesRobots reports whether cells is the header of a sheet that has a column for each robot.
func (t *table) namesRobots(cells []string) bool {
	isRobot := func(cell string) bool { return slices.Contains(t.robots, human.Word(cell)) }
	return !isRobot(cells[0]) && slices.ContainsFunc(cells[1:], isRobot)
}

// headerSeparator returns the separator of the first header row, which may be that of another layout.
func (t *table) headerSeparator(f sheet.File) rune {
	isHeader := func(cells []string) bool { return robotColumn(cells) >= 0 || isList(cells) || t.namesRobots(cells) }
	for line := range strings.Lines(f.Text) {
		if cells, separator := sheet.Split(line, f.Separators, isHeader); cells != nil {
			return separator
		}
	}
	return ','
}

// robotColumn returns the column of the robots' names, or -1 if cells is not a header row.
func robotColumn(cells []string) int {
	var filled []int
	for i, cell := range cells {
		if human.Trim(cell) != "" {
			filled = append(filled, i)
		}
	}
	if len(filled) < 2 { // such as a title
		return -1
	}
	if i := slices.IndexFunc(cells, func(cell string) bool { return human.Word(cell) == robotHeaders[0] }); i >= 0 {
		return i
	}
	if slices.Contains(robotHeaders, human.Word(strings.TrimPrefix(cells[filled[0]], "#"))) {
		return filled[0]
	}
	return -1
}

// header reads the header row, and ignores titles above it.
func (t *table) header(line int, cells []string) {
	if t.transposed == 0 && len(t.problems) == 0 && t.namesRobots(cells) {
		t.transposed = line
	}
	if t.robotColumn = robotColumn(cells); t.robotColumn < 0 {
		if slices.Contains(t.robots, human.Word(cells[0])) && len(t.problems) == 0 {
			t.bad(line, "expected the header row before the row of %s", human.Word(cells[0]))
		}
		return
	}
	t.skipped = map[int]bool{t.robotColumn: true}
	seen := map[string]int{}
	for i, cell := range cells {
		name := human.Trim(cell)
		if t.headers = append(t.headers, name); name == "" {
			continue
		}
		t.width = i + 1
		if first := seen[name]; first > 0 {
			t.skipped[i] = true
			t.bad(line, "columns %d and %d are both named %.60q: remove one", first, i+1, name)
		} else if err := (&fleetconfig.Entry{Name: name}).Check(); err != nil && i != t.robotColumn {
			t.skipped[i] = true
			t.bad(line, "column %d: %v", i+1, err)
		}
		seen[name] = cmp.Or(seen[name], i+1)
	}
}

// textFormula matches ="007", with which exports make a spreadsheet keep leading zeros.
var textFormula = regexp.MustCompile(`^="([^"]*)"$`)

func (t *table) row(line int, cells []string) {
	if len(cells) < t.width { // an empty cell would remove a value
		t.bad(line, "the row has %d of %d cells, and ends before the column %.60q: check that the file is complete and has one kind of separator; an empty cell needs its separator too",
			len(cells), t.width, t.headers[len(cells)])
		return
	}
	if len(cells) > len(t.headers) {
		t.longRows = append(t.longRows, strconv.Itoa(line))
	}
	for i := range cells {
		cells[i] = textFormula.ReplaceAllString(cells[i], "$1")
		if cells[i] != "" && (i >= len(t.headers) || t.headers[i] == "") {
			t.bad(line, "column %d has a value but no header: name the column, or put a value that contains the separator in quotes", i+1)
			return
		}
	}
	robot := human.Word(cells[t.robotColumn])
	switch _, known := slices.BinarySearch(t.robots, robot); {
	case robot == "":
		t.bad(line, "the row names no robot")
	case !known:
		p := unknownRobot(t.source(line), robot, t.robots)
		p.UnknownRobot = "" // the source file has nothing to clean up
		t.problems = append(t.problems, p)
	case t.rows[robot] > 0:
		t.bad(line, "%s appears twice, first on line %d: remove one row", robot, t.rows[robot])
	default:
		t.rows[robot] = line
		for i, name := range t.headers {
			if name != "" && !t.skipped[i] {
				t.cell(line, fleetconfig.Entry{Name: name, Value: cells[i], Robot: robot, Component: t.component})
			}
		}
	}
}

// formatted matches what spreadsheets make of numbers: 1,5 and 1,200.5 and 3.56938E+14 and #REF!.
var formatted = regexp.MustCompile(`^([-+]?[\d.]+,\d+(\.\d+)?|\d[.,]\d+E\+\d\d|#[A-Z/0]+[!?]|#N/A)$`)

// invisible lists the special spaces and zero-width characters that come with text from web pages.
const invisible = "\u00a0\u2007\u2009\u202f\u200b\u2060\ufeff"

func (t *table) cell(line int, e fleetconfig.Entry) {
	t.changes = append(t.changes, Assignment{Entry: Entry{Entry: e, Source: t.source(line)}, Remove: e.Value == ""})
}

// formatWarnings returns a warning for each column with values that a spreadsheet may have formatted.
func (t *table) formatWarnings() (warnings []string) {
	for _, name := range t.headers {
		var found []Assignment
		var robots []string
		for _, c := range t.changes {
			if c.Name == name && (formatted.MatchString(c.Value) || strings.ContainsAny(c.Value, invisible)) {
				found, robots = append(found, c), append(robots, c.Robot)
			}
		}
		if len(found) == 0 {
			continue
		}
		what, fix := "looks like a number or an error that a spreadsheet has formatted", "if that is wrong, format the column as text"
		if strings.ContainsAny(found[0].Value, invisible) {
			what, fix = "has a no-break space or an invisible character", "if that is wrong, type the value again"
		} else if strings.Contains(found[0].Value, ",") {
			what, fix = "has a comma", "if they expect a decimal point, format the column as text and write the numbers with a point"
		}
		warnings = append(warnings, fmt.Sprintf("%s: %s=%s %s (check the values for %s); programs receive the values unchanged, so %s",
			found[0].Source, name, human.Printable(human.Clip(found[0].Value, 60)), what, human.JoinFirst(robots, maxWarnedRobots, ", "), fix))
	}
	return warnings
}
