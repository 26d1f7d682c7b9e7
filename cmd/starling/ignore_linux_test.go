package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShipOffersAnIgnoreFileBeforeItSigns(t *testing.T) {
	const offer = `Write app/\.starlingignore to leave them out\? \[Y/n\]`
	l := newLogin(t)
	l.ok("starling init lab --development --profile local", "New passphrase", typedPassphrase, "Repeat", typedPassphrase)
	l.ok("starling invite", startOffer, "y\r")
	l.ok("mkdir -p app/.git && cd app && echo '#!/bin/sh' >run && chmod +x run && echo A=b >.env && mkfifo .git/monitor")
	rules := filepath.Join(l.home, "app", ".starlingignore")

	// The pipe stops each build that includes .git.
	for _, line := range []string{"starling ship app </dev/null", "starling ship app 2>log", "starling ship app --yes"} {
		code, screen := l.run(line)
		require.NotZero(t, code, screen)
	}
	for _, refusal := range []string{"n\r", "\x04"} {
		code, screen := l.run("starling ship app", offer, refusal)
		require.NotZero(t, code, screen)
		require.Contains(t, screen, ".git/monitor")
	}
	require.NoFileExists(t, rules)

	_, screen := l.run("starling ship app", offer, "\r") // it ends because the swarm has no robots
	require.Regexp(t, `(?m)^  \.env *\n  \.git/ *$`, screen)
	require.NotContains(t, screen, ".git/monitor")
	require.Regexp(t, `Left out of app, because of \.starlingignore: *\n  \.env *\n  \.git/`, l.ok("starling release check app"))

	require.NoError(t, os.WriteFile(rules, []byte(".git\n"), 0o644))
	_, screen = l.run("starling ship app")
	require.Contains(t, screen, "no robots", "the user has decided to ship .env")
}
