package configfile

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// An outline holds the lines of a YAML file as a tree of their indentation. Unlike the tree of a
// YAML library, it reproduces every line that is not edited. It does not understand all of YAML, so
// the caller must verify the result.
type outline struct {
	root    block
	newline string
}

// A block is a line with the lines that are indented below it.
type block struct {
	above  []string // comments and empty lines
	indent int
	// key is the decoded key. The line is head + value + comment, where head ends with the colon.
	key, head, value, comment string
	children                  []*block
	below                     []string // comments after the last child
}

const quotedPattern = `"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'`

var (
	keyPattern   = regexp.MustCompile(`^ *(` + quotedPattern + `|.*?)[ \t]*:(?:[ \t]|$)`)
	valuePattern = regexp.MustCompile(`^((?:[ \t]*(?:` + quotedPattern + `))?.*?)((?:[ \t]+#.*)?)$`)
	// opensBlock matches the value on the line of a key whose mapping follows in block style.
	opensBlock = regexp.MustCompile(`^\s*(&\S+)?\s*$`)
)

func parseOutline(data []byte) *outline {
	o, text := &outline{newline: "\n"}, human.YAML(data)
	if bytes.Contains(text, []byte("\r\n")) {
		o.newline = "\r\n"
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}
	o.root.indent = -2
	o.root.parse(lines)
	return o
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// isFiller reports whether a line has no key: it is empty, a comment, or marks a document.
func isFiller(line string) bool {
	text := strings.TrimSpace(line)
	return text == "" || text[0] == '#' || strings.HasPrefix(line, "---") || strings.HasPrefix(line, "...") || line[0] == '%'
}

// parse turns lines into the children of b.
func (b *block) parse(lines []string) {
	for i := 0; i < len(lines); i++ {
		if isFiller(lines[i]) {
			b.below = append(b.below, lines[i])
			continue
		}
		c, end := &block{above: b.below, indent: indentOf(lines[i]), head: lines[i]}, i+1
		for n := end; n < len(lines); n++ {
			if indentOf(lines[n]) > c.indent && strings.TrimSpace(lines[n]) != "" {
				end = n + 1
			} else if !isFiller(lines[n]) {
				break
			}
		}
		if m := keyPattern.FindStringSubmatch(lines[i]); m != nil {
			c.key, c.head = unquote(m[1]), strings.TrimRight(m[0], " \t")
			rest := valuePattern.FindStringSubmatch(lines[i][len(c.head):])
			c.value, c.comment = rest[1], rest[2]
		}
		c.parse(lines[i+1 : end])
		b.children, b.below, i = append(b.children, c), nil, end-1
	}
}

func unquote(key string) string {
	if len(key) > 1 && key[0] == '\'' {
		return strings.ReplaceAll(key[1:len(key)-1], "''", "'")
	}
	if text, err := strconv.Unquote(key); err == nil {
		return text
	}
	return key
}

func (b *block) appendLines(lines []string) []string {
	for _, c := range b.children {
		lines = c.appendLines(append(append(lines, c.above...), c.head+c.value+c.comment))
	}
	return append(lines, b.below...)
}

func (o *outline) lines() int { return len(o.root.appendLines(nil)) }

func (o *outline) bytes() []byte {
	return []byte(strings.Join(append(o.root.appendLines(nil), ""), o.newline))
}

// index returns the position of the child with a key, or -1.
func (b *block) index(key string) int {
	return slices.IndexFunc(b.children, func(c *block) bool { return c.key == key })
}

// clearInline empties the mapping at path unless it is in block style, and reports whether it did.
func (o *outline) clearInline(path []string) bool {
	b := &o.root
	for _, key := range path {
		i := b.index(key)
		if i < 0 {
			return false
		}
		b = b.children[i]
	}
	if opensBlock.MatchString(b.value) {
		return false
	}
	b.value, b.children = "", nil
	return true
}

// set gives the key at path a value, which is YAML on one line. It adds the keys that are missing.
func (o *outline) set(path []string, value string) {
	b := &o.root
	for _, key := range path {
		i := b.index(key)
		if i < 0 {
			i = b.add(key, b == &o.root)
		}
		b = b.children[i]
	}
	if strings.ContainsAny(b.value, "|>") { // the comments below belong to a block scalar
		b.below = nil
	}
	b.value, b.children = " "+value, nil
}

// add appends a child and returns its position. At the top of the file, an empty line sets it
// apart, and the long lines of the secrets stay last.
func (b *block) add(key string, top bool) int {
	c, at := &block{key: key, indent: b.indent + 2}, len(b.children)
	if at == 0 {
		c.above, b.below = b.below, nil
	} else if c.indent = b.children[0].indent; top {
		if c.above = []string{""}; at > 1 && b.children[at-1].key == secretsKey {
			at--
		}
	}
	c.head = strings.Repeat(" ", c.indent) + yamlfile.Quote(key) + ":"
	b.children = slices.Insert(b.children, at, c)
	return at
}

// remove deletes the key at path, and the mappings that become empty. Comments on lines of their
// own stay.
func (o *outline) remove(path []string) { o.root.remove(path) }

func (b *block) remove(path []string) {
	i := b.index(path[0])
	if i < 0 {
		return
	}
	c := b.children[i]
	if len(path) > 1 {
		if c.remove(path[1:]); len(c.children)+len(c.below) > 0 || c.comment != "" {
			return
		}
	}
	b.children = slices.Delete(b.children, i, i+1)
	switch {
	case strings.TrimSpace(strings.Join(c.above, "")) == "":
	case i < len(b.children):
		b.children[i].above = slices.Concat(c.above, b.children[i].above)
	default:
		b.below = slices.Concat(c.above, b.below)
	}
}
