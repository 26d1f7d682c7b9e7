package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Set edits the YAML file in data: it sets the key at path to value, and returns the result. value
// must be YAML on one line. Comments and layout are preserved. If the edit would change anything
// other than that key, Set fails.
func Set(data []byte, value string, path ...string) ([]byte, error) {
	if len(path) == 0 {
		return nil, errors.New("no key was specified")
	}
	doc, err := parse("", data, Lenient)
	if err != nil {
		return nil, err
	}
	// Find the deepest mapping that exists.
	parent, i := entry{value: doc.root}, doc.root.spelled(path[0])
	for len(path) > 1 && i >= 0 && parent.value.entries[i].value.kind != null {
		parent, path = parent.value.entries[i], path[1:]
		i = parent.value.spelled(path[0])
	}
	m := parent.value
	if m.kind != mapping {
		return nil, fmt.Errorf("line %d has %s instead of keys and values", m.line, m.describe())
	}
	for _, key := range slices.Backward(path[1:]) {
		value = "{" + Quote(key) + ": " + value + "}"
	}
	text := Quote(path[0]) + ": " + value
	added, err := parse("", []byte(text), Strict)
	if err != nil {
		return nil, err
	}
	if i >= 0 {
		doc.replaceValue(m.entries[i], value)
		m.entries[i].value = added.root.entries[0].value
	} else {
		doc.insert(parent, text)
		m.entries = append(m.entries, added.root.entries[0])
	}
	out := []byte(strings.Join(doc.lines, "\n"))
	if after, err := parse("", out, Lenient); err != nil || !equal(doc.root, after.root) {
		return nil, errors.New("the file's YAML layout cannot be edited safely")
	}
	if bytes.Contains(data, []byte("\r\n")) {
		out = bytes.ReplaceAll(out, []byte("\n"), []byte("\r\n"))
	}
	return out, nil
}

// spelled returns the position of key in n.entries, or -1. Unlike index, it also matches the
// alternative spellings of key that human.Key accepts.
func (n *node) spelled(key string) int {
	if i := n.index(key); i >= 0 {
		return i
	}
	return slices.IndexFunc(n.entries, func(e entry) bool { return human.Key(e.key.text, []string{key}) != "" })
}

// split returns the source line on which n starts, in two parts: the text before n, and the text
// from n on.
func (doc *Document) split(n *node) (before, rest string) {
	line := []rune(doc.lines[n.line-1])
	at := min(n.col-1, len(line))
	return string(line[:at]), string(line[at:])
}

var quotedScalar = regexp.MustCompile(`^("([^"\\]|\\.)*"|'([^']|'')*')`)

// replaceValue replaces a scalar that fits on one line.
func (doc *Document) replaceValue(e entry, value string) {
	before, rest := doc.split(e.value)
	switch {
	case e.value.kind == quoted:
		rest = value + rest[len(quotedScalar.FindString(rest)):]
	case e.value.kind == null && e.value.text == "": // positioned at its key
		rest = strings.Replace(rest, ":", ": "+value, 1)
	default:
		rest = value + strings.TrimPrefix(rest, e.value.text)
	}
	doc.lines[e.value.line-1] = before + rest
}

// insert adds text as a new entry to the mapping parent.value. It chooses a position that does not
// separate a comment from the line that the comment describes.
func (doc *Document) insert(parent entry, text string) {
	m := parent.value
	if m.flow {
		if len(m.entries) > 0 {
			text += ", "
		}
		before, rest := doc.split(m)
		doc.lines[m.line-1] = before + strings.Replace(rest, "{", "{"+text, 1)
		return
	}
	if len(m.entries) > 0 {
		text = strings.Repeat(" ", m.entries[0].key.col-1) + text
	}
	if parent.key != nil {
		doc.lines = slices.Insert(doc.lines, parent.key.line, text)
		return
	}
	if doc.lines[len(doc.lines)-1] != "" {
		doc.lines = append(doc.lines, "")
	}
	end := len(doc.lines) - 1
	if end > 0 && isDocumentEnd(doc.lines[end-1]) {
		end--
	}
	doc.lines = slices.Insert(doc.lines, end, text)
}

// equal compares values, ignoring layout and the order of keys.
func equal(a, b *node) bool {
	return b != nil && a.kind == b.kind && a.text == b.text &&
		slices.EqualFunc(a.items, b.items, equal) && len(a.entries) == len(b.entries) &&
		!slices.ContainsFunc(a.entries, func(e entry) bool { return !equal(e.value, b.get(e.key.text)) })
}
