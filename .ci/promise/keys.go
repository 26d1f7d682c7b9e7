package promise

import (
	"encoding"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Keys returns the keys of a document as jq paths, derived from the struct tags of its type. Each
// line includes the kind of the value: "starling.status/v1 .warnings[].code string". tag is json
// for output documents and yaml for input files.
func Keys(tag, document string, of any) []string {
	w := walker{tag: tag, textual: reflect.TypeFor[encoding.TextMarshaler]()}
	if tag == "yaml" {
		w.textual = reflect.TypeFor[encoding.TextUnmarshaler]()
	}
	w.walk(document+" ", reflect.TypeOf(of))
	return w.lines
}

type walker struct {
	tag     string
	textual reflect.Type // the interface of types that are encoded as strings
	lines   []string
	in      []reflect.Type // the enclosing structs, to detect recursion
}

func (w *walker) walk(path string, t reflect.Type) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	kind := w.kind(t)
	switch {
	case kind != "":
		w.lines = append(w.lines, path+" "+kind)
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		w.walk(path+"[]", t.Elem())
	case t.Kind() == reflect.Map:
		w.walk(path+".*", t.Elem())
	case slices.Contains(w.in, t):
		w.lines = append(w.lines, path+" as above")
	default:
		w.in = append(w.in, t)
		w.fields(path, t)
		w.in = w.in[:len(w.in)-1]
	}
}

func (w *walker) fields(path string, t reflect.Type) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get(w.tag), ",")
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && name == "":
			w.walk(path, f.Type)
		case name == "":
			w.walk(path+"."+f.Name, f.Type)
		default:
			w.walk(path+"."+name, f.Type)
		}
	}
}

// kind returns the kind of value that users see for t, or "" for a composite type.
func (w *walker) kind(t reflect.Type) string {
	switch {
	case reflect.PointerTo(t).Implements(w.textual), w.tag == "yaml" && t == reflect.TypeFor[time.Duration]():
		return "string"
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		return "encodes itself"
	}
	switch k := t.Kind(); {
	case k == reflect.String || k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "string"
	case k == reflect.Bool:
		return "bool"
	case k >= reflect.Int && k <= reflect.Uintptr:
		return "integer"
	case k == reflect.Float32 || k == reflect.Float64:
		return "number"
	case k == reflect.Interface:
		return "anything"
	}
	return ""
}

// schema matches the schema name of a document in source code.
var schema = regexp.MustCompile(`"(starling\.[a-z-]+/v[0-9]+)"`)

// CheckSchemas fails the test if the source files in dir mention a schema that has no keys in
// lines.
func CheckSchemas(t testing.TB, dir string, lines []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no sources in %s: %v", dir, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range schema.FindAllStringSubmatch(string(text), -1) {
			if !strings.HasSuffix(file, "_test.go") && !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, m[1]+" ") }) {
				t.Errorf("%s has a document %s whose keys are in no list: name its type in %s", file, m[1], t.Name())
			}
		}
	}
}
