package main

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/human"
)

const modulePrefix = "github.com/starling-swarm/starling/"

// constantLoader type-checks this module's packages far enough to evaluate their constants.
type constantLoader map[string]*types.Package

func (l constantLoader) Import(path string) (*types.Package, error) {
	dir, ours := strings.CutPrefix(path, modulePrefix)
	if !ours {
		return nil, errors.ErrUnsupported
	}
	if l[path] != nil {
		return l[path], nil
	}
	pkg, err := build.ImportDir("../../"+dir, 0)
	if err != nil {
		return nil, err
	}
	positions, files := token.NewFileSet(), make([]*ast.File, len(pkg.GoFiles))
	for i, name := range pkg.GoFiles {
		if files[i], err = parser.ParseFile(positions, filepath.Join(pkg.Dir, name), nil, 0); err != nil {
			return nil, err
		}
	}
	config := types.Config{Importer: l, IgnoreFuncBodies: true, Error: func(error) {}}
	l[path], _ = config.Check(path, positions, files, nil) // imports of other modules always fail
	return l[path], nil
}

// A number in the table of limits may be followed by a comment that names its constant.
func TestLimitsPageMatchesTheCode(t *testing.T) {
	page, loader := pages(t)["cmd/docs/reference/limits.md"], constantLoader{}
	rows := regexp.MustCompile(`([\d,]+(?: \w+)?) <!-- (\S+)\.(\w+) -->`).FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, rows)
	require.Len(t, rows, strings.Count(page, "<!--"))
	for _, row := range rows {
		documented, err := human.Bytes(strings.ReplaceAll(row[1], ",", ""))
		require.NoError(t, err)
		pkg, err := loader.Import(modulePrefix + row[2])
		require.NoError(t, err)
		constant, ok := pkg.Scope().Lookup(row[3]).(*types.Const)
		require.True(t, ok, "no such constant: %s", row[0])
		require.Equal(t, constant.Val().String(), strconv.FormatInt(documented, 10), row[0])
	}
}
