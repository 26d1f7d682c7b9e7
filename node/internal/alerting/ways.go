package alerting

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install"
)

const (
	// commandTime and webhookTime bound one try.
	commandTime = 30 * time.Second
	webhookTime = 15 * time.Second
	// commandTries is how often a command that fails is run for one message: each run may have rung a telephone.
	commandTries = 3
	// maxComplaint is how much of a webhook's refusal is shown, in bytes.
	maxComplaint = 120
)

// A way takes messages out of this process.
type way struct {
	name, to string // as api.AlertWay has them
	// send tries once. again says whether the failure may pass, after so many tries.
	send func(ctx context.Context, m *api.AlertMessage, tries int) (again bool, err error)
}

func waysOf(c *Config) (all []way) {
	if len(c.Command) > 0 {
		all = append(all, way{"command", c.Command[0], c.run})
	}
	if u, err := url.Parse(c.Webhook); c.Webhook != "" && err == nil { // the configuration was checked
		all = append(all, way{"webhook", u.Host, c.post})
	}
	return all
}

// say is the way that every message takes.
func say(log *slog.Logger, m *api.AlertMessage) {
	args := []any{"text", m.Text}
	if m.Next != "" {
		args = append(args, "next", m.Next)
	}
	log.Warn("alert "+m.State, append(args, "rule", m.Rule, "id", m.ID)...) // by its id none is taken for a repetition
}

func (c *Config) run(ctx context.Context, m *api.AlertMessage, tries int) (bool, error) {
	env := []string{"STARLING_ALERT_RULE=" + m.Rule, "STARLING_ALERT_STATE=" + m.State, "STARLING_ALERT_TEXT=" + m.Text}
	err := c.Launcher().Tell(ctx, c.Command, c.Dir, env, m, commandTime)
	return tries < commandTries || errors.Is(err, install.ErrLater), err
}

// client follows no redirection: that would lose the message, or give the headers to another host.
var client = &http.Client{Timeout: webhookTime, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

// post has errors without the URL, which is often the secret.
func (c *Config) post(ctx context.Context, m *api.AlertMessage, _ int) (bool, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return false, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Webhook, bytes.NewReader(body))
	if err != nil {
		return false, errors.New("alerts.webhook is no URL")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "starling")
	for name, value := range c.WebhookHeaders {
		req.Header.Set(name, value)
	}
	resp, err := client.Do(req)
	if err != nil {
		var with *url.Error
		if errors.As(err, &with) {
			err = with.Err
		}
		return true, err
	}
	defer resp.Body.Close()
	code := resp.StatusCode
	if code/100 == 2 {
		return false, nil
	}
	why := "write into alerts.webhook the URL that it leads to"
	if code/100 != 3 {
		words, _ := io.ReadAll(io.LimitReader(resp.Body, maxComplaint))                     // the number says enough without
		if why = string(words); strings.Contains(resp.Header.Get("Content-Type"), "html") { // its beginning says nothing
			why = ""
		}
		if path := req.URL.Path; len(path) > 1 {
			why = strings.ReplaceAll(why, path, "/…")
		}
	}
	// These are about this message, and it must not keep the others waiting.
	never := code == http.StatusBadRequest || code == http.StatusRequestEntityTooLarge || code == http.StatusUnprocessableEntity
	return !never, errors.New(strings.TrimSuffix(fmt.Sprintf("it answers %d %s: %s", code, http.StatusText(code), strings.TrimSpace(why)), ": "))
}
