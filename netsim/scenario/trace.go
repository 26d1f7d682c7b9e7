package scenario

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MaxTraceBytes bounds a trace file.
	MaxTraceBytes = 128 << 20
	// maxTraceLines bounds its data rows.
	maxTraceLines = 1_000_000
	// maxTraceLineBytes bounds one line, and thereby the number of columns.
	maxTraceLineBytes = 64 << 10
	// maxTraceKilometres bounds the distance of a geographic position from the origin.
	maxTraceKilometres = 500

	metresPerDegree = 6_371_000 * math.Pi / 180 // at the Earth's mean radius
)

// A Trace is where robots were, by name, as logged in the field or drawn by another
// simulator.
type Trace map[string][]Knot

// ParseTrace reads a CSV file of positions, as described under "Mobility traces" in netsim's
// README. Without a header, the columns are t,id,x,y and optionally z: seconds, a robot's name,
// and metres. name identifies the file in errors.
func ParseTrace(name string, r io.Reader) (Trace, error) {
	var set traceSet
	trace, err := set.read(name, r)
	set.startAtZero()
	return trace, err
}

// Traces reads the trace files of all groups, and returns them by file name. Timestamps and
// geographic positions have one origin across the files. files may be nil if there are no traces.
func (s *Scenario) Traces(files fs.FS) (map[string]Trace, error) {
	var set traceSet
	traces := map[string]Trace{}
	for i := range s.Fleet {
		name := s.Fleet[i].Mobility.Trace
		if name == "" || traces[name] != nil {
			continue
		}
		if files == nil {
			return nil, fmt.Errorf("%w: it names the trace %s, and no files were given with it",
				ErrScenario, name)
		}
		f, err := files.Open(name)
		if err != nil {
			return nil, fmt.Errorf("read the trace: %w", err)
		}
		traces[name], err = set.read(name, f)
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}
	set.startAtZero()
	return traces, nil
}

// A traceSet converts the absolute times and positions of trace files to a common frame.
type traceSet struct {
	origin  *Point   // longitude, latitude and altitude of the first geographic position
	stamped [][]Knot // tracks with timestamps instead of elapsed times
}

func (s *traceSet) read(name string, r io.Reader) (Trace, error) {
	data, err := bounded.Read(r, name, "a mobility trace", MaxTraceBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrScenario, err)
	}
	trace, line, err := s.parse(human.Text(data))
	if err != nil {
		return nil, fmt.Errorf("%w: %s:%d: %w", ErrScenario, name, line, err)
	}
	return trace, nil
}

// parse returns the trace, or an error and its line number.
func (s *traceSet) parse(text []byte) (_ Trace, line int, _ error) {
	for l := range bytes.Lines(text) {
		if line++; len(l) > maxTraceLineBytes {
			return nil, line, fmt.Errorf("the line exceeds %d KiB: check that this is a CSV file",
				maxTraceLineBytes>>10)
		}
		if cell := spreadsheetError.FindSubmatch(l); cell != nil { // it would pass for a comment
			return nil, line, fmt.Errorf("column 1 is %s: correct the formula, or widen the column", cell[1])
		}
	}
	layout, body, skipped, err := findTraceLayout(text)
	if err != nil {
		return nil, skipped + 1, err
	}
	rows, cells, trace := newTraceCSV(body, layout.delimiter), traceCells{layout: layout}, Trace{}
	for n := 0; ; {
		row, err := rows.Read()
		if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, skipped + syntax.StartLine, syntax.Err
		} else if err != nil { // io.EOF: the text is in memory
			break
		}
		line, _ = rows.FieldPos(0)
		line += skipped
		if row = trimCells(row); len(row) == 0 || slices.Equal(row, layout.header) {
			continue
		}
		if n++; n > maxTraceLines {
			return nil, line, fmt.Errorf("more than %d rows: lower the sample rate", maxTraceLines)
		}
		id, k, err := cells.waypoint(row, line)
		if err == nil && layout.geographic {
			k.To, err = s.project(k.To)
		}
		if err != nil {
			return nil, line, err
		}
		if track := trace[id]; len(track) > 0 && track[len(track)-1].At >= k.At {
			return nil, line, fmt.Errorf("the time of %.40q does not increase: "+
				"sort the rows by time and remove duplicates", id)
		}
		trace[id] = append(trace[id], k)
	}
	if cells.ambiguousLine > 0 && !cells.decimalComma {
		return nil, cells.ambiguousLine, errSeparators
	}
	if cells.elapsed && layout.t.scale == 0 && hasSerialDates(trace) {
		return nil, skipped + 1, errors.New("the times look like a spreadsheet's day numbers: " +
			"name the column t_days, or t_s if they are seconds")
	}
	if cells.stamped {
		for _, track := range trace {
			s.stamped = append(s.stamped, track)
		}
	}
	return trace, 0, nil
}

func newTraceCSV(text []byte, delimiter rune) *csv.Reader {
	rows := csv.NewReader(bytes.NewReader(text))
	rows.Comma, rows.Comment, rows.FieldsPerRecord = delimiter, '#', -1
	rows.TrimLeadingSpace = delimiter != '\t' // it would drop empty cells
	return rows
}

// trimCells removes the spaces around cells, and the empty cells at the end of the row.
func trimCells(row []string) []string {
	end := 0
	for i := range row {
		if row[i] = strings.TrimSpace(row[i]); row[i] != "" {
			end = i + 1
		}
	}
	return row[:end]
}

// project converts longitude, latitude and altitude to metres east of, north of and above the
// origin, with an equirectangular projection.
func (s *traceSet) project(p Point) (Point, error) {
	if math.Abs(p.Y) > 90 || math.Abs(p.X) > 360 {
		return p, fmt.Errorf("latitude %g or longitude %g is out of range: use degrees", p.Y, p.X)
	}
	if s.origin == nil {
		s.origin = &p
	}
	d := p.minus(*s.origin)
	d.X = math.Remainder(d.X, 360) * metresPerDegree * math.Cos(s.origin.Y*math.Pi/180)
	d.Y *= metresPerDegree
	if math.Hypot(d.X, d.Y) > maxTraceKilometres*1000 {
		return d, fmt.Errorf("the position is more than %d km from the first one: "+
			"remove rows without a GPS fix", maxTraceKilometres)
	}
	return d, nil
}

// startAtZero makes the earliest timestamp the start of the run.
func (s *traceSet) startAtZero() {
	start := time.Duration(math.MaxInt64)
	for _, track := range s.stamped {
		start = min(start, track[0].At)
	}
	for _, track := range s.stamped {
		for i := range track {
			track[i].At -= start
		}
	}
}
