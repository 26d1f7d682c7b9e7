// Package yamlfile reads and writes Starling's YAML files: node configurations, release settings,
// plans and scenarios.
//
// The type of a field decides how a value is read. A string keeps the text as typed, so 010, 1.10
// and no stay as they are. Numbers are decimal. An unknown or repeated key, a second document and a
// value of the wrong form are errors that name the file, the line and the expected form. Anchors,
// aliases and merge keys are expanded within fixed limits.
//
// A field has these tags:
//
//	yaml:"name"        its key; "name,one" allows a single list item without brackets;
//	                   ",inline" on an embedded struct inlines its fields
//	default:"20MiB"    the YAML value of an absent key
//	also:"watch"       an alternative key
//	list:"joined"      a string may be written as a list, whose items are joined with commas
//	unit:"rate"        an integer is bytes per second: 200KiB/s
//	toggle:"enabled"   a section's boolean key: true unless set, and "section: false" sets it
//	example:"a: 1"     other keys of that section, for errors
//	legacy:"verbatim"  mode Legacy keeps the text of this field too
//	oneof:"lan mesh"   the allowed values of a string
//	min:"1" max:"64"   bounds, in the field's own notation
//	below:"advice"     a hint to add to the error for a value below min
//
// Without bounds, a number or duration must be between 0 and a generous maximum. Types with a
// notation of their own implement encoding.TextUnmarshaler and either TextMarshaler or
// fmt.Stringer, or Numbers for a list of numbers. Decode and Encode are inverses, and Encode omits
// keys that have their default value.
package yamlfile

import (
	"encoding"
	"reflect"
	"strings"
	"sync"
	"time"
)

// The limits of a file. cmd/docs/reference/limits.md lists them.
const (
	MaxBytes        = 1 << 20
	MaxLines        = 20_000
	maxDepth        = 32
	maxValues       = 200_000 // keys and values, with aliases expanded
	maxContentBytes = 4 << 20 // without comment lines, and with aliases expanded

	// Earlier releases had no limits, so modes other than Strict only protect the memory.
	MaxLenientBytes  = 32 << 20
	maxLenientLines  = 2_000_000
	maxLenientValues = 1_000_000

	// The limits of a Large format.
	MaxLargeBytes = 64 << 20
	MaxLargeLines = 500_000
)

// limits bound the memory that parsing needs.
type limits struct {
	bytes, lines, values, contentBytes int
	statedBytes                        int // the size that errors name
}

func (f Format) limits() limits {
	switch {
	case f.Large:
		return limits{MaxLargeBytes, MaxLargeLines, 2 * MaxLargeLines, MaxLargeBytes, MaxLargeBytes}
	case f.Mode == Strict:
		return limits{MaxBytes, MaxLines, maxValues, maxContentBytes, MaxBytes}
	}
	return limits{MaxLenientBytes, maxLenientLines, maxLenientValues, maxContentBytes, MaxBytes}
}

// A Format holds the rules that differ between kinds of files. The zero value is the format of
// simulation scenario files.
type Format struct {
	// Settings is for files that configure programs. A key without a value is unset, an empty
	// list or map differs from an absent one, and text may contain line breaks.
	Settings bool
	Mode     Mode
	// Large is for a file that has values for each robot, and that only laptops read.
	Large bool
}

// Numbers is a value written as a list of numbers, such as a point.
type Numbers interface {
	// Numbers returns the list that SetNumbers accepts.
	Numbers() []float64
	// SetNumbers sets the value from a list. Its error describes the expected list.
	SetNumbers(list []float64) error
}

// Checker is a value that can validate itself.
type Checker interface{ Check() error }

// A field is one key of a struct.
type field struct {
	index  []int // for FieldByIndex; longer than one inside inlined structs
	key    string
	one    bool // a single list item needs no brackets
	rate   bool
	toggle string
	def    *node // the parsed default tag, or nil
	tag    reflect.StructTag
	// absent returns the value of an absent key. The value is shared and must not be modified.
	absent func() reflect.Value
}

var fieldCache sync.Map // reflect.Type of a struct -> []field

// fieldsOf lists the keys of t in the order of its fields.
func fieldsOf(t reflect.Type) []field {
	if f, ok := fieldCache.Load(t); ok {
		return f.([]field)
	}
	var list []field
	for i := range t.NumField() {
		f := t.Field(i)
		name, opt, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case !f.IsExported():
		case opt == "inline":
			for _, in := range fieldsOf(f.Type) {
				in.index = append([]int{i}, in.index...)
				list = append(list, in)
			}
		case name == "":
			panic("yamlfile: " + t.String() + "." + f.Name + " has no key")
		default:
			fd := field{index: []int{i}, key: name, one: opt == "one", def: defaultOf(t, f), tag: f.Tag}
			fd.rate, fd.toggle = f.Tag.Get("unit") == "rate", f.Tag.Get("toggle")
			fd.absent = sync.OnceValue(func() reflect.Value {
				v := reflect.New(f.Type).Elem()
				setAbsent(fd, v)
				return v
			})
			list = append(list, fd)
		}
	}
	fieldCache.Store(t, list)
	return list
}

// defaultOf parses the default tag of f.
func defaultOf(t reflect.Type, f reflect.StructField) *node {
	text, ok := f.Tag.Lookup("default")
	if !ok {
		return nil
	}
	doc, err := Format{}.parse("default", []byte(text))
	if err != nil {
		panic("yamlfile: default of " + t.String() + "." + f.Name + ": " + err.Error())
	}
	return doc.root
}

var (
	durationType = reflect.TypeFor[time.Duration]()
	textReader   = reflect.TypeFor[encoding.TextUnmarshaler]()
	listReader   = reflect.TypeFor[Numbers]()
)

// isText reports whether t parses itself from text, and is therefore written as a single scalar.
func isText(t reflect.Type) bool { return reflect.PointerTo(t).Implements(textReader) }

// isNumbers reports whether t is written as a list of numbers.
func isNumbers(t reflect.Type) bool { return reflect.PointerTo(t).Implements(listReader) }

// isMapping reports whether t is a struct that is written as a mapping.
func isMapping(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !isText(t) && !isNumbers(t)
}

// Fill sets every zero field of the struct that v points to to its default. It descends into nested
// structs, but leaves nil pointers unchanged. Use it for values built in Go code. Decode applies
// the defaults itself.
func Fill(v any) { fill(reflect.ValueOf(v).Elem()) }

func fill(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		fill(v.Elem())
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			fill(v.Index(i))
		}
	case isMapping(v.Type()):
		for _, f := range fieldsOf(v.Type()) {
			fv := v.FieldByIndex(f.index)
			if f.def != nil && fv.IsZero() {
				decodeDefault(f, fv)
			}
			fill(fv)
		}
	}
}

// setAbsent sets v to the value that field f has when its key is missing from the file.
func setAbsent(f field, v reflect.Value) {
	v.SetZero()
	if f.def != nil {
		decodeDefault(f, v)
	} else if isMapping(v.Type()) {
		for _, in := range fieldsOf(v.Type()) {
			setAbsent(in, v.FieldByIndex(in.index))
		}
	}
}

func decodeDefault(f field, v reflect.Value) {
	d := decoder{doc: &Document{File: "default"}}
	d.decode(f.def, v, f)
	if len(d.errs) > 0 {
		panic("yamlfile: default of " + f.key + ": " + d.errs[0].Error())
	}
}
