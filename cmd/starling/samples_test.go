package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"
)

// playedPages are the guides in which scripts verify all sample output.
var playedPages = []string{"keys.md", "operators.md", "passphrases.md", "audit.md"}

// A sample is a command that a page shows after a prompt, and the output below it.
type sample struct {
	command []string
	output  string
}

var prompted = regexp.MustCompile(`^\w*\$ (starling .*?)(?: +#.*)?$`)

// samplesOf returns the samples in a page that have output. stray holds the output lines that
// follow no command.
func samplesOf(page string) (all []sample, stray []string, err error) {
	data, err := os.ReadFile(filepath.Join("..", "docs", "guides", page))
	var found []*sample
	var last *sample
	for line := range strings.SplitSeq(string(data), "\n") {
		text, indented := strings.CutPrefix(line, "    ")
		switch m := prompted.FindStringSubmatch(text); {
		case !indented && line != "":
			last = nil
		case m != nil:
			last = &sample{command: split(m[1])}
			found = append(found, last)
		case last != nil:
			last.output += text + "\n"
		case line != "" && !strings.HasPrefix(text, "starling "):
			stray = append(stray, text)
		}
	}
	for _, s := range found {
		if s.output = strings.TrimRight(s.output, "\n"); s.output != "" {
			all = append(all, *s)
		}
	}
	return all, stray, err
}

// typedAs reports whether args begins with the sample's command. A word of the sample that contains
// "…" or a space matches any word.
func (s sample) typedAs(args []string) bool {
	for i, word := range s.command {
		if i == len(args) || word != args[i] && !strings.ContainsAny(word, "… ") {
			return false
		}
	}
	return true
}

// varying matches values that differ between runs. In a page, such a value matches any value of the
// same kind.
var varying = regexp.MustCompile(strings.Join([]string{
	`(\b[0-9a-f]{64}\b)`, `(\b[0-9a-f]{8}\b)`, `(\d{4}-\d\d-\d\d)`, `(\d\d:\d\d:\d\d)`, `(\d\d:\d\d)`,
	`([A-Z][a-z]{2} \d\d? [A-Z][a-z]+ \d{4})`, `(orchard\.[a-z0-9]{6})`, `(g1/\d+)`, `(platform=\w+/\w+)`,
}, "|"))

// columnGap matches the padding after a table's header, which depends on the length of paths.
var columnGap = regexp.MustCompile(`([A-Z]) {3,}`)

// pattern returns a regular expression for the sample's output. "…" matches any text within a line,
// or any lines if it stands alone.
func (s sample) pattern() *regexp.Regexp {
	kinds := strings.Split(varying.String(), "|")
	var out strings.Builder
	for line := range strings.SplitSeq(s.output, "\n") {
		if strings.TrimSpace(line) == "…" {
			out.WriteString(`(?:.*\n)+`)
			continue
		}
		line, asked := strings.CutSuffix(line, "[y/N] y")
		at := 0
		for _, m := range varying.FindAllStringSubmatchIndex(line, -1) {
			out.WriteString(regexp.QuoteMeta(line[at:m[0]]))
			for i, kind := range kinds {
				if m[2*i+2] >= 0 {
					out.WriteString(strings.ReplaceAll(kind, `\b`, ""))
				}
			}
			at = m[1]
		}
		out.WriteString(regexp.QuoteMeta(line[at:]))
		if asked { // the answer and its newline are only the terminal's echo
			out.WriteString(`\[y/N\] `)
		} else {
			out.WriteString(`\n`)
		}
	}
	text := columnGap.ReplaceAllString(out.String(), `${1} {3,}`)
	return regexp.MustCompile(`^` + strings.ReplaceAll(text, "…", ".*") + `$`)
}

// sampleCmd implements the script command "sample PAGE CODE starling ARGS…". The command must exit
// with CODE and print what the manual page shows for it. Afterwards stdout holds both streams,
// interleaved as on a terminal.
func sampleCmd(ts *testscript.TestScript, _ bool, args []string) {
	page, code, command := args[0], args[1], args[2:]
	all, _, err := samplesOf(page)
	ts.Check(err)
	got := codeOfExec(ts, append([]string{"sh", "-c", `exec "$@" 2>&1`, "sh"}, command...))
	if strconv.Itoa(got) != code {
		ts.Fatalf("exit code %d, want %s", got, code)
	}
	shown := false
	for _, s := range all {
		if !s.typedAs(command) {
			continue
		}
		if shown = true; !s.pattern().MatchString(ts.ReadFile("stdout")) {
			ts.Fatalf("%s shows something else:\n%s", page, s.output)
		}
	}
	if !shown {
		ts.Fatalf("%s shows no output of this command", page)
	}
}

// A script verifies every sample output in playedPages.
func TestEverySampleOutputIsVerifiedByAScript(t *testing.T) {
	files, err := filepath.Glob("testdata/script/*.txtar")
	require.NoError(t, err)
	var scripts string
	for _, f := range files {
		text, err := os.ReadFile(f)
		require.NoError(t, err)
		scripts += string(text)
	}
	for _, page := range playedPages {
		all, stray, err := samplesOf(page)
		require.NoError(t, err)
		require.NotEmpty(t, all, page)
		require.Empty(t, stray, "%s: write above this output the command that prints it, behind $", page)
		lines := regexp.MustCompile(`(?m)^sample `+page+` \d+ (.*)$`).FindAllStringSubmatch(scripts, -1)
		for _, s := range all {
			played := false
			for _, l := range lines {
				played = played || s.typedAs(strings.Fields(l[1]))
			}
			require.True(t, played, "no script has the line: sample %s CODE %s", page, strings.Join(s.command, " "))
		}
	}
}

func TestSamplePatternsAllowOnlyVariableParts(t *testing.T) {
	p := sample{output: "key 5c1e07aa until 2026-12-25 22:47\n…\nDo this? [y/N] y\ndone: 2 of 3"}.pattern()
	const printed = "key 00000000 until 2027-01-01 01:02\nmore\nDo this? [y/N] done: 2 of 3\n"
	require.Regexp(t, p, printed)
	for was, is := range map[string]string{"00000000": "0000", "until": "till", "more\n": "", "2 of": "1 of", "3\n": "3\nand more\n"} {
		require.NotRegexp(t, p, strings.Replace(printed, was, is, 1))
	}
}
