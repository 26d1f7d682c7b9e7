package yamlfile

import (
	"slices"
	"strings"
)

// A position identifies a value of a document. An alias has the position of its anchor.
type position struct{ line, col int }

// changedValues holds the values whose text an editor has changed or erased. The editor must expand
// the aliases of these values. An anchor precedes its aliases, so one pass through a file is enough.
type changedValues map[position]bool

// addAll adds n and the values in it, except for those whose text precedes the given key.
func (c changedValues) addAll(n, key *node) {
	if !n.precedes(key) {
		c[position{n.line, n.col}] = true
		for _, child := range n.children() {
			c.addAll(child, key)
		}
	}
}

// affect reports whether n or a value in it has been changed.
func (c changedValues) affect(n *node) bool {
	return c[position{n.line, n.col}] || slices.ContainsFunc(n.children(), c.affect)
}

// children returns the items, values and merged mappings of n.
func (n *node) children() []*node {
	out := slices.Clone(n.items)
	for _, e := range n.entries {
		out = append(out, e.value)
	}
	if n.merge != nil {
		out = append(out, n.merge.value)
	}
	return out
}

// withoutUnusedAnchors returns the text of doc without the anchors in doc.unused.
func withoutUnusedAnchors(text []byte, doc *Document) []byte {
	lines := strings.Split(string(text), "\n")
	for _, at := range slices.Backward(slices.Compact(doc.unused)) {
		if at.line <= len(lines) { // the parser also breaks lines at a lone carriage return
			line := []rune(lines[at.line-1])
			head, rest := string(line[:min(at.col-1, len(line))]), string(line[min(at.col-1, len(line)):])
			lines[at.line-1] = head + rest[len(anchorsAndTags.FindString(rest)):]
		}
	}
	return []byte(strings.Join(lines, "\n"))
}
