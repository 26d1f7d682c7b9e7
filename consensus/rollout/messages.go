package rollout

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// singleLine replaces control characters and invalid UTF-8 in untrusted text with spaces.
func singleLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == utf8.RuneError {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, " "))
}

// truncate shortens s to order.MaxReasonBytes at a character boundary. Every text that passes through
// it is stored in the state and must never change; see frozenReasons.
func truncate(s string) string {
	s = singleLine(s)
	if len(s) <= order.MaxReasonBytes {
		return s
	}
	n := order.MaxReasonBytes - len("…")
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "…"
}

// stageDisplayName returns a stage's name for users. The log uses stageName.
func stageDisplayName(stage order.Stage, wave uint8) string {
	return terms.Stage(stage.String(), wave)
}

// countRobots returns "1 robot" or "n robots".
func countRobots(n int) string {
	if n == 1 {
		return "1 robot"
	}
	return fmt.Sprintf("%d robots", n)
}

// withReason appends an optional reason to a statement.
func withReason(fact, reason string) string {
	if reason == "" {
		return fact
	}
	return fact + ": " + reason
}

// robots formats a set by index, abbreviating long lists: "robot 3", or "robot 1, robot 2 and 4
// more". Named replaces the indexes with names.
func robots(set member.Set) string {
	list := set.All()
	switch n := len(list); {
	case n == 0:
		return "no robot"
	case n == 1:
		return fmt.Sprintf("robot %d", list[0])
	case n <= 4:
		words := make([]string, n)
		for i, r := range list {
			words[i] = fmt.Sprintf("robot %d", r)
		}
		return strings.Join(words, ", ")
	default:
		return fmt.Sprintf("robot %d, robot %d and %d more", list[0], list[1], n-2)
	}
}

// failure returns the message that explains why a gate failed. It is stored in the state, so its
// wording is frozen; see frozenReasons.
func (s *State) failure(g gate, bad member.Set) string {
	why := fmt.Sprintf("%s failed: %d of %d robots failed (limit %d)", g.name, bad.Count(), g.cohort.Count(), g.Limit(g.cohort.Count()))
	for _, i := range members(bad) {
		at, found := s.Rollout.record(i)
		if !found {
			continue
		}
		if rec := &s.Rollout.Records[at]; rec.Result == member.Failed && rec.Reason != "" {
			return fmt.Sprintf("%s: robot %d: %s", why, i, rec.Reason)
		}
	}
	if silent := s.robotsWith(bad, lost); len(silent) > 0 {
		return fmt.Sprintf("%s: %s: silent since it armed", why, robots(silent))
	}
	return why
}
