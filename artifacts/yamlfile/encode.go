package yamlfile

import (
	"encoding"
	"encoding/base64"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Encode returns the struct at v in canonical form, which Decode turns back into an equal struct.
// Keys are in field order, and keys with their default value are omitted. A value is on one line if
// it fits in 100 columns. Top-level lists have one item per line.
func (f Format) Encode(v any) []byte {
	n := f.encode(reflect.ValueOf(v).Elem(), field{})
	if n == nil || len(n.entries) == 0 {
		return []byte("{}\n")
	}
	w := writer{}
	w.block(n, 0)
	return []byte(w.b.String())
}

// encode returns the node for v. A struct whose fields all have their defaults becomes an empty
// mapping.
func (f Format) encode(v reflect.Value, fd field) *node {
	t := v.Type()
	switch {
	case t.Kind() == reflect.Pointer:
		return f.encode(v.Elem(), field{})
	case fd.rate:
		return &node{kind: word, text: human.FormatBytesExact(v.Int()) + "/s"}
	case t == durationType:
		return &node{kind: plain, text: FormatDuration(v.Interface().(time.Duration))}
	case isText(t):
		return &node{kind: word, text: textOf(v)}
	case isNumbers(t):
		n := &node{kind: list}
		for _, f := range addressable(v).Addr().Interface().(Numbers).Numbers() {
			n.items = append(n.items, &node{kind: plain, text: formatNumber(f)})
		}
		return n
	case t.Kind() == reflect.Struct:
		return f.encodeStruct(v, fd.toggle)
	case t.Kind() == reflect.Slice:
		if fd.one && v.Len() == 1 && t.Elem().Kind() != reflect.Slice {
			return f.encode(v.Index(0), field{})
		}
		n := &node{kind: list}
		for i := range v.Len() {
			n.items = append(n.items, f.encode(v.Index(i), field{}))
		}
		return n
	case t.Kind() == reflect.Map:
		n := &node{kind: mapping}
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			n.entries = append(n.entries, newEntry(k.String(), f.encode(v.MapIndex(k), field{})))
		}
		return n
	}
	return encodeScalar(v)
}

func (f Format) encodeStruct(v reflect.Value, toggle string) *node {
	n := &node{kind: mapping}
	for _, fd := range fieldsOf(v.Type()) {
		if fv := v.FieldByIndex(fd.index); fd.key == toggle || !f.isDefault(fd, fv) {
			n.entries = append(n.entries, newEntry(fd.key, f.encode(fv, fd)))
		}
	}
	return n
}

// isDefault reports whether v equals the value that field fd has when its key is missing from the
// file.
func (f Format) isDefault(fd field, v reflect.Value) bool {
	if fd.def == nil && (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) {
		return v.IsNil() || v.Len() == 0 && !f.Settings
	}
	if fd.def == nil && !isMapping(v.Type()) {
		return v.IsZero()
	}
	return reflect.DeepEqual(fd.absent().Interface(), v.Interface())
}

func encodeScalar(v reflect.Value) *node {
	n := &node{kind: plain}
	switch v.Kind() {
	case reflect.String:
		n.kind, n.text = quoted, v.String()
	case reflect.Bool:
		n.text = strconv.FormatBool(v.Bool())
	case reflect.Int, reflect.Int32, reflect.Int64:
		n.text = strconv.FormatInt(v.Int(), 10)
	case reflect.Uint64:
		n.text = strconv.FormatUint(v.Uint(), 10)
	case reflect.Float64:
		n.text = formatNumber(v.Float())
	default:
		panic("yamlfile: no notation for " + v.Type().String())
	}
	return n
}

// FormatDuration is like human.FormatDuration, but writes a whole number of days with the unit d,
// as in "14d".
func FormatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	if d != 0 && d%day == 0 && d.Abs() < 100_000*day {
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return human.FormatDuration(d)
}

func formatNumber(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// textOf formats v with its MarshalText or String method.
func textOf(v reflect.Value) string {
	m, ok := addressable(v).Addr().Interface().(encoding.TextMarshaler)
	if !ok {
		return v.Interface().(fmt.Stringer).String()
	}
	text, err := m.MarshalText()
	if err != nil {
		panic("yamlfile: " + v.Type().String() + ": " + err.Error())
	}
	return string(text)
}

// addressable returns v, or an addressable copy of v.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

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
