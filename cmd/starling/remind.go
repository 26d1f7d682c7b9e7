package main

import (
	"context"
	"slices"
	"time"
)

// remindWithin bounds what a command that has done its work waits for reminders.
const remindWithin = 2 * time.Second

// expiryWarnings are the warnings of what comes slowly and cannot be put off for ever: who only ships
// would not see them in status.
var expiryWarnings = []string{"renew", "trust_expires", "trust_expired"}

// remind says what ages, and that nobody hears this node any more, behind a command that changed something at an operator's node.
func (c *cli) remind(ctx context.Context) {
	if c.asked == nil || !c.asked.Changed() || c.quiet || c.json {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, remindWithin)
	defer cancel()
	defer c.asked.Close()
	s, err := c.asked.Status(ctx)
	if err != nil || !s.Self.Operator { // the command has done its work, and status tells
		return
	}
	for _, w := range s.Warnings {
		if slices.Contains(expiryWarnings, w.Code) || isRevoked(w) {
			c.note("%s %s", c.paint(yellow, "!"), w.Text)
			c.note("→ %s", w.Next)
		}
	}
}
