package yamlfile

import "reflect"

// A Pair is a top-level key with its value, or with the items of its list.
type Pair struct {
	Key    string
	Line   int
	Values []string
}

// Pairs parses a YAML mapping whose values are scalars or lists of scalars, and returns its entries
// in file order. If a value has another form, Pairs returns an error, but still returns all keys.
func Pairs(file string, data []byte) ([]Pair, error) {
	doc, err := Format{}.parse(file, data)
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
				d.bad(item, "%s: expected a value or a list of values", pair.Key)
			}
			pair.Values = append(pair.Values, item.text)
		}
		pairs = append(pairs, pair)
	}
	return pairs, Join(d.errs)
}

// Scalars calls the given function for each scalar field of the struct that v points to, except
// fields inside lists and maps. The function receives the field's path and a setter. The setter
// parses text by the same rules as a value in a file, and stores the result in the field.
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
