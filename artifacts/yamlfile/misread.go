package yamlfile

import (
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Misread returns a warning for each value that is valid, but probably differs from the text that its
// author meant. Path is the value's key. The messages do not quote the values.
func (doc *Document) Misread() (all []*Problem) {
	typed := strings.Split(human.ExactText(doc.typed), "\n")
	seen := map[[2]int]bool{} // an alias has the position of its anchor
	var visit func(m *node)
	visit = func(m *node) {
		for _, e := range m.entries {
			at := [2]int{e.value.line, e.value.col}
			if e.value.kind == mapping {
				visit(e.value)
			} else if message := doc.misread(e.value, typed); message != "" && !seen[at] {
				p := doc.problem(at[0], at[1], "%s", message)
				p.Path, seen[at] = e.key.text, true
				all = append(all, p)
			}
		}
	}
	visit(doc.root)
	return all
}

var (
	anchorsAndTags = regexp.MustCompile(`^(?:[&!]\S*\s+)*`)
	// tightComment matches a comment that may be meant as text, as in "#ff0000" or "hall #2".
	tightComment = regexp.MustCompile(`^\s+#[^\s#]`)
	// strayEscape matches quoted text with a Windows path, or with an escape that is rarely meant as one.
	strayEscape = regexp.MustCompile(`^"(?:[A-Za-z]:\\[^\\]|(?:[^\\]|\\.)*?\\[0abefvNLP_])`)
)

// misread explains how the scalar n differs from its text in the lines typed, or returns "".
func (doc *Document) misread(n *node, typed []string) string {
	const folded = "the value continues on the next line, and YAML turns the line break into a space: check the indentation, or write a block after | to keep the lines"
	if n.block || n.kind == list || n.line > len(typed) {
		return ""
	}
	_, rest := doc.split(n)
	if n.kind == null && n.text == "" { // positioned at its key
		_, rest, _ = strings.Cut(rest, ":")
	}
	rest = rest[len(anchorsAndTags.FindString(rest)):]
	if n.kind != quoted {
		after, whole := strings.CutPrefix(rest, n.text)
		if !whole {
			return folded
		} else if tightComment.MatchString(after) {
			return `"#" starts a comment, so the value lacks the rest of the line: put the value in quotes, or write a space after "#"`
		}
	} else if len(rest) > 0 && (rest[0] == '"' || rest[0] == '\'') && !strings.HasPrefix(rest[1:], n.text+rest[:1]) {
		if text := quotedScalar.FindString(rest); text == "" && !strings.HasSuffix(rest, `\`) {
			return folded
		} else if strayEscape.MatchString(text) {
			return "a backslash in double quotes starts an escape sequence: to keep it, use single quotes"
		}
	}
	line := typed[n.line-1]
	if n.kind == plain && !strings.Contains(line, n.text) || n.kind == quoted && strings.HasPrefix(rest, "'") && !strings.Contains(line, quotedScalar.FindString(rest)) {
		return "the value is read without its typographic quotes or special spaces: to keep them, put the value in straight quotes"
	}
	return ""
}
