//go:build linux

package machines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// commandTimeout limits the duration of a user command. A release with a bench test takes minutes.
const commandTimeout = 15 * time.Minute

// rootCommand returns a command that runs as root on the machine.
func (m *Machine) rootCommand(ctx context.Context, argv ...string) *exec.Cmd {
	args := []string{"--target=" + strconv.Itoa(m.pid), "--mount", "--uts", "--ipc", "--net", "--pid", "--"}
	cmd := exec.CommandContext(ctx, "nsenter", append(args, argv...)...)
	cmd.WaitDelay = time.Second // its children may keep the output open
	return cmd
}

// shell returns a command that runs line as the machine's user, who may use sudo.
func (m *Machine) shell(ctx context.Context, line string) *exec.Cmd {
	return m.rootCommand(ctx, "su", "--login", "user", "--command", line)
}

// Try runs a shell command as the user and returns its standard output. An error includes the
// standard error.
func (m *Machine) Try(line string) (string, error) {
	if !m.on() {
		return "", fmt.Errorf("%s is off", m.Name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := m.shell(ctx, line)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %s: %w: %s", m.Name, line, err, strings.TrimSpace(stderr.String()+stdout.String()))
	}
	return stdout.String(), nil
}

// Run is like Try, but fails the test on an error.
func (m *Machine) Run(line string) string {
	m.lab.t.Helper()
	out, err := m.Try(line)
	if err != nil {
		m.lab.t.Fatal(err)
	}
	return out
}

// Type runs a shell command on a terminal and returns the screen contents. It fails the test on an
// error. dialogue alternates between prompts and answers. Each answer is typed when its prompt,
// which may be a substring, has appeared.
func (m *Machine) Type(line string, dialogue ...string) string {
	m.lab.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	wait, screen := m.terminal(ctx, line, dialogue)
	err := wait()
	text, readErr := os.ReadFile(screen)
	if err = errors.Join(err, readErr); err != nil {
		m.lab.t.Fatalf("%s: %s: %v\n%s", m.Name, line, err, text)
	}
	return string(text)
}

// Start starts a shell command on its own terminal, where it runs until it exits or the machine
// stops.
func (m *Machine) Start(line string, dialogue ...string) {
	m.lab.t.Helper()
	wait, _ := m.terminal(context.Background(), line, dialogue)
	go func() { _ = wait() }() // its output is shown if the test fails
}

// terminal starts a command on a new terminal. It returns a function that waits for the command,
// and the path of the file with its output.
func (m *Machine) terminal(ctx context.Context, line string, dialogue []string) (wait func() error, screen string) {
	m.lab.t.Helper()
	file, err := os.Create(m.screen(m.screens))
	m.must(err)
	m.screens++
	cmd := m.shell(ctx, "exec script --quiet --return --command '"+line+"' /dev/null")
	keyboard, err := cmd.StdinPipe()
	m.must(err)
	t := &typist{screen: file, keyboard: keyboard, dialogue: dialogue}
	cmd.Stdout, cmd.Stderr = t, t
	m.must(cmd.Start())
	return func() error { return errors.Join(cmd.Wait(), file.Close()) }, file.Name()
}

// A typist reads terminal output and answers the expected prompts.
type typist struct {
	screen   io.Writer
	keyboard io.Writer
	dialogue []string // the remaining prompts and answers
	unread   []byte   // output since the last prompt
}

func (t *typist) Write(text []byte) (int, error) {
	t.unread = append(t.unread, text...)
	for len(t.dialogue) >= 2 {
		_, after, asked := bytes.Cut(t.unread, []byte(t.dialogue[0]))
		if !asked {
			break
		}
		if _, err := io.WriteString(t.keyboard, t.dialogue[1]+"\n"); err != nil {
			return 0, fmt.Errorf("answer %q: %w", t.dialogue[0], err)
		}
		t.unread, t.dialogue = bytes.Clone(after), t.dialogue[2:]
	}
	return t.screen.Write(text)
}
