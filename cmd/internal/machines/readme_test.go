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
	steps
)

// readme returns the command for a step of the README's quick start.
func (l *Lab) readme(step int) string {
	l.t.Helper()
	text, err := os.ReadFile("../../../README.md")
	if err != nil {
		l.t.Fatal(err)
	}
	_, quickStart, _ := strings.Cut(string(text), "\n## Quick start\n")
	var typed []string
	for line := range strings.Lines(quickStart) {
		code, ok := strings.CutPrefix(line, "    ")
		if !ok && len(typed) > 0 {
			break
		}
		if ok {
			code, _, _ = strings.Cut(code, " #")
			typed = append(typed, strings.TrimSpace(code))
		}
	}
	if len(typed) != steps {
		l.t.Fatalf("the README's quick start has %d lines to type, want %d: %q", len(typed), steps, typed)
	}
	return typed[step]
}
