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

// Alerts says what people are told, and by which ways beside the log. An operator's node and a base watch the whole swarm; a
// robot watches itself, if it has a way.
type Alerts struct {
	// Command is run for each message, a list of words; it gets JSON on its standard input.
	Command []string `yaml:"command"`
	// Webhook is a URL to which each message is posted as JSON.
	Webhook string `yaml:"webhook"`
	// WebhookHeaders are sent with it: "Authorization: Bearer TOKEN".
	WebhookHeaders Variables `yaml:"webhook_headers" legacy:"verbatim"`
	// Disable has rules that are off, a list: silent, battery, disk, threshold, held, quorum, lies, trust, or all.
	Disable []string `yaml:"disable"`
	// Ignore has robots of which nothing is told, a list of names.
	Ignore []string `yaml:"ignore"`
	// SilentFor is how long a robot is silent before that is told; zero is 10 m.
	SilentFor time.Duration `yaml:"silent_for"`
	// HeldFor is how long a rollout is held before that is told; zero is at once.
	HeldFor time.Duration `yaml:"held_for"`
	// QuorumFor is how long no further deciding robot may fail before that is told; zero is 2 m.
	QuorumFor time.Duration `yaml:"quorum_for"`
	// BatteryBelow is the charge below which a battery is low; empty is 15%.
	BatteryBelow AlertLevel `yaml:"battery_below"`
	// DiskAbove is the use above which a disk is full; empty is 95%.
	DiskAbove AlertLevel `yaml:"disk_above"`
	// AskEvery is how often each robot is asked for its battery, disk and thresholds, at most; zero is 5 m.
	AskEvery time.Duration `yaml:"ask_every"`
	// QuietTime is the least time between two messages of one rule that say the same of different robots; zero is 5 m.
	// News waits a twentieth of it for more, and an alert is over when all is well for a fifth of it.
	QuietTime time.Duration `yaml:"quiet_time"`
}

// alertRules are what Disable may name.
var alertRules = []string{"silent", "battery", "disk", "threshold", "held", "quorum", "lies", "trust", "all"}

// An AlertLevel is a share in hundredths, above 0 and below 100.
type AlertLevel float64

// UnmarshalText reads "15%".
func (l *AlertLevel) UnmarshalText(text []byte) error {
	f, err := human.Percentage(string(text))
	if err != nil {
		return err
	}
	if f <= 0 || f >= 100 {
		return fmt.Errorf("%q: want more than 0%% and less than 100%%; disable switches a rule off", text)
	}
	*l = AlertLevel(f)
	return nil
}

// String formats l as UnmarshalText reads it.
func (l AlertLevel) String() string { return formatNumber(float64(l)) + "%" }

// WithDefaults is a with what it does not say.
func (a Alerts) WithDefaults() Alerts {
	a.SilentFor, a.QuorumFor = cmp.Or(a.SilentFor, 10*time.Minute), cmp.Or(a.QuorumFor, 2*time.Minute)
	a.AskEvery, a.QuietTime = cmp.Or(a.AskEvery, 5*time.Minute), cmp.Or(a.QuietTime, 5*time.Minute)
	a.BatteryBelow, a.DiskAbove = cmp.Or(a.BatteryBelow, 15), cmp.Or(a.DiskAbove, 95)
	return a
}

// resolve makes a command's path relative to the file.
func (a *Alerts) resolve(base string) {
	if len(a.Command) > 0 && strings.Contains(a.Command[0], "/") && !filepath.IsAbs(a.Command[0]) {
		if path, err := filepath.Abs(filepath.Join(base, a.Command[0])); err == nil { // else it is not found, and that is told
			a.Command[0] = path
		}
	}
	a.Webhook = human.Trim(a.Webhook)
	for _, words := range [][]string{a.Disable, a.Ignore} {
		for i := range words {
			words[i] = human.Word(words[i])
		}
	}
}

func (a *Alerts) faults() (all faults) {
	if len(a.Command) > 0 && strings.TrimSpace(a.Command[0]) == "" {
		all.bad("alerts/command", "alerts.command begins with an empty word: write the program first, such as [/usr/local/bin/page]")
	}
	if u, err := url.Parse(a.Webhook); a.Webhook != "" && (err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https") {
		all.bad("alerts/webhook", "alerts.webhook: want a URL that begins with https:// or http://")
	}
	for name, value := range a.WebhookHeaders {
		if name == "" || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" || strings.ContainsAny(value, "\r\n\x00") {
			all.bad("alerts/webhook_headers/"+name, "alerts.webhook_headers %q: want a name of letters, digits and -, and a value of one line", name)
		}
	}
	for i, rule := range a.Disable {
		if !slices.Contains(alertRules, rule) {
			all.bad("alerts/disable/"+strconv.Itoa(i), "alerts.disable %q: want some of %s", rule, strings.Join(alertRules, ", "))
		}
	}
	for i, name := range a.Ignore {
		if !manifest.ValidName(name) {
			all.bad("alerts/ignore/"+strconv.Itoa(i), "alerts.ignore %q: want the name of a robot, as starling node ls shows it", name)
		}
	}
	for key, d := range map[string]time.Duration{"silent_for": a.SilentFor, "held_for": a.HeldFor, "quorum_for": a.QuorumFor, "ask_every": a.AskEvery, "quiet_time": a.QuietTime} {
		if d < 0 || d > 30*24*time.Hour {
			all.bad("alerts/"+key, "alerts.%s %s: want a time from zero to 30 days", key, d)
		}
	}
	return all
}
