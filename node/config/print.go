package config

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// Print returns a loaded configuration as YAML, with secrets replaced by REDACTED.
func (c *Config) Print() ([]byte, error) {
	// yamlfile.Clone would lose the difference between "devices: []" and no list.
	shown, err := Parse(format.Encode(c))
	if err != nil {
		return nil, err
	}
	if shown.Store.High.isZero() {
		shown.Store.High = off
	}
	shown.Alerts.Webhook = urlPath.ReplaceAllString(shown.Alerts.Webhook, "$1/"+redacted)
	for name := range shown.Alerts.WebhookHeaders {
		shown.Alerts.WebhookHeaders[name] = redacted
	}
	for i, word := range shown.Alerts.Command {
		shown.Alerts.Command[i] = urlPath.ReplaceAllString(word, "$1/"+redacted)
	}
	redact(shown)
	for name, comp := range shown.Components {
		redact(&comp)
		redactValues(comp.Service)
		if c.Components[name].defaultGrace { // the key would override the releases
			comp.Grace = 0
		}
		shown.Components[name] = comp
	}
	text := format.Encode(shown)
	for name, comp := range c.Components {
		if comp.keepsData && err == nil {
			text, err = yamlfile.Set(text, "false", "components", name, "restore_data")
		}
	}
	return text, err
}

// PrintRelease returns the settings of a release as ParseRelease reads them, with secrets
// replaced by REDACTED.
func PrintRelease(s manifest.Settings) ([]byte, error) {
	var shown releaseFile
	copied := source{data: format.Encode(releaseFileOf(s))}
	if _, err := copied.decode(yamlfile.Strict, &shown); err != nil {
		return nil, err
	}
	redact(&shown)
	return format.Encode(&shown), nil
}

func releaseFileOf(s manifest.Settings) *releaseFile {
	l := s.Limits
	f := &releaseFile{
		Env: s.Env, User: s.User, Groups: s.Groups, Devices: s.Devices, Beside: s.Beside, StopSignal: s.StopSignal,
		Gate: Gate{Mode: s.Lock}, Grace: s.Grace, RestoreData: s.RestoresData(),
		Limits: Limits{Memory: Bytes(l.MemoryBytes), CPU: Cores(l.CPUPercent), Tasks: l.Tasks, Log: Bytes(l.LogBytes)},
	}
	for _, p := range s.Probes {
		f.Probes = append(f.Probes, Probe(p))
	}
	if s.Measure == nil {
		return f
	}
	f.Measure.Every = s.Measure.Every
	for _, x := range s.Measure.Sources {
		f.Measure.Sources = append(f.Measure.Sources, Source{
			Name: x.Name, Exec: x.Exec, HTTP: x.HTTP, File: x.File, Pick: x.Pick,
			Every: x.Every, Timeout: x.Timeout, MaxAge: x.MaxAge,
		})
	}
	for _, x := range s.Measure.Thresholds {
		t := Threshold{Name: x.Name, Metric: x.Metric, Above: boundOf(x.Above), Below: boundOf(x.Below), For: x.For}
		if x.Fails {
			t.Then = "fail"
		}
		f.Measure.Thresholds = append(f.Measure.Thresholds, t)
	}
	return f
}

func formatNumber(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

const (
	redacted = "REDACTED"
	// secretWord matches in the names of variables, flags and headers that usually hold a secret.
	secretWord = `(?:token|secret|passw|passphrase|credential|authorization|webhook|(?:key|pass|pwd|psk|auth|dsn)(?:\b|[_\d]))`
)

var (
	secretName       = regexp.MustCompile(`(?i)` + secretWord)
	secretAssignment = regexp.MustCompile(`(?i)(` + secretWord + `[\w-]*(?:=|: )|--[\w-]*` + secretWord + `[\w-]* ).+`)
	urlUser          = regexp.MustCompile(`://([^/\s]+|[^/\s:]+:[^\s@]*)@`)
	urlPath          = regexp.MustCompile(`(://[^/?\s]+)[/?]\S+`)
)

// redact hides the values in the struct at v that look like secrets.
func redact(v any) {
	yamlfile.Each(v, func(_ string, env *Variables) { redactValues(*env) })
	yamlfile.Each(v, func(_ string, text *string) { *text = redactText(*text) })
	yamlfile.Each(v, func(_ string, command *[]string) {
		for i := len(*command) - 1; i > 0; i-- {
			flag := (*command)[i-1]
			if strings.HasPrefix(flag, "-") && !strings.Contains(flag, "=") && secretName.MatchString(flag) {
				(*command)[i] = redacted
			}
		}
	})
}

func redactValues(values map[string]string) {
	for name, value := range values {
		if values[name] = redactText(value); secretName.MatchString(name) {
			values[name] = redacted
		}
	}
}

func redactText(s string) string {
	return secretAssignment.ReplaceAllString(urlUser.ReplaceAllString(s, "://"+redacted+"@"), "${1}"+redacted)
}

// A Setting is one key of a flat YAML file, with its value or the values of its list.
type Setting struct {
	Key    string
	Values []string
}

// Settings parses a flat YAML file and returns its keys and values in order. Errors show the line
// and mark the column.
func Settings(data []byte) ([]Setting, error) {
	pairs, err := yamlfile.Pairs("", data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return lists.Map(pairs, func(p yamlfile.Pair) Setting { return Setting{p.Key, p.Values} }), nil
}

// Line returns the line number of a key in a flat YAML file, counting from 1. It returns 0 if the
// key is missing.
func Line(data []byte, key string) int {
	pairs, _ := yamlfile.Pairs("", data) // Settings reports the error
	return lists.First(pairs, func(p yamlfile.Pair) bool { return p.Key == key }).Line
}
