package robotconfig

import (
	"strings"

	"github.com/starling-swarm/starling/node/install"
)

// The exits, stops and health of the built-in component are those of the programs, whose own components
// record and count them.

func (observer) RecordExit(string, install.Exit) {}

func (o observer) RecordEvent(name, kind, text string) {
	if !strings.HasPrefix(kind, "payload-") {
		o.History.RecordEvent(name, kind, text)
	}
}
