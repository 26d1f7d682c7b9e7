package status

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("update", false, "rewrite the generated parts of the manual and the Prometheus rules")

const (
	manualFile = "../../../../cmd/docs/reference/alerts.md"
	rulesFile  = "../../../../cmd/starling/prometheus-rules.yml"
)

// generatedRules returns the conditions that raise an alert and have no handwritten Prometheus rule.
func generatedRules() []Condition {
	return slices.DeleteFunc(slices.Clone(Conditions), func(c Condition) bool { return c.Rule == "" || c.Prometheus != "" })
}

// prometheusNames replaces the codes that would make unclear rule names.
var prometheusNames = map[string]string{
	"ill": "ProgramUnhealthy", "keeps_ending": "ProgramCrashLooping", "both_fail": "BothReleasesFail", "failed_active": "ActiveReleaseRolledBack",
	"rollout_stands": "RolloutStalled", "rollout_missing": "RobotsPending", "runs_nothing": "RobotNotReporting", "disk_refuses": "DiskUnwritable",
	"disk_full": "DiskReserveUsed", "disk_reserve": "DiskBelowReserve", "disk": "DiskUsageUnknown", "renew": "RenewalDue", "clock": "ClockWrong",
	"not_let_in": "JoinRefused", "image_mended": "ImageRepaired", "turned_away": "RejectedByMembers",
}

func prometheusName(c *Condition) string {
	if c.Prometheus != "" {
		return c.Prometheus
	}
	name := prometheusNames[c.Code]
	if name == "" {
		for word := range strings.SplitSeq(c.Code, "_") {
			name += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return "Starling" + name
}

func plainText(markdown string) string { return strings.ReplaceAll(markdown, "`", "") }

func manualTables() string {
	alerts := "| Rule | Code | Severity | Cause | Remedy | Prometheus rule |\n|---|---|---|---|---|---|\n"
	for _, r := range Rules {
		for _, c := range Conditions {
			if c.Rule != r.Name {
				continue
			}
			if c.For > 0 {
				c.Cause += fmt.Sprintf(" Delay: %.0f min.", c.For.Minutes())
			}
			alerts += fmt.Sprintf("| `%s` | `%s` | %s | %s | %s | `%s` |\n", c.Rule, c.Code, c.Severity, c.Cause, c.Remedy, prometheusName(&c))
		}
	}
	others := "These warnings raise no alert of their own:\n\n| Code | Cause | Remedy |\n|---|---|---|\n"
	for _, c := range Conditions {
		if c.Rule == "" {
			others += fmt.Sprintf("| `%s` | %s | %s |\n", c.Code, c.Cause, c.Remedy)
		}
	}
	return "\n" + alerts + "\n" + others + "\n"
}

func prometheusGroup() string {
	text := "  - name: starling-conditions\n    rules:\n"
	for _, c := range generatedRules() {
		text += fmt.Sprintf(`      - alert: %s
        expr: max by (swarm, member, name) (starling_condition{code=%q} * on (job, instance) group_left (swarm) starling_node_info)
        labels: {severity: %s}
        annotations:
          summary: %q
          next: %q
`, prometheusName(&c), c.Code, c.Severity, "{{ with $labels.member }}{{ . }}: {{ end }}"+plainText(c.Cause), plainText(c.Remedy))
	}
	return text
}

func TestGeneratedFiles(t *testing.T) {
	for _, f := range []struct{ path, begin, end, text string }{
		{manualFile, "<!-- generated from the list of conditions -->\n", "<!-- end of the generated part -->\n", manualTables()},
		{rulesFile, "  # Generated from the list of conditions. The node has already applied each delay.\n", "  # End of the generated rules.\n", prometheusGroup()},
	} {
		data, err := os.ReadFile(f.path)
		require.NoError(t, err)
		head, rest, _ := strings.Cut(string(data), f.begin)
		old, tail, marked := strings.Cut(rest, f.end)
		require.True(t, marked, "%s lacks its markers", f.path)
		if *rewrite {
			require.NoError(t, os.WriteFile(f.path, []byte(head+f.begin+f.text+f.end+tail), 0o644))
			continue
		}
		require.Equal(t, f.text, old, "run: go test ./node/internal/health/status -run TestGeneratedFiles -update")
	}
}

func TestConditionsAreComplete(t *testing.T) {
	rules, err := os.ReadFile(rulesFile)
	require.NoError(t, err)
	for i := range Conditions {
		c := &Conditions[i]
		require.Same(t, c, ConditionOf(c.Code), "%s is listed twice", c.Code)
		require.True(t, c.Cause != "" && c.Remedy != "", "%s lacks a cause or a remedy", c.Code)
		if c.Rule == "" {
			continue
		}
		require.True(t, slices.ContainsFunc(Rules, func(r Rule) bool { return r.Name == c.Rule }), "%s has an unknown rule", c.Code)
		require.NotEmpty(t, c.Severity, c.Code)
		require.Equal(t, 1, strings.Count(string(rules), "- alert: "+prometheusName(c)+"\n"), "Prometheus rules for %s", c.Code)
	}
}

// A warning that is missing from the list would raise no alert.
func TestEveryWarningIsListed(t *testing.T) {
	code := regexp.MustCompile(`Warning\{+\s*Code: +"(\w+)"|\bwarn\((?:[^"\n]|"")*"([a-z_]+)",`)
	count := 0
	for _, root := range []string{"../../..", "../../../../cmd/internal/cli"} {
		require.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, m := range code.FindAllStringSubmatch(string(source), -1) {
				if m[1] != "" || filepath.Base(filepath.Dir(path)) == "status" {
					count++
					require.NotNil(t, ConditionOf(m[1]+m[2]), "%s: add the warning %s to Conditions", path, m[1]+m[2])
				}
			}
			return err
		}))
	}
	require.Greater(t, count, 30, "the pattern does not match the source")
	for kind := range eventHints {
		require.NotNil(t, ConditionOf(eventCode(kind)), kind)
	}
}

// Each generated rule fires for its own condition only, and once even if two nodes report it.
func TestGeneratedPrometheusRulesFire(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool: apt install prometheus")
	}
	rules, err := filepath.Abs(rulesFile)
	require.NoError(t, err)
	var series, checks string
	for _, instance := range []string{"laptop", "base"} {
		series += fmt.Sprintf("      - {series: 'starling_node_info{job=\"s\",instance=%q,swarm=\"orchard\",member=%[1]q}', values: 1x1}\n", instance)
		for _, c := range generatedRules() {
			series += fmt.Sprintf("      - {series: 'starling_condition{job=\"s\",instance=%q,code=%q,member=\"r07\",name=%[2]q}', values: _ 1}\n", instance, c.Code)
		}
	}
	for _, c := range generatedRules() {
		checks += fmt.Sprintf(`      - {eval_time: 0m, alertname: %s}
      - eval_time: 1m
        alertname: %[1]s
        exp_alerts:
          - exp_labels: {severity: %s, swarm: orchard, member: r07, name: %s}
            exp_annotations: {summary: %q, next: %q}
`, prometheusName(&c), c.Severity, c.Code, "r07: "+plainText(c.Cause), plainText(c.Remedy))
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "rule_files: [%q]\ntests:\n  - interval: 1m\n    input_series:\n%s    alert_rule_test:\n%s", rules, series, checks), 0o600))
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
