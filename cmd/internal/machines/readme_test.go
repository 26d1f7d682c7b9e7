//go:build linux

package machines

import (
	"os"
	"strings"
)

// The commands of the README's quick start, in order.
const (
	makeSwarm = iota // on the laptop
	makeInvite
	joinSwarm    // on each robot
	adoptUnit    // on each robot
	bootstrapFew // on the laptop, for a swarm of fewer than four robots
	shipFirst
	shipSecond
	rollBack
	steps
)

// readme returns the command for a step of the README's quick start.
func (l *Lab) readme(step int) string {
	l.t.Helper()
	typed := l.readmeBlock("\n## Quick start\n")
	if len(typed) != steps {
		l.t.Fatalf("the README's quick start has %d lines to type, want %d: %q", len(typed), steps, typed)
	}
	return typed[step]
}

// readmeInstall returns the README's command that installs the package.
func (l *Lab) readmeInstall() string {
	l.t.Helper()
	typed := l.readmeBlock("install it there")
	if len(typed) != 1 {
		l.t.Fatalf("the README has %d lines that install the package, want 1: %q", len(typed), typed)
	}
	return typed[0]
}

// readmeBlock returns the commands in the first code block after the given text.
func (l *Lab) readmeBlock(after string) (typed []string) {
	l.t.Helper()
	text, err := os.ReadFile("../../../README.md")
	if err != nil {
		l.t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), after)
	for line := range strings.Lines(rest) {
		code, ok := strings.CutPrefix(line, "    ")
		if !ok && len(typed) > 0 {
			break
		}
		if ok {
			code, _, _ = strings.Cut(code, " #")
			typed = append(typed, strings.TrimSpace(code))
		}
	}
	return typed
}
