package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/join"
)

// TestMain runs starlingd instead of the tests if STARLINGD_TEST_MAIN is set.
func TestMain(m *testing.M) {
	if os.Getenv("STARLINGD_TEST_MAIN") != "" {
		main()
	}
	os.Exit(m.Run())
}

func write(t *testing.T, path, text string) string {
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestOutputAndExitCodes(t *testing.T) {
	dir := t.TempDir()
	good := write(t, filepath.Join(dir, "good.yaml"), "dir: state\njoin: invite.json\n")
	i, err := join.New(join.Invite{Swarm: "orchard-3", Root: [32]byte{1}, Operator: [32]byte{2}, Addrs: []string{"127.0.0.1:1"}, Expires: time.Now().Add(time.Hour), Uses: 1})
	require.NoError(t, err)
	write(t, filepath.Join(dir, "invite.json"), string(i.Encode()))
	typo := write(t, filepath.Join(dir, "typo.yaml"), "dir: state\nlisten:\n  gosip: \":1\"\n")
	pasted := write(t, filepath.Join(dir, "pasted.yaml"), "dir: state\njoin: invite.json\n---\nname: a\n")
	alone := write(t, filepath.Join(dir, "alone.yaml"), "dir: other\nbase: true\nlisten: {gossip: \"127.0.0.1:0\", bulk: \"127.0.0.1:0\", control: \"127.0.0.1:0\"}\n")
	for _, tt := range []struct {
		args   []string
		code   int
		out    string
		errors []string
	}{
		{[]string{"--version"}, 0, "starlingd ", nil},
		{[]string{"--help"}, 0, "", []string{"exit codes:", "12  another process"}},
		{[]string{"--what"}, 2, "", []string{"-what"}},
		{[]string{"stray"}, 2, "", []string{`"stray"`}},
		{nil, 2, "", []string{`"dir" is missing`, "hint: pass the configuration file with --config "}},
		{[]string{"--config", filepath.Join(dir, "none.yaml")}, 2, "", []string{"none.yaml", "--config"}},
		{[]string{"--config", typo}, 2, "", []string{"typo.yaml", ":3:3:", "gosip", "^", "hint: "}},
		{[]string{"--config", good, "--check"}, 0, "would join swarm orchard-3", nil},
		{[]string{"--config", good, "--check", "--print"}, 0, "\nreserve: 64MiB\n", []string{"the configuration is valid"}},
		{[]string{"--config", pasted, "--check"}, 2, "", []string{"pasted.yaml:3:1: a second document"}},
		{[]string{"--config", pasted, "--started-by", "starlingd", "--check"}, 0, "the configuration is valid", nil},
		{[]string{"--config", alone, "--check"}, 2, "", []string{"starling join FILE"}},
		{[]string{"--config", alone}, 2, "", []string{"has not joined a swarm yet", "hint: starling join FILE"}},
	} {
		t.Run(strings.Join(tt.args, " "), func(t *testing.T) {
			var out, errs bytes.Buffer
			require.Equal(t, tt.code, run(tt.args, nil, &out, &errs), errs.String())
			require.Contains(t, out.String(), tt.out)
			for _, want := range tt.errors {
				require.Contains(t, errs.String(), want)
			}
		})
	}
}

// A daemon that is waiting for the operator holds the lock on its directory, and exits on SIGTERM.
func TestDaemonLocksDirectoryAndExitsOnSIGTERM(t *testing.T) {
	dir := t.TempDir()
	file := write(t, filepath.Join(dir, "agent.yaml"), "dir: state\njoin: invite.json\nbase: true\nprofile: local\nlisten: {gossip: \"127.0.0.1:0\", bulk: \"127.0.0.1:0\", control: \"127.0.0.1:0\"}\nlog: {format: json}\n")
	i, err := join.New(join.Invite{Swarm: "orchard-3", Root: [32]byte{1}, Operator: [32]byte{2}, Addrs: []string{"127.0.0.1:1"}, Expires: time.Now().Add(time.Hour), Uses: 1})
	require.NoError(t, err)
	write(t, filepath.Join(dir, "invite.json"), string(i.Encode()))
	self, err := os.Executable()
	require.NoError(t, err)
	first := exec.CommandContext(t.Context(), self, "--config", file)
	first.Env = append(os.Environ(), "STARLINGD_TEST_MAIN=1")
	log, err := first.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, first.Start())
	lines := bufio.NewScanner(log)
	var said []string
	for lines.Scan() && !strings.Contains(lines.Text(), `"listening"`) {
	}
	var out, errs bytes.Buffer
	require.Equal(t, 12, run([]string{"--config", file}, nil, &out, &errs))
	require.Contains(t, errs.String(), "another process")

	require.NoError(t, first.Process.Signal(syscall.SIGTERM))
	for lines.Scan() {
		said = append(said, lines.Text())
	}
	require.NoError(t, first.Wait(), "%s", strings.Join(said, "\n"))
}

func TestRepeatedConfigIsReported(t *testing.T) {
	var out strings.Builder
	require.NotZero(t, run([]string{"--check", "--config", "a.yaml", "--config", "b\x1b.yaml"}, nil, &out, &out))
	require.Contains(t, out.String(), `"b\x1b.yaml" replaces "a.yaml"`)
	require.NotContains(t, out.String(), "\x1b")
}

func TestPrintedPathsDoNotDependOnTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("sub", 0o700))
	require.NoError(t, os.WriteFile("sub/robot.yaml", []byte("dir: state\nlog: {level: loud}\n"), 0o600))
	var out, problems strings.Builder
	require.NotZero(t, run([]string{"--check", "--print", "--config", "sub/robot.yaml"}, []string{"STARLING_STORE=1"}, &out, &problems))
	require.Regexp(t, `(?m)^dir: /.*/sub/state$`, out.String())
	require.Regexp(t, `robot.yaml:2:.*log.level "loud"`, problems.String())
	require.Contains(t, problems.String(), "STARLING_STORE has no effect")
}
