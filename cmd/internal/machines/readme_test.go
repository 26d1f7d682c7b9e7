//go:build linux

package machines

import (
	"os"
	"strings"
)

// What a user types on the first day, by its place in the README's quick start.
const (
	makeSwarm = iota // on the laptop, whose node runs from then on
	makeInvite
	joinSwarm // on each robot
	adoptUnit // likewise
	beginFew  // on the laptop, of a swarm of fewer than four robots
	shipFirst
	steps
)

// readme is the line of the README's quick start that is typed at a step.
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
