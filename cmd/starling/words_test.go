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

var (
	// inside are words of those who change the code. People who run a fleet read of programs,
	// frozen updates, checks, update locks, watch times, deciding robots and blocked releases.
	inside = regexp.MustCompile(`(?i)\b(payloads?|halt(s|ed)?|gates?|soak(s|ed)?|exposure|voters?|votes?|voting|quorum|quarantined?|hil|generations?|genesis|electorates?)\b`)
	// asTyped are keys, labels and values that people type or that scripts look for.
	asTyped = strings.NewReplacer("gate.mode", "", "{gate: {mode:", "", "role=hil", "", "such as hil", "", "soak: 1s, exposure: 2s", "", "quorum OK", "", "voters are there, %s leads", "")
)

// What people read says what they know. Words without a space are keys, codes and names, and
// logs are for those who know the code.
func TestMessagesSpeakToUsers(t *testing.T) {
	var files []string
	for _, pattern := range []string{"*.go", "../starlingd/*.go", "../netsim/*.go", "../../node/api/*.go", "../../node/daemon/*.go", "../../node/config/*.go", "../../node/status*.go", "../../node/warn*.go", "../../node/explain*.go",
		"../internal/ui/*.go", "../internal/sight/*.go", "../internal/tree/*.go", "../../node/internal/alerting/*.go", "../../node/internal/exposition/*.go"} {
		found, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, found, pattern)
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
				if word := inside.FindString(asTyped.Replace(text)); word != "" {
					t.Errorf("%s: people read %q in: %s", set.Position(lit.Pos()), word, text)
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
