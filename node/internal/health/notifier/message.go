package notifier

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/health/status"
)

const (
	// maxListed limits the alerts that a message includes in full. maxNamed limits the members that
	// its text names, and maxSentences the alerts that its text describes.
	maxListed    = 20
	maxNamed     = 10
	maxSentences = 3
)

// newMessage returns a message that has no alerts yet.
func newMessage(now time.Time, s *node.Status, rule, state string) api.AlertMessage {
	id := sha256.Sum256(fmt.Append(nil, s.Self.Key, now.UnixNano(), rule, state))
	return api.AlertMessage{
		Schema: api.AlertMessageSchema, ID: hex.EncodeToString(id[:8]), Time: now.UTC().Truncate(time.Second), Swarm: s.Swarm, From: string(s.Self.ID),
		Rule: rule, State: state, Members: []string{}, Alerts: []api.Alert{},
	}
}

// compose builds the message for a notice.
func compose(now time.Time, s *node.Status, n alertstate.Notice) api.AlertMessage {
	m := newMessage(now, s, n.Rule, string(n.State))
	m.Count, m.Alerts = len(n.Alerts), view(n.Alerts[:min(len(n.Alerts), maxListed)])
	var sentences []string
	for i, a := range n.Alerts {
		if m.Members = append(m.Members, a.Robots...); a.Member != "" {
			m.Members = append(m.Members, a.Member)
		}
		said := textOf(a)
		if n.State == alertstate.Over {
			said = a.Over
		}
		if i == 0 || said != sentences[len(sentences)-1] {
			sentences = append(sentences, said)
		}
	}
	slices.Sort(m.Members)
	m.Members = slices.Compact(m.Members)
	m.Text = strings.Join(human.Shorten(sentences, maxSentences), "; ")
	for _, r := range status.Rules {
		if r.Name == n.Rule && r.Many != "" && len(m.Members) > maxSentences && len(sentences) > 1 {
			format := r.Many
			if n.State == alertstate.Over {
				format = r.ManyOver
			}
			m.Text = fmt.Sprintf(format, len(m.Members)) + ": " + human.JoinFirst(m.Members, maxNamed, ", ")
		}
	}
	switch n.State {
	case alertstate.Begun:
		m.Next = n.Alerts[0].Next
		for _, a := range n.Alerts {
			if a.Next != m.Next {
				m.Next = "starling alerts"
				break
			}
		}
	case alertstate.Dropped:
		m.Text = "no longer monitored: " + m.Text
	}
	return m
}

// textOf returns an alert's text, with a remark if the condition has already cleared. An alert can
// be sent after its condition has cleared, because notifications are delayed and alerts resolve
// only after a quiet period.
func textOf(a alertstate.Alert) string {
	if a.Passed {
		return a.Text + " (already resolved)"
	}
	return a.Text
}

func view(all []alertstate.Alert) []api.Alert {
	out := make([]api.Alert, len(all))
	for i, a := range all {
		out[i] = api.Alert{Rule: a.Rule, Code: a.Code, Member: a.Member, Name: a.Name, Text: textOf(a), Next: a.Next, Since: a.Since.UTC().Truncate(time.Second), Unknown: a.Unknown}
	}
	return out
}
