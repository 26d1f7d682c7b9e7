// Textmatch lists the lines whose logic inspects a message that is meant for people.
//
//	go run ./.ci/textmatch [DIRECTORY]
//
// Logic must read codes and fields (package cause). Only package legacy knows the texts of released
// builds. The output of another program or library sometimes has no code. Such a line, or the line
// above it, needs a comment that starts with "// external text: " and names the source. A search
// for words that a user has entered needs "// search by a user: ". An invariant of the simulator that
// checks what people read needs "// wording under test: ". Display code that works with every
// wording, such as the removal of a repeated line, needs "// any wording: ".
//
// The check reads syntax only. It recognizes a message by the name of its field, method or variable,
// and follows assignments within a function.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const legacyPackage = "artifacts/legacy"

var (
	exemption = regexp.MustCompile(`// (external text|search by a user|wording under test|any wording): \S`)

	// messageField matches the fields and methods that hold a message, and messageVariable the variables.
	messageField    = regexp.MustCompile(`(Reason|Hint|Message|Cause|Words)$|^(Text|Next|Error|Summary|Detail|Problem|Why|Explain|Change|reason|hint|cause|why)$`)
	messageVariable = regexp.MustCompile(`^(reason|hint|cause|why|sentence|warning|note)$`)
	// fixedName matches error variables and constant phrases.
	fixedName = regexp.MustCompile(`^[Ee]rr[A-Z]|Words$`)

	// matchers are the functions of package strings, and the methods of a regexp, that search a text.
	matchers = regexp.MustCompile(`^(Contains|Has(Pre|Suf)fix|Cut(Prefix|Suffix)?|(Last)?Index|Count|Trim(Pre|Suf)fix|Replace(All)?|Split\w*|EqualFold)$`)
	regexps  = regexp.MustCompile(`^(MatchString|Find(All)?String\w*|ReplaceAll(Literal)?String\w*)$`)
	word     = regexp.MustCompile(`\pL`)
)

func main() {
	root := "."
	if len(os.Args) > 1 {
		root = os.Args[1]
	}
	found, err := checkTree(os.DirFS(root))
	if err != nil {
		log.Fatal(err)
	}
	for _, line := range found {
		fmt.Println(line)
	}
	if len(found) > 0 {
		log.SetFlags(0)
		log.Fatalf("%d lines match the text of a message; read its code and fields instead (package cause)", len(found))
	}
}

// checkTree returns the offending lines of all Go files other than tests, as "file:line: source".
func checkTree(tree fs.FS) (found []string, _ error) {
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == legacyPackage || entry.Name() == "testdata" || entry.Name() == "node_modules" || name != "." && entry.Name()[0] == '.'):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		lines, err := checkFile(name, string(source))
		found = append(found, lines...)
		return err
	})
	return found, err
}

func checkFile(name, source string) (found []string, _ error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	lines := append([]string{""}, strings.Split(source, "\n")...) // by line number
	for _, declaration := range file.Decls {
		variables := messages{}
		ast.Inspect(declaration, func(n ast.Node) bool {
			if variables.visit(n) {
				if at := positions.Position(n.Pos()).Line; !exemption.MatchString(lines[at-1] + lines[at]) {
					found = append(found, fmt.Sprintf("%s:%d: %s", name, at, strings.TrimSpace(lines[at])))
				}
			}
			return true
		})
	}
	return slices.Compact(found), nil
}

// messages is the set of a function's variables that were assigned a message.
type messages map[string]bool

// visit records an assignment of a message, and reports whether n matches a message's text.
func (m messages) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if name, ok := n.Lhs[i].(*ast.Ident); ok && m.has(value) {
				m[name.Name] = true
			}
		}
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) &&
			(m.has(n.X) && isWording(n.Y) || m.has(n.Y) && isWording(n.X) || m.has(n.X) && m.has(n.Y) && (isFixed(n.X) || isFixed(n.Y)))
	case *ast.SwitchStmt:
		return m.has(n.Tag) && slices.ContainsFunc(n.Body.List, func(c ast.Stmt) bool { return slices.ContainsFunc(c.(*ast.CaseClause).List, isWording) })
	case *ast.CallExpr:
		function, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || len(n.Args) == 0 {
			return false
		}
		if isStrings(function) && matchers.MatchString(function.Sel.Name) {
			_, literal := n.Args[1].(*ast.BasicLit)
			return m.has(n.Args[1]) || m.has(n.Args[0]) && (!literal || isWording(n.Args[1])) // punctuation and line breaks are layout
		}
		return m.has(n.Args[0]) && (regexps.MatchString(function.Sel.Name) || function.Sel.Name == "Sscanf")
	}
	return false
}

// has reports whether e is a message, or is derived from one by a function of package strings.
func (m messages) has(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return m[e.Name] || messageVariable.MatchString(e.Name)
	case *ast.SelectorExpr:
		return messageField.MatchString(e.Sel.Name)
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (m.has(e.X) || m.has(e.Y))
	case *ast.CallExpr:
		function, ok := e.Fun.(*ast.SelectorExpr)
		return ok && (len(e.Args) == 0 && m.has(function) || isStrings(function) && len(e.Args) > 0 && m.has(e.Args[0]))
	}
	return false
}

func isStrings(function *ast.SelectorExpr) bool {
	pkg, ok := function.X.(*ast.Ident)
	return ok && pkg.Name == "strings"
}

// isFixed reports whether the message e is derived from an error variable or a constant phrase. A
// comparison of two other messages only detects a change.
func isFixed(e ast.Expr) (fixed bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		name, ok := n.(*ast.Ident)
		fixed = fixed || ok && fixedName.MatchString(name.Name)
		return !fixed
	})
	return fixed
}

// isWording reports whether e is a string literal with a letter.
func isWording(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && word.MatchString(strings.NewReplacer(`\n`, "", `\r`, "", `\t`, "").Replace(literal.Value))
}
