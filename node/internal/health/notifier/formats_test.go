package notifier

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// posted returns the request that a webhook on loopback receives for m.
func posted(t *testing.T, format string, m *api.AlertMessage) (http.Header, string) {
	var header http.Header
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		header = r.Header
		body, _ = io.ReadAll(r.Body)
	}))
	c := Config{Alerts: config.Alerts{Webhook: server.URL, WebhookFormat: format}}
	_, err := c.post(t.Context(), m, 1)
	server.Close() // waits for the handler
	require.NoError(t, err)
	return header, string(body)
}

func chatMessage(text string) *api.AlertMessage {
	return &api.AlertMessage{Swarm: "orchard", From: "base", Rule: "program", State: "begun", Text: text, Next: "starling logs r01", Alerts: []api.Alert{{Code: "ill"}}}
}

func TestChatFormats(t *testing.T) {
	const title = "CRITICAL: program alert in orchard (sent by base)"
	m := chatMessage("r01: <!channel> @everyone *a* & [b](c)")
	run := func(text, weight string) string {
		return `{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "` + text + `", "weight": "` + weight + `"}]}`
	}
	for format, want := range map[string]string{
		"slack":   `{"text": "` + title + `\nr01: &lt;!channel&gt; @everyone *a* &amp; [b](c)\nNext: starling logs r01", "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}`,
		"discord": `{"content": "` + title + `\nr01: \\<!channel\\> @everyone \\*a\\* & \\[b\\](c)\nNext: starling logs r01", "flags": 4, "allowed_mentions": {"parse": []}}`,
		"teams": `{"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": {
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2",
			"body": [` + run(title, "Bolder") + "," + run(m.Text, "Default") + "," + run("Next: starling logs r01", "Default") + `]}}]}`,
	} {
		header, body := posted(t, format, m)
		require.Equal(t, "application/json", header.Get("Content-Type"))
		require.JSONEq(t, want, body)
	}
	header, body := posted(t, "ntfy", m)
	require.Equal(t, m.Text+"\nNext: starling logs r01", body)
	require.Equal(t, []string{title, "high"}, []string{header.Get("Title"), header.Get("Priority")})
	m.State = "over"
	header, _ = posted(t, "ntfy", m)
	require.Equal(t, []string{"RESOLVED: program alert in orchard (sent by base)", "default"}, []string{header.Get("Title"), header.Get("Priority")})
}

func TestLongTextsFitTheServicesLimits(t *testing.T) {
	for _, piece := range []string{"<", "界", "x"} {
		m := chatMessage(strings.Repeat(piece, 5000))
		for format, limit := range map[string]int{"slack": 4000, "discord": 2000, "ntfy": 4095, "teams": 28_000} {
			_, text := posted(t, format, m)
			if format == "slack" || format == "discord" {
				var body struct{ Text, Content string }
				require.NoError(t, json.Unmarshal([]byte(text), &body))
				text = body.Text + body.Content
			}
			require.LessOrEqual(t, len(text), limit, format)
			require.True(t, utf8.ValidString(text), format)
			require.Regexp(t, `(<|&lt;|\\u003c|界|x)… \(full text: starling alerts\)(.|\n)*Next: starling logs r01`, text, format)
		}
	}
}

func TestFormatIsDetectedFromTheURL(t *testing.T) {
	for url, want := range map[string]string{
		"https://hooks.slack.com/services/T/B/x":                "slack",
		"https://hooks.slack.com/triggers/T/1/x":                "json",
		"https://discord.com/api/webhooks/1/x":                  "discord",
		"https://notdiscord.com/api/webhooks/1/x":               "json",
		"https://acme.webhook.office.com/webhookb2/x":           "teams",
		"https://a.0b.environment.api.powerplatform.com:443/x":  workflowFormat,
		"https://prod-1.westus.logic.azure.com:443/workflows/x": workflowFormat,
		"https://a.example.us/powerautomate/automations/x":      workflowFormat,
		"https://ntfy.sh/topic":                                 "ntfy",
		"https://ntfy.sh/topic?tpl=yes&m={{.text}}":             "json",
		"https://chat.example.org/hooks/slack":                  "json",
	} {
		for configured, want := range map[string]string{"": want, "json": "json"} {
			target, format := webhookTarget(&config.Alerts{Webhook: url, WebhookFormat: configured})
			require.Equal(t, []string{url, want}, []string{target, format})
		}
	}
}

func TestDiscordIsNotUsedThroughItsSlackEndpoint(t *testing.T) {
	for _, c := range []config.Alerts{
		{Webhook: "https://discord.com/api/webhooks/1/x/slack?thread_id=2"},
		{Webhook: "https://discord.com/api/webhooks/1/x/slack/?thread_id=2", WebhookFormat: "slack"},
	} {
		target, format := webhookTarget(&c)
		require.Equal(t, []string{"https://discord.com/api/webhooks/1/x?thread_id=2", "discord"}, []string{target, format})
	}
}

func TestWorkflowsReceiveTheCardAndTheDocument(t *testing.T) {
	keys := func(formats ...string) (all object) {
		for _, format := range formats {
			_, body := posted(t, format, chatMessage("r01 has crashed"))
			require.NoError(t, json.Unmarshal([]byte(body), &all))
		}
		return all
	}
	require.Equal(t, keys("json", "teams"), keys(workflowFormat))
}
