package rollout

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// because returns a reason with one clause. It names the robots of set by index, and only two of a
// long list. The code documents the values.
func because(code cause.Code, set member.Set, values ...any) cause.Reason {
	c, list := cause.Clause{Code: code}, set.All()
	if len(list) > 4 {
		list, c.More = list[:2], len(list)-2
	}
	for _, i := range list {
		c.Robots = append(c.Robots, fmt.Sprintf("robot %d", i))
	}
	for _, v := range values {
		c.Values = append(c.Values, fmt.Sprint(v))
	}
	return cause.Reason{c}
}

// withDetail sets the free text of a reason that because has returned.
func withDetail(why cause.Reason, text string) cause.Reason {
	why[0].Detail = text
	return why
}

// robots formats a set by index: "robot 3", or "robot 1, robot 2 and 4 more". See Named.
func robots(set member.Set) string { return because(cause.Other, set)[0].Format("{robots}") }

// formatTime formats Unix seconds as a value of a reason. The state stores the result.
func formatTime(t int64) string { return time.Unix(t, 0).UTC().Format("2006-01-02 15:04 UTC") }

// setReason stores the reason for the status of s.Rollout.
func (s *State) setReason(why cause.Reason) {
	s.Rollout.Reason = storedText(why)
	if s.Level >= IntermittentLevel {
		s.Rollout.Code = why.Code()
	}
}

// code returns the code of r's reason, also if the reason was stored below IntermittentLevel.
func (r *Rollout) code() cause.Code {
	return cmp.Or(r.Code, legacy.ParseRolloutReason(r.Reason).Code())
}

// storedText returns the text of why in the state and in orders.
func storedText(why cause.Reason) string {
	text := singleLine(legacy.FormatRolloutReason(why))
	if len(text) <= order.MaxReasonBytes {
		return text
	}
	return human.Clip(text, order.MaxReasonBytes-len("…")) + "…"
}

// singleLine replaces control characters and invalid UTF-8 in untrusted text with spaces.
func singleLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == utf8.RuneError {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, " "))
}

// Named prepares a message of this package, the Reason of a rollout, or the reason in a health report
// for display. It replaces indexes such as "robot 3" with robot names, unless r is nil. To show a
// rollout, prefer ExplainNamed and order.Rollout.Why, which leave free text unchanged.
func Named(sentence string, r *member.Roster) string {
	if why := (&order.Rollout{Reason: sentence}).Why(r); why.Code() != cause.Other {
		return why.String()
	}
	return order.NameRobots(legacy.RewordReport(sentence), r)
}
