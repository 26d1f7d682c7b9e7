package notifier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install"
)

const (
	// commandTimeout and webhookTimeout limit one attempt.
	commandTimeout = 30 * time.Second
	webhookTimeout = 15 * time.Second
	// commandTries limits how often a failing command runs for one message, because each run may
	// have paged someone.
	commandTries = 3
	// maxErrorBody is how many bytes of a webhook's error response are shown.
	maxErrorBody = 120
	// maxErrorRead is how many bytes are read. It is larger, so that no secret is cut before it is removed.
	maxErrorRead = 4096
	// minSecretBytes is the length from which a part of the webhook's URL counts as a secret.
	minSecretBytes = 8
)

// A channel delivers messages to a destination outside this process.
type channel struct {
	name, to string // as in api.AlertWay
	// send makes one attempt; tries is its number. again reports whether a failure should be
	// retried.
	send func(ctx context.Context, m *api.AlertMessage, tries int) (again bool, err error)
}

func channelsOf(c *Config) (all []channel) {
	if len(c.Command) > 0 {
		all = append(all, channel{"command", c.Command[0], c.run})
	}
	if u, err := url.Parse(c.Webhook); c.Webhook != "" && err == nil { // the configuration was validated earlier
		all = append(all, channel{"webhook", u.Host, c.post})
	}
	return all
}

// logMessage writes an alert message to the log. Every alert message is logged.
func logMessage(log *slog.Logger, m *api.AlertMessage) {
	args := []any{"text", m.Text}
	if m.Next != "" {
		args = append(args, "next", m.Next)
	}
	log.Warn("alert "+m.State, append(args, "rule", m.Rule, "id", m.ID)...) // the ID keeps the logger from suppressing it as a duplicate
}

func (c *Config) run(ctx context.Context, m *api.AlertMessage, tries int) (bool, error) {
	env := []string{"STARLING_ALERT_RULE=" + m.Rule, "STARLING_ALERT_STATE=" + m.State, "STARLING_ALERT_TEXT=" + m.Text}
	err := c.Launcher().Tell(ctx, c.Command, c.Dir, env, m, commandTimeout)
	return tries < commandTries || errors.Is(err, install.ErrLater), err
}

// client is the HTTP client for webhooks. It does not follow redirects, which would lose the
// message or leak the headers to another host.
var client = &http.Client{Timeout: webhookTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// post sends m to the webhook. Its errors omit the URL, which is often secret.
func (c *Config) post(ctx context.Context, m *api.AlertMessage, _ int) (bool, error) {
	target, format := webhookTarget(&c.Alerts)
	body, header, err := encodeWebhook(format, m)
	if err != nil {
		return false, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return false, errors.New("alerts.webhook is not a valid URL")
	}
	req.Header = header
	req.Header.Set("User-Agent", "starling")
	for name, value := range c.WebhookHeaders {
		req.Header.Set(name, value)
	}
	resp, err := client.Do(req)
	if err != nil {
		if with, ok := errors.AsType[*url.Error](err); ok {
			err = with.Err
		}
		return true, err
	}
	defer resp.Body.Close()
	code := resp.StatusCode
	if code/100 == 2 {
		return false, nil
	}
	why := "redirects are not followed, so set alerts.webhook to the final URL"
	if code/100 != 3 {
		words, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorRead))                     // on a read error, the status code is enough
		if why = string(words); strings.Contains(resp.Header.Get("Content-Type"), "html") { // the start of an HTML page is not informative
			why = ""
		}
		if path := req.URL.Path; len(path) > 1 {
			// external text: the webhook's response, which may repeat the secret path
			why = strings.ReplaceAll(why, path, "/…")
		}
		why = human.Clip(redact(why, req.URL), maxErrorBody)
	}
	// These statuses reject this particular message. Retrying would block the messages behind it.
	never := code == http.StatusBadRequest || code == http.StatusRequestEntityTooLarge || code == http.StatusUnprocessableEntity
	return !never, errors.New(strings.TrimSuffix(fmt.Sprintf("the webhook returned %d %s: %s", code, http.StatusText(code), strings.TrimSpace(why)), ": "))
}

// redact removes the segments of u's path and the values of its query from text. Services put their
// tokens there, and may quote them in an error.
func redact(text string, u *url.URL) string {
	parts := strings.Split(u.Path, "/")
	for _, values := range u.Query() {
		parts = append(parts, values...)
	}
	for _, part := range parts {
		if len(part) >= minSecretBytes {
			text = strings.ReplaceAll(text, part, "…")
		}
	}
	return text
}
