package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/cmd/internal/tree/terminaltest"
)

// A login is a user's session on a laptop.
type login struct {
	t             *testing.T
	home, runtime string
}

func newLogin(t *testing.T) login {
	home, err := os.MkdirTemp("", "login") // short enough for sockets
	require.NoError(t, err)
	t.Cleanup(func() {
		stopDetached(home)
		require.NoError(t, os.RemoveAll(home))
	})
	return login{t, home, t.TempDir()}
}

// run runs a shell command in a new terminal, and returns its exit code and output. The dialog
// alternates between a pattern to wait for and the keys to type.
func (l login) run(line string, dialog ...string) (int, string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute) // an unexpected prompt blocks
	defer cancel()
	term := terminaltest.New(l.t, 200, 50)
	cmd := exec.CommandContext(ctx, "sh", "-c", line+"; code=$?; echo finished; exit $code")
	cmd.Env = []string{"HOME=" + l.home, "XDG_CONFIG_HOME=" + l.home, "XDG_RUNTIME_DIR=" + l.runtime, "PATH=" + os.Getenv("PATH"), "STARLING_TEST_ROOT=" + l.home}
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = l.home, term.TTY, term.TTY, term.TTY
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true} // its exit hangs up the terminal
	require.NoError(l.t, cmd.Start())
	for i := 0; i < len(dialog); i += 2 {
		term.Shows(dialog[i])
		term.Type(dialog[i+1])
	}
	screen := term.Shows("finished$")
	_ = cmd.Wait() // the caller checks the exit code
	return cmd.ProcessState.ExitCode(), screen
}

func (l login) ok(line string, dialog ...string) string {
	l.t.Helper()
	code, screen := l.run(line, dialog...)
	require.Zero(l.t, code, screen)
	return screen
}

func (l login) cached(swarm, role string) bool {
	_, is := keystore.UnlockedUntil(swarmdir.Dir(filepath.Join(l.home, "starling", swarm)), role)
	return is
}

const (
	typedPassphrase = "correct horse\r"
	startOffer      = `Start it in the background\? \(swarm \w+\) \[Y/n\]`
)

func TestCommandOffersToStartTheNode(t *testing.T) {
	l := newLogin(t)
	l.ok("starling init farm --profile local", "New passphrase", typedPassphrase, "Repeat", typedPassphrase)
	for _, line := range []string{"starling status </dev/null", "starling status >out", "starling status 2>out", "starling status --json", "starling doctor"} {
		code, screen := l.run(line)
		require.Equal(t, 7, code, screen)
	}
	for _, refusal := range []string{"n\r", "\x04"} {
		code, screen := l.run("starling status", startOffer, refusal)
		require.Equal(t, 7, code, screen)
	}
	require.Contains(t, l.ok("starling invite", startOffer, "\r", "Passphrase for", typedPassphrase), "invite.json lets 1 robot")
	require.Contains(t, l.ok("starling status"), "Swarm farm")
	require.False(t, l.cached("farm", trust.RoleOperator), "an ordinary swarm caches no key")
	l.ok("starling agent stop")
	code, _ := l.run("starling status </dev/null")
	require.Equal(t, 7, code)
}

func TestDevelopmentSwarmPromptsOncePerLogin(t *testing.T) {
	l := newLogin(t)
	screen := l.ok("starling init lab --development --profile local", "New passphrase", typedPassphrase, "Repeat", typedPassphrase)
	require.Contains(t, screen, "cached until you log out")
	require.True(t, l.cached("lab", trust.RoleOwner))
	l.ok("starling invite", startOffer, "y\r")
	l.ok("mkdir app && echo '#!/bin/sh' >app/run && chmod +x app/run && starling release build app --version 1.0 -o app.star && starling release sign app.star")
	l.ok("starling agent stop")

	require.NoError(t, os.Remove(l.runtime)) // as at a logout
	require.Eventually(t, func() bool { return !l.cached("lab", trust.RoleOperator) }, time.Minute, 10*time.Millisecond)
	screen = l.ok("starling agent --detach", "Passphrase for", "mistake\r", "Try again.\\s+Passphrase for", typedPassphrase)
	require.Contains(t, screen, "cached for 24 hours")
	require.Equal(t, 2, strings.Count(screen, "Passphrase for"))
	require.True(t, l.cached("lab", trust.RoleOwner), "one prompt caches both keys")
	l.ok("starling key forget")
	require.False(t, l.cached("lab", trust.RoleOwner))
}
