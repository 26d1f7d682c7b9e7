package yamlfile

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

type kind uint8

const (
	null    kind = iota // nothing, null or ~
	plain               // a scalar without quotes
	quoted              // a scalar in quotes, or a block scalar
	list                // items
	mapping             // entries
	word                // only for writing: a typed value, which may look like a number
)

var kindNames = [...]string{"nothing", "a word", "text in quotes", "a list", "keys and values"}

// A node is a value of a document, with aliases and merge keys expanded.
type node struct {
	kind      kind
	line, col int  // from 1, columns in characters; 0 if the node is not from a file
	flow      bool // written in brackets or braces
	block     bool // a block scalar
	text      string
	source    string // only for editing: a new value as the caller wrote it
	items     []*node
	entries   []entry
	merge     *entry // the key "<<" of a mapping, or nil
}

// An entry is a key of a mapping with its value.
type entry struct {
	key   *node
	value *node
}

func newEntry(key string, value *node) entry {
	return entry{&node{kind: quoted, text: key, line: value.line, col: value.col}, value}
}

func (n *node) isScalar() bool { return n.kind == plain || n.kind == quoted }

// index returns the position of key in n.entries, or -1.
func (n *node) index(key string) int {
	return slices.IndexFunc(n.entries, func(e entry) bool { return e.key.text == key })
}

// get returns the value of key, or nil.
func (n *node) get(key string) *node {
	if i := n.index(key); i >= 0 {
		return n.entries[i].value
	}
	return nil
}

// describe returns a description of n for use in error messages.
func (n *node) describe() string {
	if n.isScalar() {
		return fmt.Sprintf("%.60q", n.text)
	}
	return kindNames[n.kind]
}

var (
	tooDeep  = fmt.Sprintf("the nesting exceeds the limit of %d levels", maxDepth)
	coreTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!seq", "!!map", "!!binary"}
)

// A builder converts the YAML library's nodes to this package's nodes. It replaces each alias with
// a copy of its target, and enforces the limits on nesting depth, number of values and total size.
type builder struct {
	*parser
	legacy        bool
	limit         limits
	aliased       map[*yaml.Node]bool // the targets of aliases
	values, bytes int
}

func newBuilder(p *parser, f Format, root *yaml.Node) *builder {
	b := &builder{parser: p, legacy: f.Mode == Legacy, limit: f.limits(), aliased: map[*yaml.Node]bool{}}
	for todo := []*yaml.Node{root}; len(todo) > 0; {
		y := todo[len(todo)-1]
		b.aliased[y.Alias], todo = true, append(todo[:len(todo)-1], y.Content...)
	}
	return b
}

func (b *builder) bad(y *yaml.Node, format string, args ...any) error {
	return b.doc.problem(y.Line, y.Column, format, args...)
}

func (b *builder) build(y *yaml.Node, depth int) (*node, error) {
	if err := b.admit(y, depth); err != nil {
		return nil, err
	}
	n := &node{line: y.Line, col: y.Column, flow: y.Style&yaml.FlowStyle != 0}
	switch y.Kind {
	case yaml.AliasNode:
		return b.build(y.Alias, depth)
	case yaml.MappingNode:
		return n, b.mapping(n, y, depth)
	case yaml.SequenceNode:
		n.kind = list
		for _, child := range y.Content {
			item, err := b.build(child, depth+1)
			if err != nil {
				return nil, err
			}
			n.items = append(n.items, item)
		}
		return n, nil
	}
	return n, b.scalar(n, y)
}

// admit returns an error if y exceeds the limits on nesting depth, number of values or total size.
// Unless the builder is lenient, admit also rejects unquoted text that YAML would silently drop.
// That happens when YAML reads a leading "!" as a tag or a leading "&" as an anchor.
func (b *builder) admit(y *yaml.Node, depth int) error {
	b.values, b.bytes = b.values+1, b.bytes+len(y.Value)
	source := b.rest(y.Line, y.Column)
	tagged := y.Style&yaml.TaggedStyle != 0 || y.Kind == yaml.ScalarNode && len(source) > 0 && source[0] == '!'
	unused := y.Anchor != "" && y.Kind == yaml.ScalarNode && y.Style == 0 && !b.aliased[y]
	if unused {
		b.doc.unused = append(b.doc.unused, position{y.Line, y.Column})
	}
	switch {
	case depth > maxDepth:
		return b.bad(y, "%s", tooDeep)
	case b.values > b.limit.values:
		return b.bad(y, "the file exceeds the limit of %d keys and values, with aliases expanded", b.limit.values)
	case b.bytes > b.limit.contentBytes:
		return b.bad(y, "the file exceeds the limit of %d MiB, with aliases expanded", b.limit.contentBytes>>20)
	case b.lenient:
	case tagged && (y.Style&yaml.TaggedStyle == 0 || !slices.Contains(coreTags, y.Tag)):
		return b.bad(y, `"!" starts a YAML tag: if this is text, put it in quotes`)
	case unused || y.Anchor != "" && isEmpty(y):
		return b.bad(y, `"&" starts a YAML anchor: if this is text, put it in quotes`)
	}
	return nil
}

func (b *builder) scalar(n *node, y *yaml.Node) error {
	n.text, n.block = b.unmask(y.Value), y.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
	tagged := y.Style&yaml.TaggedStyle != 0
	if invalid, ok := b.masks[utf8.RuneError]; ok && strings.ContainsRune(y.Value, invalid) {
		col := y.Column + max(slices.Index(b.rest(y.Line, y.Column), invalid), 0)
		return b.doc.problem(y.Line, col, "found a character that is not UTF-8: save the file as UTF-8")
	}
	switch {
	case y.Tag == "!!binary":
		data, err := base64.StdEncoding.DecodeString(n.text)
		if err != nil {
			return b.bad(y, "expected base64 after !!binary")
		}
		n.kind, n.text = quoted, string(data)
	case y.Tag == "!!null", isEmpty(y):
		n.kind = null
	case y.Style&^yaml.TaggedStyle != 0, tagged && y.Tag == "!!str" && !b.lenient:
		n.kind = quoted
	default:
		n.kind = plain
		if b.legacy {
			n.text = strings.ReplaceAll(n.text, "\t", "")
		}
	}
	return nil
}

// mapping builds the entries of n. As YAML specifies, the mapping's own keys override merged
// ones, and an earlier merged mapping overrides a later one.
func (b *builder) mapping(n *node, y *yaml.Node, depth int) error {
	n.kind = mapping
	lines := map[string]int{}
	var merged []*node
	for pair := range slices.Chunk(y.Content, 2) {
		key, err := b.build(pair[0], depth+1)
		if err != nil {
			return err
		}
		value, err := b.build(pair[1], depth+1)
		if err != nil {
			return err
		}
		if value.kind == null && value.text == "" {
			value.line, value.col = key.line, key.col
		}
		isMerge := key.kind == plain && key.text == "<<"
		switch {
		case key.kind == list || key.kind == mapping:
			return b.bad(pair[0], "expected a key, got %s: if this is text, put it in quotes", key.describe())
		case lines[key.text] > 0:
			return b.bad(pair[0], "key %.60q appears twice, first on line %d: remove one", key.text, lines[key.text])
		case n.flow && !b.lenient && b.lacksColon(pair[0], pair[1]):
			return b.bad(pair[0], "%s", loneKey(key.text, len(lines) == 0))
		case isMerge && value.kind == list:
			merged, n.merge = value.items, &entry{key, value}
		case isMerge:
			merged, n.merge = []*node{value}, &entry{key, value}
		default:
			n.entries = append(n.entries, entry{key, value})
		}
		lines[key.text] = key.line
	}
	for _, m := range merged {
		if m.kind != mapping {
			return b.doc.problem(m.line, m.col, "expected keys and values to merge, got %s", m.describe())
		}
		for _, e := range m.entries {
			if lines[e.key.text] == 0 {
				n.entries, lines[e.key.text] = append(n.entries, e), e.key.line
			}
		}
	}
	return nil
}

// loneKey returns the error message for a key that has no colon in a flow mapping, such as b in {a:
// 1, b}. The parameter first is true if the key is the mapping's first key.
func loneKey(key string, first bool) string {
	switch {
	case first || strings.Contains(key, ":"):
		return fmt.Sprintf(`expected "key: value", got %.60q`, key)
	case strings.TrimLeft(key, "0123456789") != key:
		return "an unquoted comma splits the value: put the value in quotes, or write a fraction with a point, as in 1." + key
	}
	return `an unquoted comma splits the value: put the value in quotes, or write "key: value"`
}
