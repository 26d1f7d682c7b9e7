package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// An Edit sets or removes the key at Path.
type Edit struct {
	Path []string
	// Value is YAML on one line. If it is empty, the key is removed, and so are the mappings
	// without comments that become empty.
	Value string
}

// Apply edits the YAML file in data, and returns the result. It keeps comments and the lines of
// other keys, and fails if any other value would change, for example through an anchor. An edited
// mapping that is an alias or in braces is rewritten with one key per line. New keys are appended,
// but the top-level key last stays at the end.
func Apply(data []byte, edits []Edit, last string) ([]byte, error) {
	return (&editor{last: last}).apply(data, edits)
}

// Set is like Apply for one value. It keeps braces, and also finds keys in the alternative
// spellings that human.Key accepts.
func Set(data []byte, value string, path ...string) ([]byte, error) {
	if strings.TrimSpace(value) == "" {
		value = " " // null
	}
	return (&editor{keepBraces: true, anySpelling: true}).apply(data, []Edit{{path, value}})
}

// An editor applies edits to a copy of a document's tree. It then changes the lines of the entries
// that differ, and verifies that the result has the edited tree.
type editor struct {
	keepBraces, anySpelling bool
	last                    string

	doc *Document
	out []string // by line number: the text that replaces the line, including line breaks
}

func (ed *editor) apply(data []byte, edits []Edit) (_ []byte, err error) {
	if ed.doc, err = parse("", data, Lenient); err != nil {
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
	ed.out = []string{""}
	for _, line := range ed.doc.lines {
		ed.out = append(ed.out, line+"\n")
	}
	if ed.doc.root.flow {
		ed.patchBraces(ed.doc.root, want)
	} else {
		ed.patchBlock(ed.doc.root, want)
	}
	out := []byte(strings.Join(ed.out, ""))
	if after, err := parse("", out, Lenient); err != nil || !equal(want, after.root) {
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
		doc, err := parse("", []byte("key: "+e.Value), Strict)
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
