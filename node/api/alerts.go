package api

import (
	"context"
	"net/http"
	"time"
)

// Schema names of the alert documents.
const (
	AlertsSchema       = "starling.alerts/v1"
	AlertTestSchema    = "starling.alert-test/v1"
	AlertMessageSchema = "starling.alert/v1"
)

// An Alerter raises the alerts of a node. It is safe for concurrent use.
type Alerter interface {
	// Alerts returns the current alerts. The caller must not modify the result.
	Alerts() *Alerts
	// Test sends one test message through each alert channel.
	Test(ctx context.Context) (*AlertTest, error)
}

// Alerts lists the active alerts of one node and the state of its alert channels. The API's name
// for an alert channel is "way".
type Alerts struct {
	Schema string `json:"schema"`
	// Watches is the scope of the rules: "swarm", "self" on a robot, or "nothing".
	Watches string     `json:"watches"`
	Rules   []string   `json:"rules"`    // the enabled rules
	On      []Alert    `json:"on"`       // the active alerts, sorted by rule and member
	LeftOut int        `json:"left_out"` // number of conditions dropped because the alert table is full
	Ways    []AlertWay `json:"ways"`
	// Unasked lists online robots whose battery, disk and thresholds are unknown to this node.
	// Older lists those among them that run an older Starling.
	Unasked []string `json:"unasked"`
	Older   []string `json:"older"`
}

// An Alert is one active problem.
type Alert struct {
	Rule   string    `json:"rule"`
	Code   string    `json:"code,omitempty"`   // the condition; status shows a warning with the same code
	Member string    `json:"member,omitempty"` // the affected member; empty means the whole swarm
	Name   string    `json:"name,omitempty"`   // distinguishes alerts of one rule, such as a threshold or a rollout
	Text   string    `json:"text"`
	Next   string    `json:"next"`
	Since  time.Time `json:"since"` // when this node first observed the condition
	// Unknown is true if the condition cannot be evaluated at present. Text is then the last known
	// state.
	Unknown bool `json:"unknown,omitempty"`
}

// An AlertWay is the state of one alert channel. The counters start at zero when the node starts.
type AlertWay struct {
	Way  string `json:"way"`          // "log", "command" or "webhook"
	To   string `json:"to,omitempty"` // the program or host only, because the rest may be secret
	Sent uint64 `json:"sent"`
	Lost uint64 `json:"lost"` // number of messages that were dropped
	// Skipped counts the messages that were not sent because another node had delivered the same alerts.
	Skipped uint64 `json:"skipped,omitempty"`
	Waiting int    `json:"waiting"`
	Error   string `json:"error,omitempty"` // error of the last attempt
}

// An AlertTest is the result of sending a test message through each alert channel. In a channel's
// entry, Sent is 1 if the message was delivered. Otherwise Error holds the cause of the failure.
type AlertTest struct {
	Schema string     `json:"schema"`
	Ways   []AlertWay `json:"ways"`
}

// An AlertMessage is the payload for alert commands and webhooks. It groups the alerts of one rule
// that changed state together.
type AlertMessage struct {
	Schema string    `json:"schema"`
	ID     string    `json:"id"` // stays the same when the message is resent
	Time   time.Time `json:"time"`
	Swarm  string    `json:"swarm"`
	From   string    `json:"from"` // the node that raised the alert
	Rule   string    `json:"rule"`
	// State is "begun", "over", "dropped" (no longer monitored) or "test".
	State   string   `json:"state"`
	Text    string   `json:"text"` // one-line summary
	Next    string   `json:"next,omitempty"`
	Count   int      `json:"count"`   // number of alerts
	Members []string `json:"members"` // all affected members
	Alerts  []Alert  `json:"alerts"`  // the first 20 alerts
}

func (s *Server) getAlerts(*http.Request) (any, error) {
	if s.opts.Alerts == nil {
		return nil, noAlerts()
	}
	return s.opts.Alerts.Alerts(), nil
}

func (s *Server) postAlertTest(r *http.Request) (any, error) {
	if s.opts.Alerts == nil {
		return nil, noAlerts()
	}
	return s.opts.Alerts.Test(r.Context())
}

func noAlerts() error {
	return &Problem{Schema: ProblemSchema, Code: Refused, Reason: "this node is embedded in another program and raises no alerts", Next: "run the command on the operator's laptop or on a base station", status: http.StatusConflict}
}

// Alerts returns the node's active alerts.
func (c *Client) Alerts(ctx context.Context) (*Alerts, error) {
	return get[Alerts](ctx, c, "/v1/alerts")
}

// TestAlerts makes the node send a test message through each alert channel.
func (c *Client) TestAlerts(ctx context.Context) (*AlertTest, error) {
	return post[AlertTest](ctx, c, "/v1/alerts/test", struct{}{})
}
