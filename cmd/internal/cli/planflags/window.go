package planflags

import (
	"time"

	"github.com/starling-swarm/starling/consensus/window"
)

// updateWindow parses --window. An empty value is an error if the flag was given, because an unset
// shell variable must not update robots at any time.
func (r *reader) updateWindow(text string, given bool, now time.Time) window.Window {
	if !given {
		return window.Window{}
	}
	w, err := window.Parse(text, now)
	r.failParse("--window", err, "")
	return w
}
