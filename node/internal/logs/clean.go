package logs

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// MaxLineBytes bounds a line as it is shown.
	MaxLineBytes = 2 << 10
	// rawLineBytes is how much of a line is looked at: colours take room, and are not shown.
	rawLineBytes = 4 * MaxLineBytes
	// cutMark ends a line that was longer.
	cutMark = " [cut]"
)

// Clean is a line that no terminal obeys, of at most MaxLineBytes. Colours are left out. Whatever else is
// no visible character, space or tab is spelled out as Go does, \x1b or \u202e: whoever looks for a fault
// must see that it was there. Clean changes nothing of what it has returned.
func Clean(s string) string {
	s = strings.TrimRight(s, "\r")
	var out []byte
	fits := 0 // length of out at the last character that leaves room for cutMark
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

// colourAt is the length of the sequence that sets colours (ECMA-48 SGR) at the start of s; 0 is none.
func colourAt(s string) int {
	if rest, ok := strings.CutPrefix(s, "\x1b["); ok {
		if rest = strings.TrimLeft(rest, "0123456789;:"); strings.HasPrefix(rest, "m") {
			return len(s) - len(rest) + 1
		}
	}
	return 0
}

// errEnough ends a copy into a splitter that wants no more.
var errEnough = errors.New("enough lines")

// A splitter cuts what is written to it into lines, and holds no more of one than max bytes.
type splitter struct {
	max  int
	each func() bool // is called at the end of each line; false is that it was not taken, nor will others be
	head []byte      // of the line at hand, without its end
	size int64       // of all of it so far, with its end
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

// text is the line at hand, as far as it is held.
func (s *splitter) text() string {
	if s.size > int64(s.max)+1 {
		return string(s.head) + cutMark
	}
	return string(s.head)
}
