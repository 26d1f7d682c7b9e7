package notifier

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/health/status"
)

// The limits of the chat services. All are applied to bytes, which is safe for those that count
// characters.
const (
	maxSlackText   = 4000 // a longer text is split into several messages
	maxDiscordText = 2000 // a longer text is rejected
	maxNtfyText    = 4095 // a longer text becomes an attachment
	maxTeamsText   = 3000 // JSON escapes can make it six times as long, and the whole card may have 28 KB
)

// discordSuppressEmbeds is the message flag that turns off link previews.
const discordSuppressEmbeds = 1 << 2

// workflowFormat is the JSON document with the keys of a Teams message added. Teams Workflows share
// their URLs with other flows of Power Automate and Azure Logic Apps, which may read the document.
const workflowFormat = "json+teams"

// webhookTarget returns the URL to post to, and the format: the configured one, or the one that the
// URL implies.
func webhookTarget(c *config.Alerts) (target, format string) {
	u, err := url.Parse(c.Webhook)
	if err != nil {
		return c.Webhook, c.WebhookFormat
	}
	host := strings.ToLower(u.Hostname())
	in := func(domain string) bool { return host == domain || strings.HasSuffix(host, "."+domain) }
	discord := (in("discord.com") || in("discordapp.com")) && strings.Contains(u.Path, "/webhooks/")
	native, emulatesSlack := strings.CutSuffix(strings.TrimSuffix(u.Path, "/"), "/slack")
	switch q := u.Query(); {
	case discord && emulatesSlack: // that endpoint cannot disable markup and mentions
		u.Path = native
		return u.String(), "discord"
	case c.WebhookFormat != "":
		format = c.WebhookFormat
	case host == "hooks.slack.com" && strings.HasPrefix(u.Path, "/services/"):
		format = "slack"
	case discord:
		format = "discord"
	case in("webhook.office.com"):
		format = "teams"
	case in("api.powerplatform.com"), in("logic.azure.com"), strings.HasPrefix(u.Path, "/powerautomate/"):
		format = workflowFormat
	case host == "ntfy.sh" && !q.Has("tpl") && !q.Has("template"): // a template reads the JSON
		format = "ntfy"
	default:
		format = "json"
	}
	return c.Webhook, format
}

// object is a JSON object.
type object = map[string]any

// encodeWebhook returns the body and the headers of the request that posts m in the given format.
// Alert texts quote the output of programs, so no format may interpret them as markup or mentions.
func encodeWebhook(format string, m *api.AlertMessage) (body []byte, header http.Header, err error) {
	header = http.Header{"Content-Type": {"application/json"}}
	title, severity := chatTitle(m)
	verbatim := strings.NewReplacer()
	var payload any = m
	switch format {
	case "slack":
		escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
		payload = object{"text": chatText(title, m, escape, maxSlackText), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}
	case "discord":
		var pairs []string
		for _, c := range "\\*_~`|<>[]#" {
			pairs = append(pairs, string(c), `\`+string(c))
		}
		payload = object{
			"content": chatText(title, m, strings.NewReplacer(pairs...), maxDiscordText), "flags": discordSuppressEmbeds,
			"allowed_mentions": object{"parse": []string{}},
		}
	case "teams", workflowFormat:
		message := teamsMessage{Type: "message", Attachments: []object{teamsCard(title, chatText("", m, verbatim, maxTeamsText))}}
		if format == workflowFormat {
			message.AlertMessage = m
		}
		payload = message
	case "ntfy":
		priority, tag := "default", "warning"
		switch {
		case m.State != string(alertstate.Begun):
			tag = "information_source"
		case severity == status.Critical:
			priority, tag = "high", "rotating_light"
		}
		header = http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "Title": {mime.QEncoding.Encode("utf-8", title)}, "Priority": {priority}, "Tags": {tag}}
		return []byte(chatText("", m, verbatim, maxNtfyText)), header, nil
	}
	body, err = json.Marshal(payload)
	return body, header, err
}

// A teamsMessage is the request that a Teams workflow expects. The workflow accepts any other JSON too,
// and then fails without posting it.
type teamsMessage struct {
	*api.AlertMessage          // may be nil
	Type              string   `json:"type"`
	Attachments       []object `json:"attachments"`
}

// teamsCard returns an attachment with an Adaptive Card. It uses text runs, which do not support Markdown.
func teamsCard(title, text string) object {
	paragraph := func(text, weight string) object {
		return object{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": text, "weight": weight}}}
	}
	body := []object{paragraph(title, "Bolder")}
	for line := range strings.SplitSeq(text, "\n") {
		body = append(body, paragraph(line, "Default"))
	}
	return object{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content":     object{"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2", "body": body},
	}
}

// chatTitle returns a title such as "CRITICAL: program in orchard (sent by base)", and the highest
// severity of the message's alerts.
func chatTitle(m *api.AlertMessage) (string, status.Severity) {
	severity := status.Info
	for i := range m.Alerts {
		if c := status.ConditionOf(m.Alerts[i].Code); c != nil && c.Severity != status.Info && severity != status.Critical {
			severity = c.Severity
		}
	}
	label := m.State
	switch alertstate.State(m.State) {
	case alertstate.Begun:
		label = string(severity)
	case alertstate.Over:
		label = "resolved"
	}
	return fmt.Sprintf("%s: %s alert in %s (sent by %s)", strings.ToUpper(label), m.Rule, m.Swarm, m.From), severity
}

// chatText returns the title, the text and the next step of a message on separate lines. The escaped
// result has at most limit bytes. A long text is shortened, so that the next step always fits.
func chatText(title string, m *api.AlertMessage, escape *strings.Replacer, limit int) string {
	if title != "" {
		title = escape.Replace(title) + "\n"
	}
	next := ""
	if m.Next != "" {
		next = "\nNext: " + fit(m.Next, escape, limit/3)
	}
	return title + fit(m.Text, escape, limit-len(title)-len(next)) + next
}

// fit escapes text, and shortens it to limit bytes without splitting a character or an escape sequence.
func fit(text string, escape *strings.Replacer, limit int) string {
	const more = "… (full text: starling alerts)"
	if all := escape.Replace(text); len(all) <= limit {
		return all
	}
	var out strings.Builder
	for _, r := range human.Clip(text, limit) {
		piece := escape.Replace(string(r))
		if out.Len()+len(piece)+len(more) > limit {
			break
		}
		out.WriteString(piece)
	}
	return out.String() + more
}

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
		if slices.ContainsFunc(n.Alerts, func(a alertstate.Alert) bool { return a.Next != m.Next }) {
			m.Next = "starling alerts"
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
