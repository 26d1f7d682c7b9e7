package yamlfile

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/starling-swarm/starling/artifacts/human"
)

// A Mode selects how much a reader tolerates. Only a node's configuration needs a mode other
// than Strict, because an update of the daemon must not invalidate the file on a robot.
type Mode int

const (
	// Strict refuses everything that would be dropped or changed.
	Strict Mode = iota
	// Lenient also accepts what earlier releases accepted: further documents, which it ignores,
	// tags, hexadecimal numbers, fractions for whole numbers, and some invalid syntax.
	Lenient
	// Legacy is Lenient, and changes text as earlier releases did: 010 becomes 8, True becomes
	// true, unusual spaces in quotes become ordinary ones, and tabs in unquoted text vanish.
	Legacy
)

// repairLeniently repairs invalid syntax that earlier releases accepted.
func (p *parser) repairLeniently(e *yaml.LoadError) bool {
	line, col := e.Mark.Line, e.Mark.Column
	has := func(s string) bool { return strings.Contains(e.ContextMsg+" "+e.Message, s) } // external text: the YAML library
	whole, rest := p.rest(line, 1), p.rest(line, col)
	if len(whole) > 0 && whole[0] == '%' && strings.HasPrefix(string(p.rest(line+1, 1)), "---") {
		p.replace(line, 1, 0, "# ")
		return true
	}
	if has("simple key") && p.indent(e.ContextMark.Line, ":") || has("mapping values") && p.indent(line, "{,") {
		return true
	}
	if len(rest) == 0 {
		return false
	}
	before := strings.TrimSpace(string(whole[:col-1]))
	switch r := rest[0]; {
	case r == '#' && has("comment without"):
		p.replace(line, col, 0, " ")
	case before == "" && whole[0] == ' ' && has("indentation space") && e.ContextMsg == "" && slices.Contains(whole[:col], '\t'):
		p.replace(line, slices.Index(whole, '\t')+1, 1, "")
	case r == ',' && strings.HasSuffix(before, "{"),
		(r == ' ' || r == '\t') && has("scanning an alias"):
		p.replace(line, col, 1, "")
	case r == '?' && has("mapping keys"),
		r == ',' && has("block node"),
		r == '}' && (has("node content") || has("flow sequence")),
		r == ':' && (has("flow mapping") || has("flow node")),
		r == ']' && has("flow mapping"):
		rest[0] = p.mask(r)
	default:
		return false
	}
	return true
}

// indent makes the given line more deeply indented than the line above. It acts only if the line
// above ends in one of the characters in endings. It reports whether the line was changed.
func (p *parser) indent(line int, endings string) bool {
	above, own := string(p.rest(line-1, 1)), string(p.rest(line, 1))
	missing := len(above) - len(strings.TrimLeft(above, " -")) + 1 - (len(own) - len(strings.TrimLeft(own, " ")))
	above, _, _ = strings.Cut(above, " #")
	if above = strings.TrimSpace(above); own == "" || missing <= 0 || strings.TrimRight(above, endings) == above {
		return false
	}
	p.replace(line, 1, 0, strings.Repeat(" ", missing))
	return true
}

var legacyFraction = regexp.MustCompile(`^[-+]?\d*\.\d*([eE][-+]?\d+)?$`)

// legacyText returns the string that earlier Starling versions produced when they decoded the
// scalar n.
func legacyText(n *node) string {
	switch {
	case n.kind == null:
		return ""
	case n.kind != plain || strings.HasPrefix(n.text, "_"):
		return n.text
	case slices.Contains([]string{"True", "TRUE", "False", "FALSE"}, n.text):
		return strings.ToLower(n.text)
	}
	digits := strings.ReplaceAll(n.text, "_", "")
	if i, err := strconv.ParseInt(digits, 0, 64); err == nil && !strings.ContainsAny(digits, "XO") {
		return strconv.FormatInt(i, 10)
	}
	if f, err := strconv.ParseFloat(digits, 64); err == nil && legacyFraction.MatchString(digits) {
		return fmt.Sprint(f)
	}
	return n.text
}

// relax rewrites a value that earlier Starling versions accepted for type t into a form that the
// strict rules accept. It returns the result and does not modify n.
func (d *decoder) relax(n *node, t reflect.Type, f field) *node {
	relaxed, isString := *n, t.Kind() == reflect.String
	if isString && len(n.entries) == 1 && n.entries[0].value.kind == null && n.col == n.entries[0].key.col && n.flow {
		return &node{kind: plain, line: n.line, col: n.col, text: n.entries[0].key.text + ":"} // [scp, log, base:]
	}
	isDecimal := strings.Trim(n.text, "0123456789") == ""
	if d.Mode == Legacy && (!d.verbatim || n.kind == null) || !isString && !isDecimal {
		relaxed.text = legacyText(n)
	}
	textChanged := isString && relaxed.text != n.text && (n.kind != null || f.key == "")
	octal := !isString && isDecimal && strings.TrimLeft(relaxed.text, "0") != strings.TrimLeft(n.text, "0")
	if (textChanged || octal) && len(d.doc.changed) < maxProblems {
		d.doc.changed = append(d.doc.changed, fmt.Sprintf(
			"%s:%d: earlier Starling versions read %s as %q: put the intended value in quotes", d.doc.File, n.line, n.text, relaxed.text))
	}
	if isText(t) {
		relaxed.text = strings.ReplaceAll(relaxed.text, "_", "")
	}
	if t == reflect.TypeFor[int]() || t == reflect.TypeFor[int64]() {
		if f, err := strconv.ParseFloat(relaxed.text, 64); err == nil && !isDecimal {
			relaxed.text = strconv.FormatInt(int64(f), 10)
		}
	}
	return &relaxed
}

// Changed returns a warning for each unquoted value whose meaning in Legacy mode differs from its
// text. An example is a number with a leading zero, which Legacy mode reads as octal.
func (doc *Document) Changed() []string { return doc.changed }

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
