package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var twoCores = machine{cores: 2, memoryGiB: 8}

// A project is a git repository with a Go module, the real prelude, and some steps.
type project struct {
	t    *testing.T
	root string
}

// newProject takes pairs of a step's name and its script. The steps form the suite run.
func newProject(t *testing.T, steps ...string) project {
	p := project{t, t.TempDir()}
	text, err := os.ReadFile("../prelude")
	require.NoError(t, err)
	p.write(prelude, string(text))
	p.write("go.mod", "module m\ngo 1.26\n")
	p.write("app/app.go", "package app\nimport (\n_ \"embed\"\n_ \"m/lib\"\n)\n//go:embed pages/*.txt\nvar page string\n")
	p.write("app/pages/a.txt", "")
	p.write("app/app_test.go", "package app\nimport (\n\"testing\"\n_ \"m/fake\"\n)\nfunc TestGood(t *testing.T) {}\nfunc TestSkips(t *testing.T) { t.Skip() }\n")
	for _, name := range []string{"lib", "fake", "other"} {
		p.write(name+"/a.go", "package "+name+"\n")
	}
	p.write("docs/a.md", "")
	p.write(".ci/helper", "source .ci/inner # not .ci/unused\n")
	p.write(".ci/inner", "")
	p.write(".ci/unused", "")
	var names []string
	for i := 0; i < len(steps); i += 2 {
		names = append(names, steps[i])
		p.write(stepsDir+"/"+steps[i], steps[i+1]+"\n")
	}
	p.write(stepsDir+"/run.list", strings.Join(names, "\n"))
	p.write(stepsDir+"/long.list", "")
	p.write(recordFile, recordHeader)
	p.git("init")
	p.commit()
	return p
}

func (p project) write(file, text string) {
	file = filepath.Join(p.root, file)
	require.NoError(p.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(p.t, os.WriteFile(file, []byte(text), 0o644))
}

func (p project) git(args ...string) {
	cmd := exec.Command("git", append([]string{"-C", p.root, "-c", "user.name=test", "-c", "user.email=test@example.org"}, args...)...)
	cmd.Env = append(cmd.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	out, err := cmd.CombinedOutput()
	require.NoError(p.t, err, "%s", out)
}

func (p project) commit() {
	p.git("add", "--all")
	p.git("commit", "--message", "change")
}

// run returns the runner's output, and requires an exit code.
func (p project) run(want int, args ...string) string {
	p.t.Helper()
	var out strings.Builder
	code, err := run(p.t.Context(), &out, p.root, twoCores, args)
	require.NoError(p.t, err)
	require.Equal(p.t, want, code, out.String())
	return out.String()
}

func (p project) stale() []string {
	var out strings.Builder
	code, err := run(p.t.Context(), &out, p.root, twoCores, []string{"--stale", "--list"})
	require.NoError(p.t, err)
	require.Equal(p.t, out.Len() > 0, code == exitFailed)
	return strings.Fields(out.String())
}

const onDocs = "# paths: docs\n"

func TestStepsContinueAfterAFailure(t *testing.T) {
	p := newProject(t, "bad", onDocs+"echo why; false; echo unreached", "low", onDocs+"# priority: low\nnice", "good", onDocs+"true")
	out := p.run(exitFailed)
	require.Regexp(t, `(?s)last output of bad\nwhy\n.*\nbad +FAILED .*\nlow +passed .*\ngood +passed .*2 passed, 1 failed.*bash .ci/run bad\n`, out)
	require.Contains(t, out, "== low\n19\n")
	require.NotContains(t, out, "unreached")
	require.Equal(t, []string{"bad"}, p.stale())
	require.NotContains(t, p.run(0, "good"), "bad")
}

func TestAFailureOfALowPriorityStepFailsTheRun(t *testing.T) {
	newProject(t, "low", onDocs+"# priority: low\nfalse", "good", onDocs+"true").run(exitFailed)
}

func TestAStepThatCannotRunIsNotRecorded(t *testing.T) {
	p := newProject(t, "cores", onDocs+"# needs: cores=4\ntrue", "memory", onDocs+"# needs: memory=22\ntrue",
		"root", onDocs+"# needs: root\ntrue", "tool", onDocs+"each true 'cannot_run \"needs a tool\"'", "fits", onDocs+"# needs: cores=2 memory=8 disk\ntrue")
	out := p.run(0)
	require.Regexp(t, `cores +skipped .* needs 4 cores; this machine has 2\n`, out)
	require.Regexp(t, `tool +skipped .*needs a tool`, out)
	require.Equal(t, []string{"cores", "memory", "root", "tool"}, p.stale())
	p.run(exitSkipped, "cores", "fits")
}

func TestAStepIsStaleIfOneOfItsInputsHasChanged(t *testing.T) {
	p := newProject(t, "builds", "# builds: ./app\ntrue", "tests", "# tests: ./app/...\ntrue", "paths", onDocs+"source .ci/helper", "all", "# paths: .\ntrue")
	p.run(0)
	p.commit()
	require.Empty(t, p.stale(), "the record is no input")
	for file, want := range map[string]string{
		"app/new.go":       "builds tests all",
		"lib/a.go":         "builds tests all",
		"app/pages/b.txt":  "builds tests all",
		"app/new_test.go":  "tests all",
		"app/testdata/a/b": "tests all",
		"fake/a.go":        "tests all",
		"lib/a_test.go":    "all",
		"app/DESIGN.md":    "all",
		"other/a.go":       "all",
		"docs/a.md":        "paths all",
		".ci/inner":        "paths all",
		".ci/unused":       "all",
		prelude:            "builds tests paths all",
		"go.sum":           "builds tests paths all",
	} {
		text := "\n"
		if strings.HasSuffix(file, ".go") {
			text = "package " + filepath.Dir(file) + "\n\n"
		}
		p.write(file, text)
		require.Equal(t, strings.Fields(want), p.stale(), "uncommitted %s", file)
		p.commit()
		require.Equal(t, strings.Fields(want), p.stale(), "committed %s", file)
		p.git("reset", "--hard", "HEAD^")
	}
	p.git("rm", "app/app_test.go")
	require.Regexp(t, `tests +[0-9a-f]{12} +\d+ +changed: app/app_test.go\n`, p.run(exitFailed, "--stale", "tests"))
	require.Empty(t, p.run(0, "--stale", "builds"))
}

func TestEverySpellingOfAPathNamesTheSameInput(t *testing.T) {
	p := newProject(t, "slash", "# paths: docs/\ntrue", "dot", "# paths: ./docs\ntrue", "file", "# paths: ./docs/a.md\ntrue", "root", "# paths: ./\ntrue")
	p.run(0)
	require.Empty(t, p.stale())
	p.write("docs/a.md", "changed")
	require.Equal(t, []string{"slash", "dot", "file", "root"}, p.stale())
}

func TestOnlyARunOnCommittedInputsIsRecorded(t *testing.T) {
	p := newProject(t, "restores", onDocs+"git checkout docs", "edits", "# paths: lib\necho >>lib/a.go", "elsewhere", "# builds: ./other\ntrue")
	p.write("docs/a.md", "changed")
	require.Contains(t, p.run(0), "not recorded, because of uncommitted changes: docs/a.md")
	p.git("checkout", "lib")
	require.Equal(t, []string{"restores", "edits"}, p.stale())
}

func TestAFailureAfterAPassMakesTheStepStale(t *testing.T) {
	p := newProject(t, "flaky", onDocs+"test ! -e unlucky")
	p.run(0)
	p.write("unlucky", "")
	p.run(exitFailed)
	require.Contains(t, p.run(exitFailed, "--stale"), "failed at ")
	p.git("clean", "--force", "unlucky")
	p.run(0)
	require.Empty(t, p.stale())
}

func TestAPassAtAnUnknownCommitIsStale(t *testing.T) {
	p := newProject(t, "good", onDocs+"true")
	p.write(recordFile, entry{commit: "0123456789ab", failedAt: none}.line("good"))
	require.Contains(t, p.run(exitFailed, "--stale"), errNoCommit.Error())
}

func TestOnlyTheRunnerWritesTheRecord(t *testing.T) {
	p := newProject(t, "good", onDocs+"true", "bad", onDocs+"false")
	p.write(recordFile, strings.Replace(entry{commit: "HEAD", failedAt: none}.line("good"), "good", "bad ", 1))
	_, err := run(t.Context(), io.Discard, p.root, twoCores, []string{"--stale"})
	require.ErrorIs(t, err, errEdited)
}

func TestNoStepStartsIfItsResultCannotBeRecorded(t *testing.T) {
	p := newProject(t, "good", onDocs+"touch started")
	p.write("merged.txt", "<<<<<<< HEAD\n")
	for file, want := range map[string]error{"merged.txt": errEdited, "mistyped.txt": os.ErrNotExist} {
		code, err := run(t.Context(), io.Discard, p.root, twoCores, []string{"--record", filepath.Join(p.root, file)})
		require.ErrorIs(t, err, want)
		require.Equal(t, exitUsage, code)
		require.NoFileExists(t, filepath.Join(p.root, "started"))
	}
}

func TestRunTestsRequiresEachTestToPass(t *testing.T) {
	step := func(patterns string) string {
		return "# tests: ./app\nunset GOFLAGS\nrun_tests '" + patterns + "' ./app"
	}
	p := newProject(t, "good", step("^TestGood$"), "renamed", step("TestGood TestGone"), "skips", step("TestSkips"))
	require.Contains(t, p.run(exitFailed), "no test that matches TestGone has passed")
	require.Equal(t, []string{"renamed", "skips"}, p.stale())
}

func TestEachStopsAPartAtItsFirstErrorAndRunsTheOthers(t *testing.T) {
	out := newProject(t, "parts", onDocs+"part() { false; echo unreached; }\neach part 'exit 77' 'echo last'").run(exitFailed)
	require.Regexp(t, `(?s)\nlast\n.*failed: part\n`, out)
	require.NotContains(t, out, "unreached")
}

// A cancelOn cancels a context when it receives a text.
type cancelOn struct {
	text   string
	cancel func()
}

func (c cancelOn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.text)) {
		c.cancel()
	}
	return len(p), nil
}

func TestAnInterruptedRunRecordsNothingAndCleansUp(t *testing.T) {
	p := newProject(t, "waits", onDocs+`echo "$TMPDIR" >temp; trap 'exit 0' TERM; sleep 1000 & echo ready; wait`, "next", onDocs+"touch started")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	code, err := run(ctx, cancelOn{"ready", cancel}, p.root, twoCores, nil)
	require.NoError(t, err)
	require.Equal(t, exitFailed, code)
	require.Equal(t, []string{"waits", "next"}, p.stale())
	require.NoFileExists(t, filepath.Join(p.root, "started"))
	temp, err := os.ReadFile(filepath.Join(p.root, "temp"))
	require.NoError(t, err)
	require.NoDirExists(t, strings.TrimSpace(string(temp)))
}

func TestInvalidStepsAreRefused(t *testing.T) {
	for script, want := range map[string]error{
		"true":                      errHeader,
		"# path: docs":              errHeader,
		"# paths: gone":             errHeader,
		onDocs + "# needs: cores=x": errHeader,
		onDocs + "# priority: high": errHeader,
	} {
		_, err := loadSteps(newProject(t, "step", script).root)
		require.ErrorIs(t, err, want, script)
	}
	p := newProject(t, "step", "# tests: ./gone")
	require.Contains(t, p.run(exitFailed), errNoPackage.Error())
	code, err := run(t.Context(), io.Discard, p.root, twoCores, []string{"typo"})
	require.ErrorIs(t, err, errUnknown)
	require.Equal(t, exitUsage, code)
	p.write(stepsDir+"/forgotten", onDocs)
	_, err = loadSteps(p.root)
	require.ErrorIs(t, err, errUnlisted)
}
