// Package sheet reads CSV files as spreadsheets save them and as people type them.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package sheet

import (
	"encoding/csv"
	"errors"
	"iter"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/starling-swarm/starling/artifacts/human"
)

// A File is the decoded content of a CSV file.
type File struct {
	// Text is in UTF-8, and has the line numbers of the file.
	Text string
	// Separators lists the possible separators. Those that also occur inside cells come last.
	Separators string
	// Windows1252 is true if the file is not UTF-8 or UTF-16, so that its encoding is a guess.
	Windows1252 bool
}

// separatorLine matches Excel's first line "sep=;".
var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([,;\t|])"?[,;\t|]*\r?\n`)

// Decode determines the encoding of a CSV file. It keeps special spaces, which may be part of a value.
func Decode(data []byte) (File, error) {
	if head := string(data[:min(len(data), 4)]); head == "PK\x03\x04" || head == "\xd0\xcf\x11\xe0" {
		return File{}, errors.New("this is a workbook or an archive: save the sheet as CSV")
	}
	f := File{Text: human.ExactText(data), Separators: "\t;|,"}
	if f.Windows1252 = !utf8.ValidString(f.Text); f.Windows1252 {
		var out strings.Builder
		for _, b := range []byte(f.Text) {
			out.WriteRune(charmap.Windows1252.DecodeByte(b))
		}
		f.Text = out.String()
	}
	// external text: the first line of a spreadsheet's CSV file
	if m := separatorLine.FindStringSubmatch(f.Text); m != nil {
		f.Text, f.Separators = f.Text[len(m[0])-1:], m[1]
	}
	return f, nil
}

// Split splits one line at the first of the separators that yields acceptable cells. It returns nil
// cells if there is no such separator.
func Split(line, separators string, accept func(cells []string) bool) (cells []string, separator rune) {
	for _, separator := range separators {
		for row, err := range Rows(line, separator, 0) {
			if err == nil && accept(row.Cells) {
				return row.Cells, separator
			}
		}
	}
	return nil, 0
}

// A Row is a record that starts on the given line, counted from 1.
type Row struct {
	Line  int
	Cells []string
}

var errQuote = errors.New(`a quote is misplaced or not closed: put the whole cell in quotes, and write "" for a quote inside it`)

// Rows returns the rows of text that are not empty. It trims the spaces around cells without quotes,
// and skips lines that start with comment, unless that is 0. An error ends the sequence, and comes
// with the line of the faulty row.
func Rows(text string, separator, comment rune) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma, r.Comment, r.FieldsPerRecord = separator, comment, -1
		r.TrimLeadingSpace = separator != '\t' // it would drop empty cells
		rest, restLine := text, 1
		for {
			cells, err := r.Read()
			if bad, ok := errors.AsType[*csv.ParseError](err); ok {
				yield(Row{Line: bad.StartLine}, errQuote)
			}
			if err != nil { // otherwise io.EOF, because the text is in memory
				return
			}
			empty := true
			for i := range cells {
				line, column := r.FieldPos(i)
				for ; restLine < line; restLine++ {
					_, rest, _ = strings.Cut(rest, "\n")
				}
				if !strings.HasPrefix(rest[min(column-1, len(rest)):], `"`) {
					cells[i] = strings.TrimSpace(cells[i])
				}
				empty = empty && cells[i] == ""
			}
			if line, _ := r.FieldPos(0); !empty && !yield(Row{line, cells}, nil) {
				return
			}
		}
	}
}
