package config

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const referencePage = "../../cmd/docs/reference/configuration.md"

const referenceHead = `# Configuration reference (robot.yaml)

<!-- Generated from the comments in node/config: go test ./node/config -run TestReference -update -->

This page lists every key of a node's configuration file. The service reads
` + "`/etc/starling/robot.yaml`" + `. To validate a file, run ` + "`starlingd --config FILE --check`" + `.
Add ` + "`--print`" + ` to see the effective settings. An unknown key is an error, which is reported with
its line number.

Environment variables override the scalar keys outside ` + "`components`" + `. For example,
` + "`STARLING_LISTEN_GOSSIP`" + ` overrides ` + "`listen.gossip`" + `.

Write durations as 90s, 15m or 2h. Write sizes as 64MiB, 1.5GB or a number of bytes. See
[YAML files](yaml.md) for the rules on strings, numbers and quotes.
`

// A reference generates the reference page of keys from the configuration types.
type reference struct {
	structs map[string]*ast.StructType
	about   map[string]string // the comment of each type
	keys    map[string]string // the key of each Go name
	out     strings.Builder
}

// The reference page matches the comments in the code.
func TestReference(t *testing.T) {
	r := &reference{structs: map[string]*ast.StructType{}, about: map[string]string{}, keys: map[string]string{}}
	files := token.NewFileSet()
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go") {
			f, err := parser.ParseFile(files, e.Name(), nil, parser.ParseComments)
			require.NoError(t, err)
			r.read(f)
		}
	}
	r.out.WriteString(referenceHead)
	r.table(t, "Config", "")
	if *update {
		require.NoError(t, os.WriteFile(referencePage, []byte(r.out.String()), 0o644))
	}
	want, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	require.Equal(t, string(want), r.out.String(), "go test ./node/config -run TestReference -update regenerates the page")
}

func (r *reference) read(f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		d, ok := n.(*ast.GenDecl)
		if !ok || d.Tok != token.TYPE {
			return true
		}
		spec := d.Specs[0].(*ast.TypeSpec)
		if s, ok := spec.Type.(*ast.StructType); ok {
			r.structs[spec.Name.Name], r.about[spec.Name.Name] = s, d.Doc.Text()
			for _, f := range s.Fields.List {
				for _, name := range f.Names {
					if k := key(f); k != "" {
						r.keys[name.Name] = k
					}
				}
			}
		}
		return false
	})
}

func key(f *ast.Field) string {
	if f.Tag == nil {
		return ""
	}
	return reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("yaml")
}

// table writes the keys of one type, followed by those of its nested types.
func (r *reference) table(t *testing.T, name, prefix string) {
	if prefix != "" {
		fmt.Fprintf(&r.out, "\n## %s\n\n%s\n", strings.TrimSuffix(prefix, "."), r.intro(name, prefix))
	}
	r.out.WriteString("\n| Key | Description |\n|---|---|\n")
	type part struct{ name, prefix string }
	var parts []part
	for _, f := range r.structs[name].Fields.List {
		if key(f) == "" {
			continue
		}
		k := prefix + key(f)
		text := r.row(f)
		require.NotEmpty(t, text, "describe %s in a comment", k)
		if of, suffix := holds(f.Type); r.structs[of] != nil && key(r.structs[of].Fields.List[0]) != "" {
			parts = append(parts, part{of, k + suffix + "."})
			text += " See below."
		}
		fmt.Fprintf(&r.out, "| `%s` | %s |\n", k, text)
	}
	for _, p := range parts {
		r.table(t, p.name, p.prefix)
	}
}

// intro returns the first paragraph of a section: the comment of its type, without the Go name.
func (r *reference) intro(name, prefix string) string {
	if rest, ok := strings.CutPrefix(r.about[name], "A "+name); ok {
		return r.words("A " + strings.ToLower(name) + rest)
	}
	return r.words("`" + strings.TrimSuffix(prefix, ".") + "`" + strings.TrimPrefix(r.about[name], name))
}

// row returns the description of a field's key, taken from its comment.
func (r *reference) row(f *ast.Field) string {
	text := r.words(f.Doc.Text() + f.Comment.Text())
	for _, start := range []string{"`" + key(f) + "` is ", "`" + key(f) + "` are ", "`" + key(f) + "` "} {
		text = strings.TrimPrefix(text, start)
	}
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

// holds returns the type of a key's value, or of its elements for a list or map.
func holds(t ast.Expr) (name, suffix string) {
	switch t := t.(type) {
	case *ast.Ident:
		return t.Name, ""
	case *ast.MapType:
		name, _ = holds(t.Value)
		return name, ".NAME"
	case *ast.ArrayType:
		name, _ = holds(t.Elt)
		return name, "[]"
	}
	return "", ""
}

// goName also matches "local API" and "CPU limit" as a whole, so that they are not mistaken for
// the fields API and CPU.
var goName = regexp.MustCompile(`\b(local API|CPU limit|[A-Z][A-Za-z]+)\b`)

// words replaces the Go field names in a comment with their YAML keys.
func (r *reference) words(comment string) string {
	return goName.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(w string) string {
		if k := r.keys[w]; k != "" {
			return "`" + k + "`"
		}
		return w
	})
}
