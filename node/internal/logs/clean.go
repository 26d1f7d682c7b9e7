package logs

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MaxLineBytes limits the length of a displayed line.
	MaxLineBytes = 2 << 10
	// rawLineBytes is how much of a raw line is read. It exceeds MaxLineBytes because colour codes
	// are removed.
	rawLineBytes = 4 * MaxLineBytes
	// cutMark ends a truncated line.
	cutMark = " [cut]"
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
		if s = s[n:]; len(out) <= MaxLineBytes-len(cutMark) {
			fits = len(out)
		} else if len(out) > MaxLineBytes {
			return string(out[:fits]) + cutMark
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

// errEnough aborts a copy into a splitter that accepts no more lines.
var errEnough = errors.New("enough lines")

// A splitter is a writer that splits its input into lines and buffers at most max bytes of each.
type splitter struct {
	max  int
	each func() bool // called at the end of each line; false rejects this line and all later ones
	head []byte      // the start of the current line, without the newline
	size int64       // full length of the current line so far, including the newline
	done bool
}

func (s *splitter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && !s.done; {
		line, after, ends := bytes.Cut(rest, []byte{'\n'})
		s.head = append(s.head, line[:min(len(line), s.max-len(s.head))]...)
		s.size += int64(len(rest) - len(after))
		if rest = after; ends {
			s.done = !s.each()
			s.head, s.size = s.head[:0], 0
		}
	}
	if s.done {
		return 0, errEnough
	}
	return len(p), nil
}

// text returns the buffered part of the current line, marked if it was truncated.
func (s *splitter) text() string {
	if s.size > int64(s.max)+1 {
		return string(s.head) + cutMark
	}
	return string(s.head)
}
