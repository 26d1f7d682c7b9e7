package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// nonstandard lists phrases that users do not understand or would not search for: names from the
// code, and everyday words in place of the terms in cmd/docs/glossary.md.
var nonstandard = []struct {
	phrase, use, example string
}{
	{`payloads?`, "program", "the payload exited"},
	{`halt(s|ed)?`, "freeze", "the swarm is halted"},
	{`genesis`, "bootstrap", "sign a genesis"},
	{`electorates?`, "voters", "the electorate changed"},
	{`deciding (robots?|ones?)|who (decides|leads)`, "voter, leader", "too few deciding robots"},
	{`must be on`, "quorum", "3 of 4 must be on"},
	{`(take|takes|taken|taking|took|throw|thrown)( \w+){0,2} back`, "roll back", "resume, or take it back"},
	{`(go|goes|gone|going|went) back|ways? back`, "roll back, rollback", "nothing to go back to"},
	{`puts?( \w+){0,2} off`, "defer", "robots put the release off"},
	{`(is|are|was|were|stays?) (well[.,;:]|well$|ill|sick)`, "healthy, unhealthy", "r1 is well"},
	{`(not|never|last) heard|hear[ds]? (of|from|nothing)|(is|are|was|were) away`, "offline, unreachable", "r1 is not heard"},
	{`(final|wave) watch|watch time|(is|are) watched`, "soak", "each canary is watched"},
	{`anew`, "again, re-bootstrap", "the swarm starts anew"},
	{`may switch|(its|their) turn`, "is updating, its batch", "1 robot, may switch"},
	{`go(es)? on`, "continue", "resume to go on"},
	{`hand(s|ed)? out`, "upload, serve", "the laptop hands out releases"},
	{`(no|make|makes|has|have) room`, "disk space", "no room for a release"},
	{`mend(s|ed)?`, "repair, fix", "mend the bench"},
	{`folders?`, "directory", "the release's folder"},
	{`(a|the) stick`, "USB drive", "carry it on a stick"},
	{`nobody|somebody|whoever|whatever`, "a noun, such as no member", "nobody takes it now"},
	{`counts? (no longer|for nothing)`, "is invalid", "its keys count for nothing"},
	{`type (it )?again`, "run the command again", "then type it again"},
	{`for good`, "permanently", "r1 is gone for good"},
	{`says|said|(does not|no) answer`, "reports, responds", "r1 does not answer"},
	{`lets? (\w+ )?in|not let into`, "admit", "the invite lets robots in"},
	{`for people|last words|goodbye`, "a description of the content", "one line for people"},
}

// nonstandardStart matches a text that starts with a nonstandard phrase. The name of the matching
// group is the phrase's index.
var nonstandardStart = func() *regexp.Regexp {
	var groups []string
	for i, n := range nonstandard {
		groups = append(groups, fmt.Sprintf("(?P<%d>%s)", i, n.phrase))
	}
	return regexp.MustCompile(`^(?:` + strings.Join(groups, "|") + `)(?:$|[^\w/-])`)
}()

// objection returns the first nonstandard phrase in text with its replacement, or "".
func objection(text string) string {
	words := strings.Fields(strings.ToLower(text))
	for at := range words {
		start := strings.TrimLeft(strings.Join(words[at:min(at+4, len(words))], " "), `("'*[>`)
		for group, found := range nonstandardStart.FindStringSubmatch(start) {
			if i, err := strconv.Atoi(nonstandardStart.SubexpNames()[group]); err == nil && found != "" {
				return fmt.Sprintf("instead of %q, write: %s", found, nonstandard[i].use)
			}
		}
	}
	return ""
}

func TestEachNonstandardPhraseIsFound(t *testing.T) {
	for _, n := range nonstandard {
		require.Contains(t, objection(n.example), "write: "+n.use, n.example)
	}
	require.Empty(t, objection("r4 is ready and waiting for quorum: 3 of 4 voters needed; see /media/stick/halt.json"))
}

// stableLogMessages lists the values of msg= that the manual documents or that scripts match.
var stableLogMessages = []string{
	"phase", "proposal", "leader", "order certified", "decision refused", "listening", "joined", "robot joined",
	"payload started", "payload adopted", "payload exited", "payload ended", "safe to leave", "updates are frozen",
	"member is on the local network",
}

// Messages, including log messages, use the standard terms. Strings without a space are keys, codes
// and identifiers, so they are not checked.
func TestMessagesUseStandardTerms(t *testing.T) {
	exempt := exemptStrings(t)
	read, logged := 0, map[string]bool{}
	for _, file := range productFiles(t, ".go") {
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, file, nil, 0)
		require.NoError(t, err)
		ast.Inspect(tree, func(n ast.Node) bool {
			if msg := logMessage(n); slices.Contains(stableLogMessages, msg) {
				logged[msg] = true
				return false
			}
			if _, ok := n.(*ast.StructType); ok { // its only strings are tags
				return false
			}
			lit, ok := n.(*ast.BasicLit)
			if !ok || lit.Kind != token.STRING {
				return true
			}
			text, err := strconv.Unquote(lit.Value)
			require.NoError(t, err)
			if !strings.Contains(text, " ") {
				return true
			}
			read++
			if why := objection(text); why != "" {
				if _, listed := exempt[text]; !listed {
					t.Errorf("%s: %s: %q", set.Position(lit.Pos()), why, text)
				}
				exempt[text] = true
			}
			return true
		})
	}
	require.Greater(t, read, 5000)
	for _, msg := range stableLogMessages {
		require.True(t, logged[msg], "scripts match the log message %q, so it must not change", msg)
	}
	for text, used := range exempt {
		require.True(t, used, "remove this line from testdata/exempt-strings.txt: %q", text)
	}
}

// --quiet hides notes, so a warning must be printed with Env.Warn or Operator.warn.
func TestNoWarningIsPrintedAsANote(t *testing.T) {
	asNote := regexp.MustCompile(`\.(Note|notify)\("(?i:warning): [^"].*`)
	for _, file := range productFiles(t, ".go") {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Empty(t, asNote.FindAllString(string(source), -1), file)
	}
}

var (
	tsCode       = regexp.MustCompile(`(?m)(^|\s)//.*$|\$\{[^{}]*\}|(?s)/\*.*?\*/`)
	tsText       = regexp.MustCompile("\"[^\"\n]* [^\"\n]*\"|`[^`]* [^`]*`|>[^<>{}=;]* [^<>{}=;]*[<{]")
	markdownCode = regexp.MustCompile("(?s)```.*?```|`[^`]*`|(?m:^    [^\n]*$)")
)

func TestWebPageUsesStandardTerms(t *testing.T) {
	read := 0
	for _, file := range productFiles(t, ".ts", ".tsx") {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, text := range tsText.FindAllString(tsCode.ReplaceAllString(string(source), ""), -1) {
			read++
			if why := objection(text); why != "" {
				t.Errorf("%s: %s: %s", file, why, text)
			}
		}
	}
	require.Greater(t, read, 100)
}

// The manual's prose uses the standard terms. Code may quote names that cannot change.
func TestManualUsesStandardTerms(t *testing.T) {
	read := 0
	for name, page := range pages(t) {
		if name != "README.md" && !strings.HasPrefix(name, "cmd/docs/") {
			continue
		}
		for paragraph := range strings.SplitSeq(markdownCode.ReplaceAllString(page, "CODE"), "\n\n") {
			read++
			if why := objection(paragraph); why != "" {
				t.Errorf("%s: %s: %.200s", name, why, paragraph)
			}
		}
	}
	require.Greater(t, read, 1000)
}

// exemptStrings reads the strings that may keep a nonstandard phrase. All values are false.
func exemptStrings(t *testing.T) map[string]bool {
	list, err := os.ReadFile("testdata/exempt-strings.txt")
	require.NoError(t, err)
	exempt := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			text, err := strconv.Unquote(line)
			require.NoError(t, err, line)
			exempt[text] = false
		}
	}
	return exempt
}

// notForUsers lists the paths whose strings users never read.
var notForUsers = []string{
	".ci", ".git", "artifacts/bench", "artifacts/planted", "artifacts/canonical/vector", "netsim/exact", // tools for developers
	"artifacts/legacy",             // the frozen texts of released builds
	"cmd/netsim/internal/generate", // templates with the keys of scenarios
}

// productFiles returns the repository's source files with one of the extensions, except for tests.
func productFiles(t *testing.T, extensions ...string) (files []string) {
	require.NoError(t, filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		skip := slices.Contains(notForUsers, strings.TrimPrefix(filepath.ToSlash(path), "../../"))
		if d.IsDir() && (skip || d.Name() == "node_modules" || d.Name() == "testdata" || strings.HasSuffix(d.Name(), "test")) {
			return filepath.SkipDir
		}
		if !skip && slices.Contains(extensions, filepath.Ext(path)) && !strings.HasSuffix(path, "_test.go") {
			files = append(files, path)
		}
		return nil
	}))
	return files
}

// logMessage returns the literal message of a call that writes to the log, or "" for any other node.
func logMessage(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return ""
	}
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains([]string{"Debug", "Info", "Warn", "Error"}, f.Sel.Name) {
		return ""
	}
	if lit, ok := call.Args[0].(*ast.BasicLit); ok {
		return strings.Trim(lit.Value, `"`)
	}
	return ""
}
