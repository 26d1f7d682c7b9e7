package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// An Edit sets or removes the key at Path.
type Edit struct {
	Path []string
	// Value is YAML on one line. If it is empty, the key is removed, and so are the mappings
	// without comments that become empty.
	Value string
}

// Apply edits the YAML file in data, and returns the result. It keeps comments and the lines of
// other keys, but expands the aliases of an edited value, so that no other value changes. An edited
// mapping that is an alias or in braces is rewritten with one key per line. New keys are appended,
// but the top-level key last stays at the end. The file may be Large.
func Apply(data []byte, edits []Edit, last string) ([]byte, error) {
	return (&editor{last: last, large: true}).apply(data, edits)
}

// Set is like Apply for one value. It keeps braces, fails instead of expanding an alias, and also
// finds keys in the alternative spellings that human.Key accepts.
func Set(data []byte, value string, path ...string) ([]byte, error) {
	if strings.TrimSpace(value) == "" {
		value = " " // null
	}
	return (&editor{keepBraces: true, anySpelling: true}).apply(data, []Edit{{path, value}})
}

// An editor applies edits to a copy of a document's tree. It then changes the lines of the entries
// that differ, and verifies that the result has the edited tree.
type editor struct {
	keepBraces, anySpelling, large bool
	last                           string

	doc     *Document
	out     []string // by line number: the text that replaces the line, including line breaks
	changed changedValues
}

func (ed *editor) apply(data []byte, edits []Edit) (_ []byte, err error) {
	format := Format{Mode: Lenient, Large: ed.large}
	if ed.doc, err = format.parse("", data); err != nil {
		return nil, err
	}
	want := ed.doc.root.clone()
	for _, e := range edits {
		if err := ed.change(want, e); err != nil {
			return nil, err
		}
	}
	if n := len(ed.doc.lines); ed.doc.lines[n-1] == "" {
		ed.doc.lines = ed.doc.lines[:n-1]
	}
	ed.out, ed.changed = []string{""}, changedValues{}
	for _, line := range ed.doc.lines {
		ed.out = append(ed.out, line+"\n")
	}
	if ed.doc.root.flow {
		ed.patchBraces(ed.doc.root, want)
	} else {
		ed.patchBlock(ed.doc.root, want)
	}
	out := []byte(strings.Join(ed.out, ""))
	if lines, limit := bytes.Count(out, []byte("\n")), format.limits(); len(out) > limit.bytes || lines > limit.lines {
		return nil, fmt.Errorf("it would have %d bytes in %d lines, and the limits are %d bytes and %d lines", len(out), lines, limit.bytes, limit.lines)
	}
	after, err := format.parse("", out)
	if err == nil && len(after.unused) > 0 && len(ed.doc.unused) == 0 { // the edit has replaced an anchor's last alias
		out = withoutUnusedAnchors(out, after)
		after, err = format.parse("", out)
	}
	if err != nil || !equal(want, after.root) {
		return nil, errors.New("the edit would change other values, for example because of a YAML anchor")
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

// clone copies n and the mappings in it.
func (n *node) clone() *node {
	c := *n
	c.entries = slices.Clone(n.entries)
	for i := range c.entries {
		c.entries[i].value = c.entries[i].value.clone()
	}
	return &c
}

// change applies an edit to the mapping m. New nodes have no line.
func (ed *editor) change(m *node, e Edit) error {
	if len(e.Path) == 0 {
		return errors.New("no key was specified")
	}
	if m.kind != mapping && m.kind != null {
		return fmt.Errorf("line %d has %s instead of keys and values", m.line, m.describe())
	}
	key, rest := e.Path[0], Edit{e.Path[1:], e.Value}
	i := m.index(key)
	if ed.anySpelling {
		i = m.spelled(key)
	}
	if i < 0 && e.Value == "" {
		return nil
	} else if i < 0 {
		if i = len(m.entries); i > 1 && m.col == 1 && m.entries[i-1].key.text == ed.last {
			i--
		}
		m.kind, m.text, m.entries = mapping, "", slices.Insert(m.entries, i, newEntry(key, &node{}))
	}
	switch child := &m.entries[i]; {
	case len(rest.Path) > 0:
		if err := ed.change(child.value, rest); err != nil || len(child.value.entries) > 0 || ed.hasComment(child.key) {
			return err
		}
	case e.Value != "":
		doc, err := Format{}.parse("", []byte("key: "+e.Value))
		if err == nil {
			child.value = doc.root.entries[0].value
			child.value.source = e.Value
		}
		return err
	}
	if m.entries = slices.Delete(m.entries, i, i+1); len(m.entries) == 0 && m.col != 1 {
		m.kind = null
	}
	return nil
}

// equal compares values, ignoring layout and the order of keys.
func equal(a, b *node) bool {
	if b == nil || a.kind != b.kind || a.text != b.text || len(a.entries) != len(b.entries) {
		return false
	}
	for i, e := range a.entries {
		other := b.entries[i].value
		if b.entries[i].key.text != e.key.text {
			other = b.get(e.key.text)
		}
		if !equal(e.value, other) {
			return false
		}
	}
	return slices.EqualFunc(a.items, b.items, equal)
}

// precedes reports whether n starts before other. An alias or a merged key has the position of its
// anchor, so it precedes the key or the mapping that uses it.
func (n *node) precedes(other *node) bool {
	return n.line < other.line || n.line == other.line && n.col < other.col
}

// patchBlock changes the lines of the block mapping old, so that it equals want.
func (ed *editor) patchBlock(old, want *node) {
	own := map[string]entry{}
	indent, at := old.col-1, len(ed.doc.lines) // new entries follow line at
	unmerge := false                           // the merged keys are written out
	if m := old.merge; m != nil {
		indent, at, unmerge = m.key.col-1, ed.end(m.key), !ed.keepBraces && ed.changed.affect(m.value)
	}
	for _, e := range old.entries {
		if e.key.precedes(old) {
			unmerge = unmerge || want.get(e.key.text) == nil
			continue
		}
		own[e.key.text], indent, at = e, e.key.col-1, ed.end(e.key)
		if want.get(e.key.text) == nil {
			ed.remove(e)
		}
	}
	if unmerge {
		ed.erase(*old.merge)
	}
	if len(own) == 0 && at > 0 && isDocumentEnd(ed.doc.lines[at-1]) {
		at--
	}
	for i, w := range want.entries {
		e, isOwn := own[w.key.text]
		if isOwn {
			ed.patchValue(e, w.value)
			at = ed.end(e.key)
		} else if unmerge || !equal(w.value, old.get(w.key.text)) {
			if i > 0 && indent == 0 && w.value.kind == mapping {
				ed.out[at] += "\n" // set a new section apart
			}
			ed.out[at] += formatEntry(strings.Repeat(" ", indent)+Quote(w.key.text)+":", "", w.value)
		}
	}
}

// patchValue changes the value of an entry of a block mapping.
func (ed *editor) patchValue(e entry, want *node) {
	inPlace := e.value.kind == mapping && !e.value.precedes(e.key) && want.source == ""
	same, affected := equal(e.value, want), !ed.keepBraces && ed.changed.affect(e.value)
	switch {
	case same && !affected:
	case inPlace && !e.value.flow:
		ed.patchBlock(e.value, want)
		ed.changed[position{e.value.line, e.value.col}] = !same
	case inPlace && ed.keepBraces:
		ed.patchBraces(e.value, want)
	default:
		head, comment := ed.keyLine(e.key)
		ed.erase(e)
		ed.out[e.key.line] = formatEntry(head, comment, want)
	}
}

// patchBraces changes the mapping old, which is in braces. It supports one new or changed value
// per line.
func (ed *editor) patchBraces(old, want *node) {
	for _, w := range want.entries {
		value, text := old.get(w.key.text), formatInline(w.value)
		switch {
		case value == nil:
			if len(old.entries) > 0 {
				text += ", "
			}
			before, rest := ed.doc.split(old)
			ed.out[old.line] = before + strings.Replace(rest, "{", "{"+Quote(w.key.text)+": "+text, 1) + "\n"
		case equal(value, w.value):
		case value.kind == mapping:
			ed.patchBraces(value, w.value)
		default:
			before, rest := ed.doc.split(value)
			if value.kind == null && value.text == "" { // positioned at its key
				rest = strings.Replace(rest, ":", ": "+text, 1)
			} else {
				rest = text + afterScalar(value, rest)
			}
			ed.out[value.line] = before + rest + "\n"
		}
	}
}

// formatEntry returns the lines of an entry of a block mapping. head is the indented key with its
// colon.
func formatEntry(head, comment string, value *node) string {
	if value.source != "" || len(value.entries) == 0 {
		return strings.TrimRight(head+" "+formatInline(value), " ") + comment + "\n"
	}
	var b strings.Builder
	b.WriteString(head + comment + "\n")
	for _, e := range value.entries {
		b.WriteString(formatEntry(strings.Repeat(" ", indentOf(head)+2)+Quote(e.key.text)+":", "", e.value))
	}
	return b.String()
}

func formatInline(n *node) string {
	switch {
	case n.source != "":
		return n.source
	case n.kind == null:
		return n.text
	case n.kind == mapping:
		parts := lists.Map(n.entries, func(e entry) string { return Quote(e.key.text) + ": " + formatInline(e.value) })
		return "{" + strings.Join(parts, ", ") + "}"
	case n.kind == quoted: // it would be another kind without quotes
		return scalar(n, noText)
	}
	return oneLine(n, bareBlock)
}

const quotedPattern = `"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'`

var (
	noText       = regexp.MustCompile(`$.`)
	quotedScalar = regexp.MustCompile(`^(?:` + quotedPattern + `)`)
	// valueComment matches the text after a key's colon. Its group is the comment.
	valueComment = regexp.MustCompile(`^(?:[ \t]*(?:` + quotedPattern + `))?.*?([ \t]+#.*)?$`)
)

// split returns the text before n in its line, and the text from n on.
func (doc *Document) split(n *node) (before, rest string) {
	line := []rune(doc.lines[n.line-1])
	at := min(n.col-1, len(line))
	return string(line[:at]), string(line[at:])
}

// afterScalar removes the scalar n from the start of text.
func afterScalar(n *node, text string) string {
	if n.kind == quoted {
		return text[len(quotedScalar.FindString(text)):]
	}
	return strings.TrimPrefix(text, n.text)
}

// keyLine returns the line of a key up to its colon, and the comment at the end of that line.
func (ed *editor) keyLine(key *node) (head, comment string) {
	before, rest := ed.doc.split(key)
	_, value, _ := strings.Cut(afterScalar(key, rest), ":")
	return before + rest[:len(rest)-len(value)], valueComment.FindStringSubmatch(value)[1]
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }

// end returns the last line of the entry with the given key in a block mapping.
func (ed *editor) end(key *node) int {
	end := key.line
	for i, line := range ed.doc.lines[key.line:] {
		switch text := strings.TrimSpace(line); {
		case text == "":
		case indentOf(line) >= key.col, text[0] == '}', text[0] == ']', indentOf(line) == key.col-1 && strings.HasPrefix(text+" ", "- "):
			end = key.line + i + 1
		case text[0] != '#':
			return end
		}
	}
	return end
}

// hasComment reports whether a comment follows a key, or has a line of its own in the key's value.
func (ed *editor) hasComment(key *node) bool {
	if key.line == 0 {
		return false
	}
	_, comment := ed.keyLine(key)
	return comment != "" || slices.ContainsFunc(ed.doc.lines[key.line:ed.end(key)], isComment)
}

// erase empties the lines of an entry, except for comments on lines of their own.
func (ed *editor) erase(e entry) {
	ed.changed.addAll(e.value, e.key)
	for line, end := e.key.line, ed.end(e.key); line <= end; line++ {
		if e.value.block || !isComment(ed.out[line]) {
			ed.out[line] = ""
		}
	}
}

// remove erases an entry and the empty lines above it, unless they follow a comment.
func (ed *editor) remove(e entry) {
	ed.erase(e)
	first := e.key.line
	for first > 1 && strings.TrimSpace(ed.doc.lines[first-2]) == "" {
		first--
	}
	if first == 1 || !isComment(ed.doc.lines[first-2]) {
		clear(ed.out[first:e.key.line])
	}
}
