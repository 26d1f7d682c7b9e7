package yamlfile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

// maxProblems bounds the problems reported for one document. Later problems often follow from the
// first few.
const maxProblems = 20

// A Problem is one error in a document.
type Problem struct {
	File string
	// Line and Column count from 1, and columns count characters. Both are 0 for a struct that was
	// not decoded from a document.
	Line, Column int
	Path         string // such as faults[2].pick; may be empty
	Message      string
	Source       string // the text of the line, without its line end
}

// Error returns the position, the message, the line, and a caret under the column:
//
//	demo.yaml:3:1: unknown field "sede"; did you mean seed?
//	    3 | sede: 4
//	      | ^
func (p *Problem) Error() string {
	if p.Line == 0 {
		return fmt.Sprintf("%s: %s: %s", p.File, p.Path, p.Message)
	}
	place := strings.TrimPrefix(fmt.Sprintf("%s:%d:%d: ", p.File, p.Line, p.Column), ":")
	head := human.Printable(fmt.Sprintf("%s%.1000s", place, p.Message))
	if p.Source == "" {
		return head
	}
	line := []rune(strings.ReplaceAll(p.Source, "\t", " "))
	at := min(max(p.Column-1, 0), len(line))
	before := human.Printable(string(line[max(at-width, 0):at]))
	rest := human.Printable(string(line[at:min(at+width, len(line))]))
	indent := strings.Repeat(" ", utf8.RuneCountInString(before))
	return fmt.Sprintf("%s\n%5d | %s%s\n      | %s^", head, p.Line, before, rest, indent)
}

// A Document records the source positions of a decoded struct's values.
type Document struct {
	File    string
	typed   []byte // the file before any repair
	lines   []string
	root    *node
	changed []string
	unused  []position // anchors of plain scalars that have no alias, which Strict rejects
}

func (doc *Document) problem(line, col int, format string, args ...any) *Problem {
	line = min(max(line, 1), max(len(doc.lines), 1))
	p := &Problem{File: doc.File, Line: line, Message: fmt.Sprintf(format, args...)}
	if line <= len(doc.lines) {
		p.Source = strings.TrimRight(doc.lines[line-1], "\r")
	}
	p.Column = min(max(col, 1), utf8.RuneCountInString(p.Source)+1)
	return p
}

// At returns a Problem with the source position of the value that path names. If the document does
// not contain that value, At uses the position of its nearest ancestor.
func (doc *Document) At(path, message string) *Problem {
	if doc == nil || doc.root == nil {
		return &Problem{File: "scenario", Path: path, Message: message}
	}
	at, _ := locate(doc.root, path)
	p := doc.problem(at.line, at.col, "%s", message)
	p.Path = path
	return p
}

// AtKeys is like At, but takes the path as a list of keys and list indexes, so that keys may
// contain dots. It follows the path as far as it exists in the document, and returns a Problem at
// that position. It returns nil if even the first key is missing.
func (doc *Document) AtKeys(keys []string, message string) *Problem {
	var at *node
	n := doc.root
	for _, key := range keys {
		if i := n.index(key); i >= 0 {
			at, n = n.entries[i].key, n.entries[i].value
		} else if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(n.items) {
			at, n = n.items[i], n.items[i]
		} else {
			break
		}
	}
	if at == nil {
		return nil
	}
	return doc.problem(at.line, at.col, "%s", message)
}

// Text returns the scalar at path as it was typed, or "".
func (doc *Document) Text(path string) string {
	if n, whole := locate(doc.root, path); whole {
		return n.text
	}
	return ""
}

// Has reports whether the document has a value at path.
func (doc *Document) Has(path string) bool {
	_, whole := locate(doc.root, path)
	return whole
}

// HasKeys is like Has, but takes the path as a list of keys, so that keys may contain dots.
func (doc *Document) HasKeys(keys []string) bool {
	n := doc.root
	for _, key := range keys {
		i := n.index(key)
		if i < 0 {
			return false
		}
		n = n.entries[i].value
	}
	return true
}

// locate follows path from n as far as possible, and reports whether it reached the end.
func locate(n *node, path string) (at *node, whole bool) {
	for path != "" {
		var next *node
		if rest, ok := strings.CutPrefix(path, "["); ok {
			index, after, _ := strings.Cut(rest, "]")
			path = after
			if i, err := strconv.Atoi(index); err == nil && i >= 0 && i < len(n.items) {
				next = n.items[i]
			} else if n.kind != list {
				continue // a single item without brackets
			}
		} else {
			path = strings.TrimPrefix(path, ".")
			end := strings.IndexAny(path, ".[")
			if end < 0 {
				end = len(path)
			}
			next, path = n.get(path[:end]), path[end:]
		}
		if next == nil {
			return n, false
		}
		n = next
	}
	return n, true
}

// Join combines at most maxProblems problems into one error. It returns nil for an empty list.
func Join(list []*Problem) error {
	var errs []error
	for i, p := range list {
		if i == maxProblems {
			errs = append(errs, fmt.Errorf("%s: and %d more", p.File, len(list)-i))
			break
		}
		errs = append(errs, p)
	}
	return errors.Join(errs...)
}
