package yamlfile

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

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
