package config

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/starling-swarm/starling/artifacts/human"
)

// A source is a file as it was read, to show where a complaint belongs.
type source struct {
	lines []string
	body  ast.Node // nil if the file says nothing
}

// read reads the file data into c.
func (c *Config) read(data []byte) (*source, error) { return decode(data, c) }

// decode reads a file into the struct that into points to.
func decode(data []byte, into any) (*source, error) {
	text := human.YAML(data)
	src := &source{lines: strings.Split(string(text), "\n")}
	f, err := parser.ParseBytes(text, 0)
	if err != nil {
		return nil, src.syntax(err)
	}
	for _, doc := range f.Docs {
		if _, directive := doc.Body.(*ast.DirectiveNode); directive || doc.Body == nil {
			continue
		}
		r := reader{src: src}
		src.body = r.tidy(doc.Body, reflect.TypeOf(into).Elem())
		if len(r.errs) > 0 {
			return nil, errors.Join(r.errs...)
		}
		if err := yaml.NewDecoder(bytes.NewReader(nil), yaml.Strict()).DecodeFromNode(src.body, into); err != nil {
			return nil, src.syntax(err)
		}
		break
	}
	return src, nil
}

// syntax is the YAML parser's complaint, and what is hard to see in the line.
func (s *source) syntax(err error) error {
	var at yaml.Error
	if !errors.As(err, &at) || at.GetToken() == nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	p := at.GetToken().Position
	return s.complaint(p, at.GetMessage()+human.Hint(s.lines[min(max(p.Line, 1), len(s.lines))-1]))
}

// complaint shows the line, and marks the column.
func (s *source) complaint(at *token.Position, text string) error {
	line := strings.TrimRight(s.lines[min(max(at.Line, 1), len(s.lines))-1], "\r")
	return fmt.Errorf("%w: [%d:%d] %s\n>%3d | %s\n%s^", ErrConfig, at.Line, at.Column, text, at.Line, line, strings.Repeat(" ", len(">  1 | ")+max(at.Column, 1)-1))
}

// A reader puts the one form in which the decoder knows them in the place of keys and values that
// people write in many.
type reader struct {
	src  *source
	errs []error
}

func (r *reader) bad(n ast.Node, format string, args ...any) {
	r.errs = append(r.errs, r.src.complaint(n.GetToken().Position, fmt.Sprintf(format, args...)))
}

// tidy returns what to read instead of n, which is for a value of type t. What it does not know
// is the decoder's to refuse.
func (r *reader) tidy(n ast.Node, t reflect.Type) ast.Node {
	text, isScalar := scalar(n)
	switch n := n.(type) {
	case *ast.NullNode:
		if t == reflect.TypeFor[Prometheus]() { // who writes the key alone wants it
			return ast.Bool(like(n, "true"))
		}
	case *ast.AnchorNode:
		n.Value = r.tidy(n.Value, t)
	case *ast.MappingNode:
		r.mapping(n, t)
	case *ast.SequenceNode:
		if t.Kind() == reflect.Map {
			r.bad(n, "want no list here: write NAME: value, without a dash")
		}
		for i := range n.Values {
			if t.Kind() == reflect.Slice {
				n.Values[i] = r.tidy(n.Values[i], t.Elem())
			}
		}
	}
	if !isScalar {
		return n
	}
	if strings.ContainsRune(text, '\ufffd') {
		r.bad(n, "%q has a character that is not UTF-8: save the file as UTF-8", text)
		return n
	}
	_, own := reflect.New(t).Interface().(encoding.TextUnmarshaler)
	switch {
	case t == reflect.TypeFor[time.Duration]():
		d, err := human.Duration(text)
		if err != nil {
			r.bad(n, "%v", err)
		}
		return ast.String(like(n, d.String()))
	case own:
		if err := reflect.New(t).Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)); err != nil {
			r.bad(n, "%v", err)
		}
	case t == reflect.TypeFor[Prometheus]():
		is, ok := human.Bool(text)
		if !ok {
			r.bad(n, "%q: want true, false, or with an address: prometheus: {listen: \"HOST:PORT\"}", text)
		}
		return ast.Bool(like(n, fmt.Sprint(is)))
	case t.Kind() == reflect.Bool:
		is, ok := human.Bool(text)
		if !ok {
			r.bad(n, "%q: want true or false", text)
		}
		return ast.Bool(like(n, fmt.Sprint(is)))
	case t.Kind() == reflect.Slice:
		r.bad(n, "want a list: write [%s]", strings.Join(strings.Fields(text), ", "))
	}
	return n
}

// mapping tidies the keys and values of a struct, or the values of a map.
func (r *reader) mapping(n *ast.MappingNode, t reflect.Type) {
	if t.Kind() == reflect.Map {
		for _, v := range n.Values {
			v.Value = r.tidy(v.Value, t.Elem())
			if _, is := scalar(v.Value); is && t == reflect.TypeFor[Variables]() && v.Value.Type() != ast.LiteralType {
				v.Value = ast.String(like(v.Value, v.Value.GetToken().Value))
			}
		}
	}
	if t.Kind() != reflect.Struct {
		return
	}
	var keys []string
	for i := range t.NumField() {
		keys = append(keys, t.Field(i).Tag.Get("yaml"))
	}
	for i, v := range n.Values {
		text, ok := scalar(v.Key)
		if !ok || v.Key.IsMergeKey() {
			continue
		}
		if _, nothing := v.Value.(*ast.NullNode); nothing && i > 0 && n.IsFlowStyle && strings.TrimLeft(text, "0123456789") != text {
			r.bad(v.Key, "a comma ends the value before it: for a part of a number write a point, .%s", text)
			continue
		}
		key := human.Key(text, keys)
		if key == "" || key != text && find(n, key) != nil {
			hint := ""
			if near := human.Nearest(text, keys); near != "" && near != key {
				hint = fmt.Sprintf("; did you mean %s?", near)
			}
			r.bad(v.Key, "unknown field %q%s", text, hint)
			continue
		}
		if key != text {
			v.Key = ast.String(like(v.Key, key))
		}
		for i := range t.NumField() {
			if keys[i] == key {
				v.Value = r.tidy(v.Value, t.Field(i).Type)
			}
		}
	}
}

// scalar is the text of a value that is one word or line.
func scalar(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.StringNode:
		return n.Value, true
	case *ast.LiteralNode:
		return n.Value.Value, true
	case *ast.IntegerNode: // 1_000 is 1000
		return fmt.Sprint(n.Value), true
	case *ast.FloatNode:
		return fmt.Sprint(n.Value), true
	case *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return n.GetToken().Value, true
	}
	return "", false
}

// like is the token of n with another value, so that complaints still show its line.
func like(n ast.Node, value string) *token.Token {
	t := *n.GetToken()
	t.Type, t.Value = token.StringType, value
	return &t
}
