package notifier

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
)

var hooked = config.Alerts{Webhook: "http://hook.test/secret"}

// A hook is a fake webhook inside the synctest bubble. The swarm's mutex guards its fields.
type hook struct {
	s     *swarm
	code  int // HTTP status; 0 fails to connect, and -1 never responds
	tries int
	got   []api.AlertMessage
	seen  func() // called for each message
}

func newHook(s *swarm, code int) *hook {
	h := &hook{s: s, code: code, seen: func() {}}
	client.Transport = h
	s.t.Cleanup(func() { client.Transport = nil })
	return h
}

func (h *hook) RoundTrip(r *http.Request) (*http.Response, error) {
	var m api.AlertMessage
	err, code := json.NewDecoder(r.Body).Decode(&m), 0
	h.s.change(func() {
		if h.tries, code = h.tries+1, h.code; code == http.StatusOK {
			h.got = append(h.got, m)
			h.seen()
		}
	})
	if code < 0 {
		<-r.Context().Done()
	}
	if err != nil || code <= 0 {
		return nil, errors.New("no route to host")
	}
	return &http.Response{StatusCode: code, Body: http.NoBody}, nil
}

func (h *hook) answer(code int) { h.s.change(func() { h.code = code }) }

func (h *hook) states() (out []string) {
	h.s.change(func() {
		for _, m := range h.got {
			out = append(out, m.Rule+" "+m.State)
		}
	})
	return out
}

var expired = node.Warning{Code: "trust_expired", Text: "expired"}

func TestMessagesWaitForAWebhookOverARestart(t *testing.T) {
	for _, code := range []int{0, -1, http.StatusServiceUnavailable} {
		inSwarm(t, 1, func(s *swarm) {
			h := newHook(s, code)
			s.warn(expired)
			s.start(hooked)
			s.within(hour, "begun: expired")
			s.warn()
			s.within(hour, "over: the trust metadata was renewed")
			var status node.Status
			s.AddWarnings(&status)
			require.Contains(t, status.Warnings[0].Text, "cannot deliver alerts through the webhook (2 queued")
			require.NotContains(t, fmt.Sprint(status, s.Alerts()), "secret")
			s.stop()
			require.Less(t, h.tries, 35)

			h.answer(http.StatusOK)
			s.start(hooked)
			s.within(minute)
			s.start(hooked)
			s.within(hour)
			require.Equal(t, []string{"trust begun", "trust over"}, h.states())
		})
	}
}

// Power is lost at the moment when a message is sent.
func TestMessageResentAfterAPowerCutKeepsItsID(t *testing.T) {
	inSwarm(t, 1, func(s *swarm) {
		h, file := newHook(s, http.StatusOK), filepath.Join(s.dir, "alerts")
		var disk []byte
		var err error
		h.seen = func() { disk, err = os.ReadFile(file) }
		s.warn(expired)
		s.start(hooked)
		s.within(hour, "begun: expired")
		s.stop()
		require.NoError(t, errors.Join(err, os.WriteFile(file, disk, 0o600)))
		s.start(hooked)
		s.within(hour)
		s.stop()
		require.Len(t, h.got, 2)
		require.Equal(t, h.got[0], h.got[1])
	})
}

func TestUndeliverableMessagesAreDropped(t *testing.T) {
	for code, after := range map[int]time.Duration{http.StatusBadRequest: minute, http.StatusNotFound: 25 * hour} {
		inSwarm(t, 1, func(s *swarm) {
			newHook(s, code)
			s.warn(expired)
			s.start(hooked)
			s.within(after, "begun: expired")
			require.Equal(t, api.AlertWay{Way: "webhook", To: "hook.test", Lost: 1, Error: fmt.Sprintf("the webhook returned %d %s", code, http.StatusText(code))}, s.Alerts().Ways[1])
		})
	}
}

func TestTheOutboxKeepsTheNewest(t *testing.T) {
	o := newOutbox([]channel{{name: "webhook"}}, slog.New(slog.DiscardHandler))
	for i := range maxQueued + 2 {
		o.add(o.address([]api.AlertMessage{{ID: fmt.Sprint(i)}}))
	}
	o.add([]queuedMessage{{Channels: []string{"command"}}}) // a channel from an earlier configuration
	require.Equal(t, "2", o.first(0).Message.ID)
	require.Equal(t, []api.AlertWay{{Way: "webhook", Lost: 2, Waiting: maxQueued}}, o.channelStatus())
}

func TestRobotAlertsOnlyAboutItself(t *testing.T) {
	inSwarm(t, 2, func(s *swarm) {
		h, robot := newHook(s, http.StatusOK), func(c *Config) { c.Swarm = false }
		s.status.Self.ID, s.nodes[0].Self, s.nodes[1].Self = "r01", false, true
		s.set("dead", 0, 2)
		s.measure("r01", "battery_percent", 5)
		s.start(config.Alerts{}, robot)
		s.within(hour)
		require.Equal(t, "nothing", s.Alerts().Watches)
		s.start(hooked, robot)
		s.within(hour, "begun: the battery of r01 is at 5%")
		require.Equal(t, []string{"battery begun"}, h.states())
		require.Empty(t, s.asked)
	})
}

// This test uses a real socket on loopback.
func TestWebhook(t *testing.T) {
	got := make(chan string, 4)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- fmt.Sprint(r.Method, " ", r.Header.Get("Content-Type"), " ", r.Header.Get("Authorization"), " ", string(body))
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/", http.StatusFound)
		case "/hooks/t0ken-in-path":
			http.Error(w, "bad token t0ken-in-path, signature "+r.FormValue("sig"), http.StatusForbidden)
		case "/secret":
			http.Error(w, "no /secret \x1b[2Jhere", http.StatusNotFound)
		}
	}))
	defer server.Close()
	for path, want := range map[string]string{
		"/hooks/t0ken-in-path?sig=t0ken-in-query": "the webhook returned 403 Forbidden: bad token …, signature …",
		"/": "", "/moved": "the webhook returned 302 Found: redirects are not followed, so set alerts.webhook to the final URL", "/secret": "the webhook returned 404 Not Found: no /… \\x1b[2Jhere",
	} {
		c := Config{Alerts: config.Alerts{Webhook: server.URL + path, WebhookHeaders: config.Variables{"Authorization": "Bearer b"}}}
		_, err := c.post(t.Context(), &api.AlertMessage{Text: "low"}, 1)
		require.Equal(t, want, errorText(err))
		require.Regexp(t, `^POST application/json Bearer b \{.*"text":"low"`, <-got)
		require.Empty(t, got)
	}
}

func TestCommand(t *testing.T) {
	t.Setenv("STARLING_PASSPHRASE", "correct horse")
	dir := t.TempDir()
	run := func(script string, tries int) (bool, error) {
		c := Config{Alerts: config.Alerts{Command: []string{"sh", "-c", script}}, Dir: dir, Launcher: func() install.Launcher { return install.Launcher{} }}
		return c.run(t.Context(), &api.AlertMessage{Rule: "battery", State: "begun", Text: "low"}, tries)
	}
	_, err := run(`{ echo "$STARLING_ALERT_RULE $STARLING_ALERT_STATE $STARLING_ALERT_TEXT$STARLING_PASSPHRASE"; cat; } >out`, 1)
	require.NoError(t, err)
	out, err := os.ReadFile(filepath.Join(dir, "out"))
	require.NoError(t, err)
	require.Regexp(t, `^battery begun low\n\{.*"text":"low".*\}\n$`, string(out))
	for _, c := range []struct {
		exit, tries int
		again       bool
	}{{1, commandTries - 1, true}, {1, commandTries, false}, {21, commandTries, true}} {
		again, err := run(fmt.Sprint("echo no modem >&2; exit ", c.exit), c.tries)
		require.ErrorContains(t, err, "no modem")
		require.Equal(t, c.again, again, c)
	}
}
