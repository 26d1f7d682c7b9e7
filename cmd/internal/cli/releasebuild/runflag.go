package releasebuild

import (
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// SplitCommand splits a command into words as a shell would. A command with variables, pipes or
// several statements is wrapped in a shell.
func SplitCommand(text string) ([]string, error) {
	file, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(text), "")
	if err != nil {
		return nil, problem.Usage("invalid --run " + human.ShellQuote(text) + ": " + err.Error())
	}
	if len(file.Stmts) == 0 {
		return nil, nil
	}
	call, simple := file.Stmts[0].Cmd.(*syntax.CallExpr)
	simple = simple && len(file.Stmts) == 1 && len(call.Assigns) == 0 && len(file.Stmts[0].Redirs) == 0 && !file.Stmts[0].Background && !file.Stmts[0].Negated
	bash := strings.HasPrefix(strings.TrimSpace(text), "source ") // "source" exists only in bash
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.ParamExp, *syntax.CmdSubst, *syntax.ArithmExp, *syntax.ProcSubst:
			simple = false
		}
		return true
	})
	if simple && !bash {
		return expand.Fields(&expand.Config{}, call.Args...)
	}
	if _, err := syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(text), ""); bash || err != nil {
		return []string{"bash", "-c", text}, nil
	}
	return []string{"sh", "-c", text}, nil
}
