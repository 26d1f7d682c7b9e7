package main

import (
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// runWords are the words of a command as a shell would read it. One that only a shell can run, with
// variables, pipes or several commands, is handed to one.
func runWords(text string) ([]string, error) {
	file, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(text), "")
	if err != nil {
		return nil, usageError("--run " + human.ShellQuote(text) + ": " + err.Error())
	}
	if len(file.Stmts) == 0 {
		return nil, nil
	}
	call, simple := file.Stmts[0].Cmd.(*syntax.CallExpr)
	simple = simple && len(file.Stmts) == 1 && len(call.Assigns) == 0 && len(file.Stmts[0].Redirs) == 0 && !file.Stmts[0].Background && !file.Stmts[0].Negated
	bash := strings.HasPrefix(strings.TrimSpace(text), "source ") // a word of bash alone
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

// colconMark is in the install tree of every workspace that colcon has built.
const colconMark = ".colcon_install_layout"

// inWorkspace has a command find what a colcon workspace offers, as a person does who reads its
// setup.sh first. That knows where it was built; on robots it lies elsewhere.
func inWorkspace(found *bundle.Found, run []string) []string {
	has := func(name string) bool {
		e := found.File(name)
		return e != nil && e.Kind == manifest.File
	}
	if !has(colconMark) || !has("setup.sh") || len(run) == 0 || has(run[0]) && run[0] == "run" { // a file run does it itself
		return run
	}
	return append([]string{"sh", "-c", `COLCON_CURRENT_PREFIX="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh" && exec "$@"`, "setup.sh"}, run...)
}
