package yamlfile

import (
	"encoding/base64"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// width is the longest line, in columns, before a value is split over several lines.
const width = 100

// bareFlow matches text that needs no quotes in flow style, and bareBlock in block style.
var (
	bareFlow  = regexp.MustCompile(`^(--?[A-Za-z]|[A-Za-z0-9_./])[A-Za-z0-9_./%+=()@ -]*$`)
	bareBlock = regexp.MustCompile(`^(--?[A-Za-z]|[A-Za-z0-9_./])[A-Za-z0-9_./%+=()@,;'!? -]*$`)
)

// A writer lays out nodes.
type writer struct{ b strings.Builder }

// block writes a mapping in block style. The first entry starts at the current position, so that it
// can follow a dash.
func (w *writer) block(n *node, indent int) {
	for i, e := range n.entries {
		if i > 0 {
			w.pad(indent)
		}
		key := scalar(e.key, bareFlow)
		w.b.WriteString(key + ":")
		w.value(e.value, indent, indent+utf8.RuneCountInString(key)+2)
	}
}

// value writes n as the value after "key:". The parameter at is the current column. The value stays
// on the same line if it fits into the remaining width.
func (w *writer) value(n *node, indent, at int) {
	line := oneLine(n, bareBlock)
	switch {
	case indent == 0 && n.kind == list && len(n.items) > 0 && n.items[0].kind == mapping:
	case n.kind == plain, n.kind == quoted, n.kind == word, at+utf8.RuneCountInString(line) <= width, len(n.items)+len(n.entries) == 0:
		w.b.WriteString(" " + line + "\n")
		return
	}
	w.b.WriteByte('\n')
	if n.kind == mapping {
		w.pad(indent + 2)
		w.block(n, indent+2)
		return
	}
	for _, item := range n.items {
		w.pad(indent + 2)
		w.b.WriteString("-")
		if line := oneLine(item, bareBlock); item.kind == mapping && len(item.entries) > 0 && indent+4+utf8.RuneCountInString(line) > width {
			w.b.WriteByte(' ')
			w.block(item, indent+4)
		} else {
			w.b.WriteString(" " + line + "\n")
		}
	}
}

func (w *writer) pad(n int) { w.b.WriteString(strings.Repeat(" ", n)) }

// oneLine formats n on one line. The pattern bare matches the scalars that need no quotes.
func oneLine(n *node, bare *regexp.Regexp) string {
	var parts []string
	switch n.kind {
	case list:
		for _, item := range n.items {
			parts = append(parts, oneLine(item, bareFlow))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case mapping:
		for _, e := range n.entries {
			parts = append(parts, scalar(e.key, bareFlow)+": "+oneLine(e.value, bareFlow))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return scalar(n, bare)
}

// scalar formats a scalar, with quotes if any YAML reader could misinterpret it.
func scalar(n *node, bare *regexp.Regexp) string {
	if n.kind == plain {
		return n.text
	}
	if bare.MatchString(n.text) && !strings.HasSuffix(n.text, " ") && !typed(n.text) && (n.kind == word || !ambiguous(n.text)) {
		return n.text
	}
	if !utf8.ValidString(n.text) { // such as a file name in Latin-1
		return "!!binary " + base64.StdEncoding.EncodeToString([]byte(n.text))
	}
	// Go's escapes are a subset of YAML's. The reader takes a literal U+FFFD for invalid UTF-8.
	return strings.ReplaceAll(strconv.Quote(n.text), "\ufffd", `\ufffd`)
}

// Quote returns s as a YAML key or value, with quotes if any reader would need them.
func Quote(s string) string { return scalar(&node{kind: quoted, text: s}, bareFlow) }

// QuoteList returns items as a YAML list on one line.
func QuoteList(items []string) string {
	return oneLine(Format{}.encode(reflect.ValueOf(items), field{}), bareFlow)
}

// typed reports whether YAML reads s as null or as a boolean.
func typed(s string) bool {
	return slices.Contains([]string{"null", "true", "false"}, strings.ToLower(s))
}

// ambiguous reports whether other YAML readers may read s as a number, a date or a boolean.
func ambiguous(s string) bool {
	switch strings.ToLower(s) {
	case "yes", "no", "on", "off":
		return true
	}
	return s[0] == '.' && !strings.HasPrefix(s, "./") ||
		s[0] >= '0' && s[0] <= '9' && strings.Trim(s, "0123456789._+-xXoabcdefABCDEF") == ""
}
