package yamlfile

import "reflect"

// A Pair is a top-level key with its value, or with the items of its list.
type Pair struct {
	Key    string
	Line   int
	Values []string
}

// Pairs reads a file whose values are text or lists of text, in order. If a value has another
// form, it returns all keys together with the error.
func Pairs(file string, data []byte) ([]Pair, error) {
	doc, err := parse(file, data, Strict)
	if err != nil {
		return nil, err
	}
	d := decoder{doc: doc}
	if doc.root.kind != mapping {
		d.want(doc.root, kindNames[mapping])
	}
	var pairs []Pair
	for _, e := range doc.root.entries {
		pair, items := Pair{Key: e.key.text, Line: e.key.line}, []*node{e.value}
		if e.value.kind == list {
			items = e.value.items
		}
		for _, item := range items {
			if !item.isScalar() {
				d.bad(item, "%s: want a value, or a list of them", pair.Key)
			}
			pair.Values = append(pair.Values, item.text)
		}
		pairs = append(pairs, pair)
	}
	return pairs, Join(d.errs)
}

// Scalars calls do for each scalar field of the struct at v, except those inside lists and maps. do
// receives the field's path and a function set, which parses text by the same rules as a value in a
// file and stores the result in the field.
func Scalars(v any, do func(path string, set func(text string) error)) {
	scalars(reflect.ValueOf(v).Elem(), "", do)
}

func scalars(v reflect.Value, path string, do func(string, func(string) error)) {
	for _, f := range fieldsOf(v.Type()) {
		switch fv := v.FieldByIndex(f.index); {
		case isMapping(fv.Type()):
			scalars(fv, join(path, f.key), do)
		case fv.Kind() != reflect.Slice && fv.Kind() != reflect.Map:
			do(join(path, f.key), func(text string) error { return setText(fv, f, text) })
		}
	}
}
