package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// internalTerm matches names from the code that mean nothing to an operator. The usual terms of the
// field, such as voter, leader, quorum, soak and roll back, are welcome in messages.
var internalTerm = regexp.MustCompile(`(?i)\b(payloads?|halt(s|ed)?|genesis|electorates?)\b`)

// Messages use the terms of the manual, not internal names. Strings without a space are keys, codes
// and identifiers, and logs are for developers, so neither is checked.
func TestMessagesSpeakToUsers(t *testing.T) {
	var files []string
	for _, pattern := range []string{"../starlingd/*.go", "../netsim/*.go", "../../node/api/*.go", "../../node/daemon/*.go", "../../node/config/*.go", "../../node/internal/status/*.go",
		"../internal/ui/*.go", "../internal/viewmodel/*.go", "../internal/tree/*.go", "../../node/internal/alerting/*.go", "../../node/internal/exposition/*.go"} {
		found, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, found, pattern)
		files = append(files, found...)
	}
	for _, dir := range commandDirs(t) {
		found, err := filepath.Glob(dir + "/*.go")
		require.NoError(t, err)
		files = append(files, found...)
	}
	read := 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, file, nil, 0)
		require.NoError(t, err)
		ast.Inspect(tree, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && logs(call) {
				return false
			}
			lit, ok := n.(*ast.BasicLit)
			if !ok || lit.Kind != token.STRING {
				return true
			}
			text, err := strconv.Unquote(lit.Value)
			require.NoError(t, err)
			if strings.Contains(text, " ") && !strings.HasPrefix(text, "yaml:") {
				read++
				if word := internalTerm.FindString(text); word != "" {
					t.Errorf("%s: internal term %q in a message (see node/ARCHITECTURE.md): %s", set.Position(lit.Pos()), word, text)
				}
			}
			return true
		})
	}
	require.Greater(t, read, 1000)
}

// logs reports whether a call writes to the log.
func logs(call *ast.CallExpr) bool {
	f, ok := call.Fun.(*ast.SelectorExpr)
	return ok && (f.Sel.Name == "Debug" || f.Sel.Name == "Info" || f.Sel.Name == "Warn" || f.Sel.Name == "Error")
}
