package api

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// The schemas of alerts.
const (
	AlertsSchema       = "starling.alerts/v1"
	AlertTestSchema    = "starling.alert-test/v1"
	AlertMessageSchema = "starling.alert/v1"
)

// An Alerter raises the alerts of a node. It is safe for concurrent use.
type Alerter interface {
	// Alerts is how it stands now; the caller does not change it.
	Alerts() *Alerts
	// Test sends a message by each way, once.
	Test(ctx context.Context) (*AlertTest, error)
}

// Alerts is what is wrong as one node sees it, and how it tells people.
type Alerts struct {
	Schema string `json:"schema"`
	// Watches is "swarm", "self" on a robot, or "nothing".
	Watches string     `json:"watches"`
	Rules   []string   `json:"rules"`    // those that are on
	On      []Alert    `json:"on"`       // by rule and member
	LeftOut int        `json:"left_out"` // further conditions, for which there is no room
	Ways    []AlertWay `json:"ways"`
	// Unasked are robots that are on, and whose battery, disk and thresholds are not known here; Older
	// those of them that run an older Starling.
	Unasked []string `json:"unasked"`
	Older   []string `json:"older"`
}

// An Alert is one thing that is wrong.
type Alert struct {
	Rule   string    `json:"rule"`
	Member string    `json:"member,omitempty"` // whom it is about; empty is the swarm
	Name   string    `json:"name,omitempty"`   // which of several: a threshold, a rollout
	Text   string    `json:"text"`
	Next   string    `json:"next"`
	Since  time.Time `json:"since"` // when this node first saw it
	// Unknown says that it cannot be looked at now: Text is the last that was known.
	Unknown bool `json:"unknown,omitempty"`
}

// An AlertWay is how messages get out. Counts start with the node.
type AlertWay struct {
	Way     string `json:"way"`          // "log", "command" or "webhook"
	To      string `json:"to,omitempty"` // the program or the host: the rest may be a secret
	Sent    uint64 `json:"sent"`
	Lost    uint64 `json:"lost"` // were given up
	Waiting int    `json:"waiting"`
	Error   string `json:"error,omitempty"` // of the last try
}

// An AlertTest says how a test message fared by each way: Sent is 1, or Error says why not.
type AlertTest struct {
	Schema string     `json:"schema"`
	Ways   []AlertWay `json:"ways"`
}

// An AlertMessage is what a command and a webhook get: all that one rule has to say at a time.
type AlertMessage struct {
	Schema string    `json:"schema"`
	ID     string    `json:"id"` // the same if it is sent again
	Time   time.Time `json:"time"`
	Swarm  string    `json:"swarm"`
	From   string    `json:"from"` // the node that has seen it
	Rule   string    `json:"rule"`
	// State is "begun", "over", "dropped" (not watched any more) or "test".
	State   string   `json:"state"`
	Text    string   `json:"text"` // one line for people
	Next    string   `json:"next,omitempty"`
	Count   int      `json:"count"`   // of alerts
	Members []string `json:"members"` // all whom they are about
	Alerts  []Alert  `json:"alerts"`  // the first 20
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
	return &Problem{Schema: ProblemSchema, Code: Refused, Reason: "this node is part of a program that raises no alerts", Next: "ask the operator's node, or a base", status: http.StatusConflict}
}

// Alerts are those that are on.
func (c *Client) Alerts(ctx context.Context) (*Alerts, error) {
	a, err := get[Alerts](ctx, c, "/v1/alerts")
	return a, beforeAlerts(err)
}

// TestAlerts has the node send a message by each way.
func (c *Client) TestAlerts(ctx context.Context) (*AlertTest, error) {
	t, err := post[AlertTest](ctx, c, "/v1/alerts/test", struct{}{})
	return t, beforeAlerts(err)
}

// beforeAlerts explains the answer of a node that does not know the routes.
func beforeAlerts(err error) error {
	var p *Problem
	if errors.As(err, &p) && p.status == http.StatusNotFound {
		return &Problem{Schema: ProblemSchema, Code: Refused, Reason: "the node runs an older Starling, which has no alerts", Next: "update it, and start it again"}
	}
	return err
}
