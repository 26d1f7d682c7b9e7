package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/cmd/internal/tree/terminaltest"
)

// A watched swarm is an operator's agent and two robots, each a process.
type watched struct {
	t   *testing.T
	dir string
}

const watchedPassphrase = "correct horse"

// command returns the command for a line. It has no passphrase unless env sets one.
func (s watched) command(line string, env ...string) *exec.Cmd {
	cmd := exec.Command("starling", strings.Fields(line)...)
	cmd.Dir = s.dir
	cmd.Env = append([]string{"HOME=" + s.dir, "PATH=" + os.Getenv("PATH"), "STARLING_TEST_ROOT=" + s.dir, "STARLING_HOME=" + filepath.Join(s.dir, "home"), "TERM=xterm-256color", "LANG=C.UTF-8"}, env...)
	return cmd
}

const givenPassphrase = "STARLING_PASSPHRASE=" + watchedPassphrase

func (s watched) run(line string) string {
	out, err := s.command(line, givenPassphrase).CombinedOutput()
	require.NoError(s.t, err, "%s: %s", line, out)
	return string(out)
}

func (s watched) until(pattern, line string) {
	var out []byte
	for late, look := time.Now().Add(patience), time.Tick(50*time.Millisecond); !regexp.MustCompile(pattern).Match(out); <-look {
		require.True(s.t, time.Now().Before(late), "%s never said %s:\n%s", line, pattern, out)
		out, _ = s.command(line).CombinedOutput() // the agent may not be running yet
	}
}

// start starts cmd and returns a function that waits for its exit code. The command is stopped when
// the test ends.
func (s watched) start(cmd *exec.Cmd) (exit func() int) {
	require.NoError(s.t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ProcessState holds the exit code
		close(ended)
	}()
	exit = func() int {
		select {
		case <-ended:
		case <-time.After(patience):
			require.NoError(s.t, cmd.Process.Kill())
			require.Fail(s.t, "it does not end", "%s", cmd)
		}
		return cmd.ProcessState.ExitCode()
	}
	s.t.Cleanup(func() {
		if cmd.Process.Signal(syscall.SIGTERM) == nil {
			exit()
		}
	})
	return exit
}

// at runs a command line on a new terminal of the given size.
func (s watched) at(width, height int, line string, env ...string) (*terminaltest.Terminal, *os.Process, func() int) {
	term, cmd := terminaltest.New(s.t, width, height), s.command(line, env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = term.TTY, term.TTY, term.TTY
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	exit := s.start(cmd)
	return term, cmd.Process, exit
}

func TestTerminalTreeControlsARealSwarm(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("starts three processes")
	}
	t.Parallel()
	s := watched{t, t.TempDir()}
	for _, v := range []string{"1.0", "1.1"} {
		require.NoError(t, os.Mkdir(filepath.Join(s.dir, v), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, v, "run"), []byte("#!/bin/sh\n# "+v+"\nwhile [ -d \"$STARLING_SLOT\" ]; do sleep 0.5; done\n"), 0o755))
	}
	s.run("init orchard --profile local")
	agent := s.command("agent", givenPassphrase)
	agentExit := s.start(agent)
	s.until(`(?m)^Swarm orchard\.`, "status") // the error of a starting agent names the swarm too
	s.run("ship 1.0 --version 1.0 --yes")
	s.run("invite --uses 2 -o invite.json")
	for _, name := range []string{"r01", "r02"} {
		s.start(s.command("join invite.json --profile local --run --dir " + name + " --name " + name))
	}
	s.until(`Members +3 of 3 online`, "status -v")
	s.run("bootstrap --voters 1")
	s.until(`(r0\d .* 1\.0 +committed [^\n]*\n){2}`, "node ls")

	term, _, exit := s.at(80, 24, "watch")
	require.Equal(t, 2, exit(), "there is no rollout yet")
	term.Shows(`^error: `)
	require.NotContains(t, term.Written(), "\x1b")

	s.run("ship 1.1 --version 1.1 --canary r02 --soak 1h --min-healthy 1s --detach --yes")
	term, _, exit = s.at(80, 24, "watch")
	term.Shows(`^#1 app 1\.0 → 1\.1  ◐ in progress`)
	term.Shows(`◐ canary +1/1  soaking, \d+h\d+m\d+s left(.|\n)*✔ r02  runs 1\.1(.|\n)*○ final soak`)

	term.Type("p")
	term.Shows(`^Passphrase for starling rollout pause 1`)
	term.Type("quite wrong\r")
	term.Shows(`wrong passphrase`)
	term.Type(watchedPassphrase + "\r")
	term.Shows(`‖ held(.|\n)*^✔ starling rollout pause 1(.|\n)*\[p\] resume`)
	require.Contains(t, s.run("rollout show"), "paused in canary by the operator")

	term.Type("j\x1b[B")
	term.Shows(`^›.* r02 `)
	term.Type("e")
	said, _, _ := strings.Cut(s.run("rollout explain r02"), "\n")
	term.Shows(`^` + regexp.QuoteMeta(said[:min(len(said), 12)]) + `(.|\n)*^r02 as seen by `)

	term.Type("h")
	term.Shows(`^Freeze updates on all reachable robots`)
	term.Type("y")
	term.Shows(`^Passphrase for starling freeze`)
	term.Type(watchedPassphrase + "\r")
	term.Shows(`^! UPDATES FROZEN(.|\n)*confirmed by \d+ members`)
	require.Contains(t, s.run("status --dir r02"), "frozen")
	term.Type("e")
	term.Resize(120, 40)
	t.Log("\n" + term.Until("keys in line 40", func(screen string) bool {
		return strings.Count(screen, "\n") == 40 && strings.Contains(screen, "canary")
	}))

	// The tree survives a restart of the agent.
	require.NoError(t, agent.Process.Signal(syscall.SIGTERM))
	agentExit()
	term.Shows(`s ago(.|\n)*^\? data is out of date: `)
	s.start(s.command("agent", givenPassphrase))
	term.Until("the agent again", func(screen string) bool {
		return strings.Contains(screen, "held") && !strings.Contains(screen, "data is out of date")
	})

	term.Type("q")
	require.Equal(t, 130, exit(), "0 would say that it is done")
	term.Restored()
	term.Shows(`^#1 app(.|\n)*^stopped watching`)
	require.NotContains(t, term.Written(), "horse")
	require.NotContains(t, term.Written(), `\x1b`, "color codes must not be printed as text")

	s.leavesInEveryWay()
	s.printsLinesElsewhere()

	// A passphrase from the environment needs no prompt, and the tree exits when the rollout ends.
	s.run("freeze --clear --yes")
	term, _, exit = s.at(120, 40, "rollout watch 1", givenPassphrase)
	term.Shows(`\[p\] resume`)
	term.Type("py")
	term.Shows(`◐ in progress(.|\n)*^✔ starling rollout resume 1`)
	s.start(s.command("rollback --yes", givenPassphrase))
	require.Equal(t, 3, exit())
	term.Restored()
	term.Shows(`^#1 app 1\.0 → 1\.1  ✘ rolled back(.|\n)*rolled back by the operator`)
}

func (s watched) leavesInEveryWay() {
	for _, signal := range []syscall.Signal{0, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		term, process, exit := s.at(80, 24, "watch", "NO_COLOR=1", "LANG=C")
		term.Shows(`^#1 app 1\.0 -> 1\.1  = held`)
		term.Type("hy")
		term.Shows(`^Passphrase`)
		if signal == 0 {
			term.Type("\x03")
		} else {
			require.NoError(s.t, process.Signal(signal))
		}
		require.Equal(s.t, 130, exit(), "%s", signal)
		term.Restored()
		term.Shows(`^error: stopped watching; rollout 1 continues`)
		require.NotRegexp(s.t, `\x1b\[[0-9;]*[1-9][0-9;]*m`, term.Written())
	}
	term, _, exit := s.at(80, 24, "watch", "STARLING_PASSPHRASE=an old one")
	term.Shows(`\[h\] freeze`)
	term.Type("hy")
	term.Shows(`wrong passphrase.*\nPassphrase for starling freeze`)
	term.Type("\x03")
	require.Equal(s.t, 130, exit())

	term, _, exit = s.at(80, 24, "watch --timeout 300ms")
	require.Equal(s.t, 5, exit())
	term.Restored()
	term.Shows(`^error: stopped watching; rollout 1 continues`)
}

func (s watched) printsLinesElsewhere() {
	const line = `^\d\d:\d\d:\d\d  UPDATES FROZEN`
	for _, c := range []struct {
		width          int
		args, env, has string
	}{
		{80, "--lines", "TERM=xterm", line},
		{80, "", "TERM=dumb", line},
		{59, "", "TERM=xterm", line},
		{80, "--json", "TERM=xterm", `^\{"schema"`},
	} {
		term, _, exit := s.at(c.width, 60, "watch --no-color "+c.args, c.env)
		term.Shows(c.has)
		term.Type("\x03")
		require.Equal(s.t, 130, exit())
		written := term.Written()
		if c.has == line && c.env != "TERM=dumb" { // the progress bar erases its line
			written = strings.ReplaceAll(written, "\x1b[K", "")
		}
		require.NotContains(s.t, written, "\x1b", "%v", c)
	}
	var piped bytes.Buffer
	cmd := s.command("watch --timeout 500ms")
	cmd.Stdin, cmd.Stdout = terminaltest.New(s.t, 80, 24).TTY, &piped
	require.Equal(s.t, 5, s.start(cmd)())
	require.NotContains(s.t, piped.String(), "\x1b")
}

// Terminal libraries often query the terminal, or run tmux, as soon as a program starts.
func TestOtherCommandsLeaveTheTerminalAlone(t *testing.T) {
	s := watched{t, t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "tmux"), []byte("#!/bin/sh\n: >asked\n"), 0o755))
	term, _, exit := s.at(80, 24, "version", "TMUX=on", "TERM=screen", "PATH="+s.dir)
	require.Zero(t, exit())
	term.Shows(`starling`)
	require.NotContains(t, term.Written(), "\x1b")
	require.NoFileExists(t, filepath.Join(s.dir, "asked"))
}
