package node

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An internal type has no page in go doc that a user can open, so no exported type may be an alias of
// one, or have one in an exported field.
func TestPublicTypesAreNotInternal(t *testing.T) {
	for name := range readImportRules(t) {
		if strings.Contains(name, "internal/") {
			continue
		}
		paths, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		require.NoError(t, err)
		for _, p := range paths {
			if !strings.HasSuffix(p, "_test.go") {
				checkPublicTypes(t, p)
			}
		}
	}
}

func checkPublicTypes(t *testing.T, name string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	internal := map[string]bool{}
	for _, i := range file.Imports {
		imported := strings.Trim(i.Path.Value, `"`)
		local := path.Base(imported)
		if i.Name != nil {
			local = i.Name.Name
		}
		internal[local] = strings.Contains(imported, "/internal/")
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl, *ast.ValueSpec:
			return false
		case *ast.TypeSpec:
			return n.Name.IsExported()
		case *ast.Field:
			return len(n.Names) == 0 || n.Names[0].IsExported()
		case *ast.SelectorExpr:
			if from, ok := n.X.(*ast.Ident); ok && internal[from.Name] {
				t.Errorf("%s: %s.%s is internal: move it to a public package, such as node/model", positions.Position(n.Pos()), from, n.Sel)
			}
		}
		return true
	})
}
