package scenario

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/sheet"
)

// maxTraceTitles limits how many rows, such as titles, may precede the header row of a trace file.
// Comments and blank lines do not count.
const maxTraceTitles = 100

// A traceLayout describes the rows of one trace file.
type traceLayout struct {
	delimiter      rune
	header         []string // nil if the file has none
	t, id, x, y, z traceColumn
	date           traceColumn // completes a t that is a time of day
	geographic     bool        // x and y are longitude and latitude
}

type traceColumn struct {
	number int     // from 1; 0 if the file lacks the column
	scale  float64 // converts to seconds, metres or degrees; 0 if the header has no unit
}

var (
	timeScales = map[string]float64{
		"s": 1, "sec": 1, "secs": 1, "seconds": 1, "ms": 1e-3, "milliseconds": 1e-3, "us": 1e-6,
		"µs": 1e-6, "usec": 1e-6, "ns": 1e-9, "min": 60, "minutes": 60, "h": 3600, "utc": 0,
		"days": secondsPerDay,
	}
	lengthScales = map[string]float64{
		"m": 1, "metres": 1, "meters": 1, "km": 1e3, "cm": 1e-2, "mm": 1e-3, "ft": 0.3048, "feet": 0.3048,
	}
	angleScales = map[string]float64{"deg": 1, "degrees": 1, "°": 1, "rad": 180 / math.Pi}

	bracketedUnit = regexp.MustCompile(`^(.*?)\s*[(\[](.*)[)\]]$`)
	suffixedUnit  = regexp.MustCompile(`^(.*?)(?: in |[ _/]+)([^ _/]+)$`)
	wordBreaks    = strings.NewReplacer(" ", "", "_", "", "-", "", ".", "")
	startsAsValue = regexp.MustCompile(`^[-+]?[.,]?\d`)

	errTraceHeader = errors.New("expected a header with the columns t, id, x and y, or t, id, lat and lon")
)

// findTraceLayout returns the layout of a trace file, the text of its data rows, and the number of
// lines above those rows. On an error, skipped is the number of lines above the faulty line.
func findTraceLayout(f sheet.File) (l *traceLayout, body string, skipped int, err error) {
	l = &traceLayout{delimiter: ','}
	l.t.number, l.id.number, l.x.number, l.y.number, l.z.number = 1, 2, 3, 4, 5
	var first []string // the first row of data, unless a header follows
	rest, lines, titles := f.Text, 0, 0
	for line := range strings.Lines(f.Text) {
		row, delimiter := splitTraceLine(strings.TrimLeft(line, "#%"), f.Separators)
		header, err := parseTraceHeader(row, delimiter)
		switch {
		case len(row) == 0:
		case line[0] == '#':
			if err == nil && first == nil { // numpy writes the header as a comment
				l = header
			}
		case err == nil:
			return header.withUnitsRow(rest[len(line):], lines+1)
		case !errors.Is(err, errTraceHeader):
			return nil, "", lines, err
		default:
			titles++
			if first == nil && (len(row) > 2 || startsAsValue.MatchString(row[0])) {
				first, l.delimiter, body, skipped = row, delimiter, rest, lines
			}
		}
		isData := line[0] != '#' && len(row) > 3 && delimiter != ' ' && startsAsValue.MatchString(row[0])
		if isData || titles > maxTraceTitles {
			break
		}
		rest, lines = rest[len(line):], lines+1
	}
	if titles > 0 && !startsAsValue.MatchString(l.t.in(first)) {
		return nil, "", skipped, errTraceHeader
	}
	return l, body, skipped, nil
}

// withUnitsRow checks whether body, the text below the header, starts with a row of units. If so,
// it adds the units to the layout and removes that row from body. Its results have the same meaning
// as those of findTraceLayout.
func (l *traceLayout) withUnitsRow(body string, skipped int) (*traceLayout, string, int, error) {
	line, rest, _ := strings.Cut(body, "\n")
	units, _ := sheet.Split(line, string(l.delimiter), func(cells []string) bool {
		return line[0] != '#' && !strings.ContainsAny(l.t.in(cells)+l.x.in(cells), "0123456789")
	})
	if units == nil {
		return l, body, skipped, nil // errors are reported with the data rows
	}
	header := slices.Clone(l.header)
	for i, unit := range units[:min(len(units), len(header))] {
		if unit = strings.Trim(unit, " ()[]-"); unit != "" {
			header[i] += " (" + unit + ")"
		}
	}
	l, err := parseTraceHeader(header, l.delimiter)
	if err != nil {
		return nil, "", skipped, err
	}
	return l, rest, skipped + 1, nil
}

// splitTraceLine splits a line at the first separator that yields at least three cells. It tries
// spaces last.
func splitTraceLine(line, separators string) (row []string, delimiter rune) {
	if strings.Trim(line, "\t;|, \r\n") == "" {
		return nil, ','
	}
	row, delimiter = sheet.Split(line, separators+" ", func(cells []string) bool {
		return len(trimCells(cells)) > 2 && !strings.HasSuffix(cells[0], ",")
	})
	if row == nil {
		return []string{line}, ','
	}
	return trimCells(row), delimiter
}

// parseTraceHeader returns the layout that a trace file's header row describes. It returns
// errTraceHeader if the row lacks a required column.
func parseTraceHeader(row []string, delimiter rune) (*traceLayout, error) {
	if len(row) < 4 {
		return nil, errTraceHeader
	}
	var errs []error
	find := func(names string, scales map[string]float64) traceColumn {
		c, err := findTraceColumn(row, strings.Fields(names), scales)
		errs = append(errs, err)
		return c
	}
	l := &traceLayout{delimiter: delimiter, header: row}
	l.t = find("t time timestamp stamp datetime epoch seconds", timeScales)
	l.date = find("date day", nil)
	l.id = find("id robot robotid robotname name node nodeid vehicle vehicleid", nil)
	l.x = find("x posx positionx east easting", lengthScales)
	l.y = find("y posy positiony north northing", lengthScales)
	l.z = find("z posz positionz alt altitude height elevation", lengthScales)
	if l.x.number == 0 || l.y.number == 0 {
		l.x, l.y = find("lon lng long longitude", angleScales), find("lat latitude", angleScales)
		l.geographic = true
	}
	if min(l.t.number, l.id.number, l.x.number, l.y.number) == 0 {
		return nil, errTraceHeader
	}
	return l, errors.Join(errs...)
}

// findTraceColumn finds the column called names[0] in a header row. If there is none, it finds the
// column that has any of the other names.
func findTraceColumn(row, names []string, scales map[string]float64) (c traceColumn, _ error) {
	for _, accepted := range [][]string{names[:1], names[1:]} {
		for i, cell := range row {
			name, unit := cutUnit(strings.ToLower(cell), scales)
			if !slices.Contains(accepted, wordBreaks.Replace(name)) {
				continue
			}
			if c.number > 0 {
				return c, fmt.Errorf("columns %d and %d both mean %s: rename or remove one",
					c.number, i+1, names[0])
			}
			scale, known := scales[unit]
			c = traceColumn{i + 1, scale}
			if unit != "" && scales != nil && !known {
				return c, fmt.Errorf("column %d: unknown unit %.20q: use s, m or deg", i+1, unit)
			}
		}
		if c.number > 0 {
			break
		}
	}
	return c, nil
}

// cutUnit splits a column heading such as "x (km)", "x [km]" or "x_km" into a name and a unit. A
// suffix that is not a known unit, as in "x_speed", stays part of the name.
func cutUnit(cell string, scales map[string]float64) (name, unit string) {
	if m := bracketedUnit.FindStringSubmatch(cell); m != nil {
		return m[1], strings.TrimSpace(m[2])
	}
	if m := suffixedUnit.FindStringSubmatch(cell); m != nil {
		if _, known := scales[m[2]]; known {
			return m[1], m[2]
		}
	}
	return cell, ""
}
