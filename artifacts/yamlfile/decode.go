package yamlfile

import (
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Decode parses data into the struct at v, replacing its contents. It reports all errors that it
// can find, each as a *Problem. The caller can use the returned Document to add source positions to
// its own validation errors.
func (f Format) Decode(file string, data []byte, v any) (*Document, error) {
	doc, err := f.parse(file, data)
	if err != nil {
		return nil, err
	}
	d := decoder{Format: f, doc: doc}
	d.decode(doc.root, reflect.ValueOf(v).Elem(), field{})
	return doc, doc.blameConflict(Join(d.errs))
}

type decoder struct {
	Format
	doc      *Document
	errs     []*Problem
	verbatim bool // inside a field with the tag legacy:"verbatim"
}

func (d *decoder) bad(n *node, format string, args ...any) {
	if len(d.errs) > maxProblems { // Join only counts the rest
		d.errs = append(d.errs, d.errs[maxProblems])
		return
	}
	d.errs = append(d.errs, d.doc.problem(n.line, n.col, format, args...))
}

// want records an error because n is the wrong kind of value. The string argument describes the
// expected kind.
func (d *decoder) want(n *node, what string) {
	hint := ""
	switch {
	case what == kindNames[mapping] && n.kind == null:
		hint = ": write {} for an empty section"
	case what == kindNames[mapping] && n.kind == list:
		hint = ": write NAME: value, without a dash"
	case what == kindNames[mapping]:
		hint = human.Hint(n.text)
	case what == kindNames[list] && n.isScalar():
		words := strings.Fields(strings.ReplaceAll(n.text, ", ", " "))
		hint = ": write " + QuoteList(words[:min(len(words), 20)])
	case what == "text":
		hint = ": put the text in quotes"
	}
	d.bad(n, "expected %s, got %s%s", what, n.describe(), hint)
}

// decode decodes n into v. f describes the struct field that holds v, and is zero if v is an
// element of a list or a map.
func (d *decoder) decode(n *node, v reflect.Value, f field) {
	t := v.Type()
	if d.Mode == Legacy && f.tag.Get("legacy") == "verbatim" {
		d.verbatim = true
		defer func() { d.verbatim = false }()
	}
	if d.Mode != Strict {
		n = d.relax(n, t, f)
	}
	if f.toggle != "" {
		if n.isScalar() && setText(reflect.ValueOf(new(bool)).Elem(), field{}, n.text) != nil {
			d.want(n, fmt.Sprintf("true, false or a section with keys, as in %s: {%s}", f.key, f.tag.Get("example")))
			return
		}
		n = expandToggle(n, f.toggle)
	}
	switch {
	case n.kind == null && n.text != "" && f.key == "" && t.Kind() == reflect.String:
		v.SetString(n.text) // [ls, ~]
	case n.kind == null && d.Settings:
		v.SetZero()
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		d.decode(n, v.Elem(), field{})
	case n.kind == list && f.tag.Get("list") == "joined":
		var items []string
		d.list(n, reflect.ValueOf(&items).Elem(), false)
		v.SetString(strings.Join(items, ", "))
	case isText(t):
		d.scalar(n, v, f)
	case isNumbers(t):
		d.numbers(n, v.Addr().Interface().(Numbers))
	case t.Kind() == reflect.Struct:
		d.structure(n, v)
	case t.Kind() == reflect.Slice:
		d.list(n, v, f.one)
	case t.Kind() == reflect.Map:
		d.mapping(n, v)
	default:
		d.scalar(n, v, f)
	}
}

// expandToggle expands the short forms of a section that can be switched on and off. key is the
// name of the section's on/off key, as given by the struct tag "toggle". A scalar such as false
// becomes the mapping {key: false}. A mapping without a value for that key gets the entry "key:
// true".
func expandToggle(n *node, key string) *node {
	on := &node{kind: plain, text: "true", line: n.line, col: n.col}
	if n.isScalar() {
		on = n
	}
	entries := slices.Clone(n.entries)
	switch i := n.spelled(key); {
	case n.kind == list:
		return n
	case i < 0:
		entries = append(entries, newEntry(key, on))
	case entries[i].value.kind == null:
		entries[i].value = on
	}
	return &node{kind: mapping, line: n.line, col: n.col, entries: entries}
}

func (d *decoder) structure(n *node, v reflect.Value) {
	if n.kind != mapping {
		d.want(n, kindNames[mapping])
		return
	}
	fields := fieldsOf(v.Type())
	known := make([]string, len(fields))
	for i, f := range fields {
		known[i] = f.key
		deepCopy(v.FieldByIndex(f.index), f.absent())
	}
	lines := map[string]int{}
	for _, e := range n.entries {
		i := slices.Index(known, e.key.text)
		if i < 0 {
			i = slices.IndexFunc(fields, func(f field) bool {
				return human.Key(e.key.text, []string{f.key, f.tag.Get("also")}) != ""
			})
		}
		if i < 0 {
			if d.Mode == Strict || e.key.kind != null || e.key.text == "" {
				d.unknown(e.key, known)
			}
			continue
		}
		f := fields[i]
		if lines[f.key] > 0 {
			d.bad(e.key, "key %q appears twice, first on line %d: remove one", f.key, lines[f.key])
			continue
		}
		e.key.text, lines[f.key] = f.key, e.key.line // paths use the standard spelling
		d.decode(e.value, v.FieldByIndex(f.index), f)
		oneOf(v.FieldByIndex(f.index), strings.Fields(f.tag.Get("oneof")))
	}
}

// oneOf replaces the string in v with its normalized spelling if that spelling is in words.
// Otherwise it leaves v unchanged.
func oneOf(v reflect.Value, words []string) {
	if len(words) > 0 && v.Kind() == reflect.String && slices.Contains(words, human.Word(v.String())) {
		v.SetString(human.Word(v.String()))
	}
}

func (d *decoder) unknown(key *node, known []string) {
	hint := "expected " + orList(known)
	if len(known) == 0 {
		hint = "this section has no fields"
	} else if len(d.errs) < maxProblems {
		if near := human.Nearest(fmt.Sprintf("%.60s", key.text), known); near != "" {
			hint = "did you mean " + near + "?"
		}
	}
	d.bad(key, "unknown field %.60q; %s", key.text, hint)
}

// list decodes the list n into the slice v. If the last argument is true, a single value is also
// accepted in place of a list.
func (d *decoder) list(n *node, v reflect.Value, one bool) {
	items := n.items
	if n.kind != list {
		if !one || n.kind == null {
			d.want(n, kindNames[list])
			return
		}
		items = []*node{n}
	}
	if v.SetZero(); len(items) > 0 || d.Settings {
		v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	}
	for i, item := range items {
		if item.kind == null && item.text == "" && (d.Mode == Strict || n.flow) {
			d.bad(item, "the list item is empty: remove it, or put its text in quotes")
			continue
		}
		d.decode(item, v.Index(i), field{})
	}
}

// mapping reads a map with string keys.
func (d *decoder) mapping(n *node, v reflect.Value) {
	if n.kind != mapping {
		d.want(n, kindNames[mapping])
		return
	}
	if v.SetZero(); len(n.entries) > 0 || d.Settings {
		v.Set(reflect.MakeMap(v.Type()))
	}
	for _, e := range n.entries {
		key, value := e.key.text, reflect.New(v.Type().Elem()).Elem()
		if d.Mode == Legacy && e.key.kind != null {
			key = legacyText(e.key)
		}
		d.decode(e.value, value, field{})
		v.SetMapIndex(reflect.ValueOf(key).Convert(v.Type().Key()), value)
	}
}

func (d *decoder) numbers(n *node, v Numbers) {
	if n.kind != list {
		d.want(n, "a list of numbers")
		return
	}
	var values []float64
	before := len(d.errs)
	if d.list(n, reflect.ValueOf(&values).Elem(), false); len(d.errs) > before {
		return
	}
	if err := v.SetNumbers(values); err != nil {
		d.bad(n, "%v", err)
	}
}

func (d *decoder) scalar(n *node, v reflect.Value, f field) {
	if !n.isScalar() {
		d.want(n, form(v.Type()))
		return
	}
	text := n.text
	if n.block && (!d.Settings || v.Kind() != reflect.String) {
		text = strings.TrimRight(text, "\n")
	}
	if !d.Settings && (strings.ContainsFunc(text, unicode.IsControl) || !utf8.ValidString(text)) {
		d.bad(n, "expected one line of text without control characters")
	} else if err := setText(v, f, text); err != nil {
		d.bad(n, "%v", err)
	}
}

// form returns a description of the values that type t accepts, such as "true or false", for use in
// error messages.
func form(t reflect.Type) string {
	switch {
	case t == durationType:
		return "a duration such as 30s, 6m or 1h30m"
	case isText(t):
		return "a single value"
	case t.Kind() == reflect.String:
		return "text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Uint64:
		return "a non-negative whole number"
	case t.Kind() == reflect.Float64:
		return "a number"
	}
	return "a whole number"
}

var groupedDigits = regexp.MustCompile(`^\d+(_\d+)+$`)

// setText parses text into v, the value of field f. Numbers are always decimal.
func setText(v reflect.Value, f field, text string) error {
	if v.Kind() != reflect.String && groupedDigits.MatchString(text) {
		text = strings.ReplaceAll(text, "_", "")
	}
	var err error
	switch t := v.Type(); {
	case f.rate:
		n, err := human.Rate(text)
		v.SetInt(n)
		return err
	case t == durationType:
		d, err := human.Duration(text)
		v.SetInt(int64(d))
		return err
	case isText(t):
		return v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text))
	case t.Kind() == reflect.String:
		v.SetString(text)
	case t.Kind() == reflect.Bool:
		b, ok := human.Bool(text)
		if !ok {
			b, err = strconv.ParseBool(text)
		}
		v.SetBool(b)
	case v.CanInt():
		var n int64
		n, err = strconv.ParseInt(human.Trim(text), 10, t.Bits())
		v.SetInt(n)
	case v.CanUint():
		var n uint64
		n, err = strconv.ParseUint(human.Trim(text), 10, t.Bits())
		v.SetUint(n)
	default:
		var n float64
		if n, err = human.Number(text); n == 0 {
			n = 0 // not -0
		}
		v.SetFloat(n)
	}
	if err != nil {
		return fmt.Errorf("expected %s, got %.60q", form(v.Type()), text)
	}
	return nil
}
