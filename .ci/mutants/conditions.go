package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// The kinds of generated mutants.
const (
	kindBranch     = "branch"      // an "if" or a "case" is never taken
	kindErrorCheck = "error check" // the same, for a comparison of err with nil
	kindOperand    = "operand"     // an operand of && or || has no effect
)

// A condition is a boolean expression that a generated mutant replaces with a constant.
type condition struct {
	file       string // below the module's root
	line       int
	start, end int // offsets in the file
	function   string
	text       string
	kind       string
	constant   bool
}

func (c condition) pkg() string { return path.Dir(c.file) }

func (c condition) String() string {
	return fmt.Sprintf("%s:%d %s: %s => %t", c.file, c.line, c.function, c.text, c.constant)
}

// findConditions returns the conditions in the functions of a package, without its tests.
func findConditions(root, pkg string) (all []condition, err error) {
	p, err := build.ImportDir(filepath.Join(root, pkg), 0)
	if err != nil {
		return nil, err
	}
	for _, name := range p.GoFiles {
		source, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, err
		}
		found, err := conditionsOf(path.Join(pkg, name), source)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func conditionsOf(file string, source []byte) (all []condition, err error) {
	fset := token.NewFileSet()
	tree, err := parser.ParseFile(fset, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var function string
	add := func(e ast.Expr, kind string, constant bool) {
		start, end := fset.Position(e.Pos()), fset.Position(e.End())
		text := strings.Join(strings.Fields(string(source[start.Offset:end.Offset])), " ")
		if kind == kindBranch && (text == "err != nil" || text == "err == nil") {
			kind = kindErrorCheck
		}
		all = append(all, condition{file, start.Line, start.Offset, end.Offset, function, text, kind, constant})
	}
	visit := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.IfStmt:
			add(n.Cond, kindBranch, false)
		case *ast.SwitchStmt:
			for _, e := range caseConditions(n) {
				add(e, kindBranch, false)
			}
		case *ast.BinaryExpr:
			for _, e := range operands(n) {
				add(e, kindOperand, n.Op == token.LAND)
			}
		}
		return true
	}
	for _, decl := range tree.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			function = f.Name.Name
			ast.Inspect(f, visit)
		}
	}
	return all, nil
}

// caseConditions returns the cases of a switch that has no tag.
func caseConditions(s *ast.SwitchStmt) (list []ast.Expr) {
	if s.Tag != nil {
		return nil
	}
	for _, clause := range s.Body.List {
		list = append(list, clause.(*ast.CaseClause).List...)
	}
	return list
}

// operands returns the operands of && or ||. The chain a && b && c has the operands a, b and c, so
// the inner a && b is left out.
func operands(e *ast.BinaryExpr) []ast.Expr {
	if e.Op != token.LAND && e.Op != token.LOR {
		return nil
	}
	return slices.DeleteFunc([]ast.Expr{e.X, e.Y}, func(x ast.Expr) bool {
		inner, ok := x.(*ast.BinaryExpr)
		return ok && inner.Op == e.Op
	})
}

// sample returns n of the conditions, in their order. The choice depends on the seed and on each
// condition's text, but not on its line. Most of a sample therefore survives changes of the code.
func sample(all []condition, n int, seed uint64) []condition {
	ranks, repeats := map[condition][]byte{}, map[string]int{}
	for _, c := range all {
		name := fmt.Sprintln(seed, c.file, c.function, c.text, c.constant)
		repeats[name]++
		sum := sha256.Sum256(fmt.Append(nil, name, repeats[name]))
		ranks[c] = sum[:]
	}
	ranked := slices.SortedFunc(slices.Values(all), func(a, b condition) int { return bytes.Compare(ranks[a], ranks[b]) })
	for _, c := range ranked[min(n, len(ranked)):] {
		delete(ranks, c)
	}
	return slices.DeleteFunc(slices.Clone(all), func(c condition) bool { return ranks[c] == nil })
}

// instrument wraps those conditions that are in file with a call of the function in switchSource. A
// mutant's number is its index in list. Line numbers stay the same.
func instrument(file string, source []byte, list []condition) []byte {
	type insertion struct {
		offset, order int
		text          string
	}
	var insertions []insertion
	for i, c := range list {
		if c.file == file {
			// At one offset, a longer expression opens first, and a shorter one closes first.
			insertions = append(insertions,
				insertion{c.start, -c.end, fmt.Sprintf("generatedMutant(%d, ", i)},
				insertion{c.end, -c.start, fmt.Sprintf(", %t)", c.constant)})
		}
	}
	slices.SortFunc(insertions, func(a, b insertion) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	var out []byte
	done := 0
	for _, in := range insertions {
		out = append(append(out, source[done:in.offset]...), in.text...)
		done = in.offset
	}
	return append(out, source[done:]...)
}

// switchSource is added to an instrumented package, whose name and number of mutants fill its verbs.
// One build thus serves all mutants of the package, and $MUTANT selects one. The file $MUTANTS_REACHED
// receives the number of each mutant that would have changed a value.
const switchSource = `package %s

import (
	"os"
	"strconv"
	"sync/atomic"
)

var (
	generatedMutantActive, _ = strconv.Atoi(os.Getenv("MUTANT")) // counts from 1
	generatedMutantLog       = os.Getenv("MUTANTS_REACHED")
	generatedMutantReached   [%d]atomic.Bool
)

func generatedMutant[B ~bool](n int, value, constant B) B {
	if n+1 == generatedMutantActive {
		return constant
	}
	if value != constant && generatedMutantLog != "" && !generatedMutantReached[n].Swap(true) {
		f, err := os.OpenFile(generatedMutantLog, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			panic(err)
		}
		defer f.Close()
		if _, err := f.WriteString(strconv.Itoa(n) + "\n"); err != nil {
			panic(err)
		}
	}
	return value
}
`
