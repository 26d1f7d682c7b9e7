package config

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Alerts configures which alerts are sent, and to which channels in addition to the log. An
// operator's node or a base station raises alerts for the whole swarm. A robot raises alerts only
// about itself, and only if it has an alert channel.
type Alerts struct {
	// Command is a command to run for each alert, as a list of arguments. It receives the alert as
	// JSON on standard input.
	Command []string `yaml:"command"`
	// Webhook is the URL to which each alert is sent in a POST request.
	Webhook string `yaml:"webhook"`
	// WebhookFormat is the format of the webhook's messages: json, slack, discord, teams or ntfy. The
	// default is json, unless the URL is a well-known address of one of these services.
	WebhookFormat string `yaml:"webhook_format"`
	// WebhookHeaders are request headers for the webhook, such as "Authorization: Bearer TOKEN".
	WebhookHeaders Variables `yaml:"webhook_headers" legacy:"verbatim"`
	// Disable lists the alert rules to turn off: silent, battery, disk, threshold, held, quorum,
	// lies, trust, program, rollback, withdrawn, frozen, node, or all.
	Disable []string `yaml:"disable"`
	// Ignore lists the names of robots for which no alerts are sent.
	Ignore []string `yaml:"ignore"`
	// SilentFor is how long a robot must be offline before an alert is sent. The default is 10m.
	SilentFor time.Duration `yaml:"silent_for"`
	// HeldFor is how long a rollout must be held before an alert is sent. By default the alert is
	// sent immediately.
	HeldFor time.Duration `yaml:"held_for"`
	// QuorumFor is how long the quorum must be at risk before an alert is sent. It is at risk if the
	// swarm cannot afford to lose another voter. The default is 2m.
	QuorumFor time.Duration `yaml:"quorum_for"`
	// BatteryBelow is the battery charge below which an alert is sent. The default is 15%.
	BatteryBelow AlertLevel `yaml:"battery_below"`
	// DiskAbove is the disk usage above which an alert is sent. The default is 95%.
	DiskAbove AlertLevel `yaml:"disk_above"`
	// AskEvery is the shortest interval at which each robot is polled for its battery, disk and
	// thresholds. The default is 5m.
	AskEvery time.Duration `yaml:"ask_every"`
	// QuietTime is the shortest interval between two messages of one rule that report the same
	// problem for different robots. The default is 5m. A new alert waits 1/20 of this time, so that
	// it can be grouped with others. An alert is resolved after its condition has been clear for
	// 1/5 of this time.
	QuietTime time.Duration `yaml:"quiet_time"`
}

// alertRules lists the valid values for Disable.
var alertRules = []string{"silent", "battery", "disk", "threshold", "held", "quorum", "lies", "trust", "program", "rollback", "withdrawn", "frozen", "node", "all"}

// webhookFormats lists the valid values for WebhookFormat.
var webhookFormats = []string{"json", "slack", "discord", "teams", "ntfy"}

// An AlertLevel is a percentage above 0 and below 100.
type AlertLevel float64

// UnmarshalText reads "15%".
func (l *AlertLevel) UnmarshalText(text []byte) error {
	f, err := human.Percentage(string(text))
	if err != nil {
		return err
	}
	if f <= 0 || f >= 100 {
		return fmt.Errorf("%q: expected a percentage above 0%% and below 100%%; to turn a rule off, list it in alerts.disable", text)
	}
	*l = AlertLevel(f)
	return nil
}

// String formats l as UnmarshalText reads it.
func (l AlertLevel) String() string { return formatNumber(float64(l)) + "%" }

// WithDefaults returns a copy of the alert settings in which unset fields have their default
// values.
func (a Alerts) WithDefaults() Alerts {
	a.SilentFor, a.QuorumFor = cmp.Or(a.SilentFor, 10*time.Minute), cmp.Or(a.QuorumFor, 2*time.Minute)
	a.AskEvery, a.QuietTime = cmp.Or(a.AskEvery, 5*time.Minute), cmp.Or(a.QuietTime, 5*time.Minute)
	a.BatteryBelow, a.DiskAbove = cmp.Or(a.BatteryBelow, 15), cmp.Or(a.DiskAbove, 95)
	return a
}

// resolve resolves a relative command path against base, the file's directory, and normalises the
// other values.
func (a *Alerts) resolve(base string) {
	if len(a.Command) > 0 && strings.Contains(a.Command[0], "/") && !filepath.IsAbs(a.Command[0]) {
		if path, err := filepath.Abs(filepath.Join(base, a.Command[0])); err == nil { // otherwise running the command fails and is reported
			a.Command[0] = path
		}
	}
	a.Webhook, a.WebhookFormat = human.Trim(a.Webhook), human.Word(a.WebhookFormat)
	for _, words := range [][]string{a.Disable, a.Ignore} {
		for i := range words {
			words[i] = human.Word(words[i])
		}
	}
}

func (a *Alerts) faults() (all faults) {
	if len(a.Command) > 0 && strings.TrimSpace(a.Command[0]) == "" {
		all.bad("alerts/command", "alerts.command: the first element is empty: expected a program, such as [/usr/local/bin/page]")
	}
	if u, err := url.Parse(a.Webhook); a.Webhook != "" && (err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https") {
		all.bad("alerts/webhook", "alerts.webhook: expected a URL that starts with https:// or http://")
	}
	if a.WebhookFormat != "" && !slices.Contains(webhookFormats, a.WebhookFormat) {
		all.bad("alerts/webhook_format", "alerts.webhook_format %q: expected one of %s", a.WebhookFormat, strings.Join(webhookFormats, ", "))
	}
	for name, value := range a.WebhookHeaders {
		if name == "" || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" || strings.ContainsAny(value, "\r\n\x00") {
			all.bad("alerts/webhook_headers/"+name, "alerts.webhook_headers %q: expected a header name of letters, digits and -, and a single-line value", name)
		}
	}
	for i, rule := range a.Disable {
		if !slices.Contains(alertRules, rule) {
			all.bad("alerts/disable/"+strconv.Itoa(i), "alerts.disable %q: unknown rule: expected one of %s", rule, strings.Join(alertRules, ", "))
		}
	}
	for i, name := range a.Ignore {
		if !manifest.ValidName(name) {
			all.bad("alerts/ignore/"+strconv.Itoa(i), "alerts.ignore %q: expected a robot name, as listed by starling node ls", name)
		}
	}
	for key, d := range map[string]time.Duration{"silent_for": a.SilentFor, "held_for": a.HeldFor, "quorum_for": a.QuorumFor, "ask_every": a.AskEvery, "quiet_time": a.QuietTime} {
		if d < 0 || d > 30*24*time.Hour {
			all.bad("alerts/"+key, "alerts.%s %s: expected a duration between 0 and 30 days", key, d)
		}
	}
	return all
}
