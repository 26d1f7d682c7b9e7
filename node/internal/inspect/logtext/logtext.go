// Package logtext makes the text of a log response safe for terminals, and limits its size.
package logtext

import (
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MaxLineBytes limits the length of a displayed line.
	MaxLineBytes = 2 << 10
	// CutMark ends a truncated line.
	CutMark = " [cut]"
)

// Sanitize makes a line safe for terminals and truncates it to MaxLineBytes. It removes colour codes.
// Other unprintable characters, except tabs, are escaped in Go syntax (\x1b, \u202e) so that they
// stay visible for debugging. Sanitize is idempotent.
func Sanitize(s string) string {
	s = strings.TrimRight(s, "\r")
	var out []byte
	fits := 0 // the last length of out that leaves space for cutMark
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch colour := colourAt(s); {
		case colour > 0:
			n = colour
		case r == '\t':
			out = append(out, '\t')
		default:
			out = append(out, human.Printable(s[:n])...)
		}
		if s = s[n:]; len(out) <= MaxLineBytes-len(CutMark) {
			fits = len(out)
		} else if len(out) > MaxLineBytes {
			return string(out[:fits]) + CutMark
		}
	}
	return string(out)
}

// colourAt returns the length of the colour sequence (ECMA-48 SGR) at the start of s, or 0.
func colourAt(s string) int {
	if rest, ok := strings.CutPrefix(s, "\x1b["); ok {
		if rest = strings.TrimLeft(rest, "0123456789;:"); strings.HasPrefix(rest, "m") {
			return len(s) - len(rest) + 1
		}
	}
	return 0
}

// MaxLogs limits the logs in a response, and maxCursor the length of a cursor in bytes.
const MaxLogs, MaxCursor = 16, 512
