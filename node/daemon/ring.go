package daemon

import (
	"log/slog"
	"strings"

	"github.com/starling-swarm/starling/node/internal/inspect/logs"
)

// ringLines writes the lines of a journal handler to a ring buffer. It replaces each line's numeric
// syslog priority prefix by a word.
type ringLines struct{ ring *logs.Ring }

func (w ringLines) Write(p []byte) (int, error) {
	priority, text, _ := strings.Cut(strings.TrimSuffix(string(p), "\n"), ">")
	switch priority {
	case "<3":
		text = "error: " + text
	case "<4":
		text = "warning: " + text
	}
	w.ring.Add(text)
	return len(p), nil
}

// withRing returns a handler that also keeps the latest lines in memory, for "starling logs".
func withRing(to slog.Handler, level slog.Level) (slog.Handler, *logs.Ring) {
	ring := logs.NewRing()
	return slog.NewMultiHandler(to, newJournal(ringLines{ring}, level)), ring
}
