package exact

import (
	"bytes"
	"fmt"
)

// A Patch is one edit of one file of the Go distribution. Its description appears in error messages
// and helps to port it to the next Go version.
type Patch struct {
	Name string // short and unique
	File string // slash-separated path relative to GOROOT/src
	Why  string // the problem that the patch solves

	// Err is why the patch did not apply, or nil.
	Err error

	find string // must occur in File exactly once
	with string // the replacement for find
}

// String returns the name and file of the patch, and its error if it has one.
func (p Patch) String() string {
	if p.Err != nil {
		return fmt.Sprintf("%s (%s): %v", p.Name, p.File, p.Err)
	}
	return fmt.Sprintf("%s (%s)", p.Name, p.File)
}

// apply returns the patched src. The pattern must occur exactly once, because guessing among
// several matches could silently patch the wrong place.
func (p Patch) apply(src []byte) ([]byte, error) {
	switch n := bytes.Count(src, []byte(p.find)); n {
	case 1:
		return bytes.Replace(src, []byte(p.find), []byte(p.with), 1), nil
	case 0:
		return nil, fmt.Errorf("pattern not found: %q", firstLine(p.find))
	default:
		return nil, fmt.Errorf("pattern found %d times: %q", n, firstLine(p.find))
	}
}

// firstLine returns the first non-trivial line of a pattern.
func firstLine(s string) string {
	for line := range bytes.Lines([]byte(s)) {
		if t := bytes.TrimSpace(line); len(t) > 1 {
			return string(t)
		}
	}
	return s
}
