package logs

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
)

const (
	// rawLineBytes is how much of a raw line is read. It exceeds MaxLineBytes because colour codes
	// are removed.
	rawLineBytes = 4 * logtext.MaxLineBytes
)

// errEnough aborts a copy into a splitter that accepts no more lines.
var errEnough = errors.New("enough lines")

// minHoleBytes is the shortest run of NUL bytes that counts as a hole. After a power cut, a file
// has holes where data was not yet written to the disk.
const minHoleBytes = 16

// A splitter is a writer that splits its input into lines and buffers at most max bytes of each. A
// hole also ends a line, because the newline before the next line may be lost.
type splitter struct {
	max  int
	each func() bool // called at the end of each line; false rejects this line and all later ones
	head []byte      // the start of the current line, without the newline
	size int64       // full length of the current line so far, including the newline
	nuls int64       // length of the run of NUL bytes at the end of the current line
	cut  bool        // text before that run is missing from head
	done bool
}

func (s *splitter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && !s.done; {
		n := 1
		switch {
		case rest[0] == '\n':
			s.size++
			s.endLine()
		case rest[0] == 0:
			n = len(rest) - len(bytes.TrimLeft(rest, "\x00"))
			s.nuls += int64(n)
			s.add(rest[:n])
		case s.nuls >= minHoleBytes:
			n = 0
			s.endLine()
		default:
			if n = bytes.IndexAny(rest, "\n\x00"); n < 0 {
				n = len(rest)
			}
			s.nuls, s.cut = 0, len(s.head)+n > s.max
			s.add(rest[:n])
		}
		rest = rest[n:]
	}
	if s.done {
		return 0, errEnough
	}
	return len(p), nil
}

func (s *splitter) add(part []byte) {
	s.head = append(s.head, part[:min(len(part), s.max-len(s.head))]...)
	s.size += int64(len(part))
}

func (s *splitter) endLine() {
	s.done = !s.each()
	s.head, s.size, s.nuls, s.cut = s.head[:0], 0, 0, false
}

// text returns the buffered part of the current line, marked if it was truncated or ends in a hole.
func (s *splitter) text() string {
	switch {
	case s.cut:
		return string(s.head) + logtext.CutMark
	case s.nuls >= minHoleBytes:
		return fmt.Sprintf("%s[%d NUL bytes]", bytes.TrimRight(s.head, "\x00"), s.nuls)
	}
	return string(s.head)
}
