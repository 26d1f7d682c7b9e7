package planflags

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
)

// Different spellings of a value give the same plan.
func TestPlansAsPeopleTypeThem(t *testing.T) {
	plan := func(args ...string) *rollout.Plan {
		p, err := parsePlan(t, args...)
		require.NoError(t, err, "%q", args)
		p.Seed = [16]byte{}
		return p
	}
	for clean, typed := range map[string][]string{
		"--watch=90m":             {"--watch=1 h 30 min", "--watch=1.5 hours", "--watch=1,5h", "--watch=“90m”", "--watch=90m ", "--watch=90\u00a0min"},
		"--robot-hours=1.5":       {"--robot-hours=1,5", "--robot-hours= 1.5 ", "--robot-hours=90 min"},
		"--canary=2.5%":           {"--canary=2,5 %", "--canary=2.5\u00a0%"},
		"--canary=r03,r11":        {"--canary=R03, r11 "},
		"--waves=2.5%,100%":       {"--waves=2,5 %; 100 %", "--waves=2.5 %, 100%"},
		"--batch=2":               {"--batch= 2"},
		"--floor=role=fire:2":     {"--floor=role = fire : 2"},
		"--prefetch=all":          {"--prefetch=All"},
		"--hold-after=canary":     {"--hold-after=Canary"},
		"--only-when=still":       {"--only-when=Still "},
		"--max-rate=up=200kB/s":   {"--max-rate=Up=200 KB / s", "--max-rate=up = 200KB/sec"},
		"--max-rate=1MB/s":        {"--max-rate=1 MB", "--max-rate=8Mbit/s", "--max-rate=1.0 MB/s", "--max-rate=1000kB/s"},
		"--on-operator-lost=hold": {"--on-operator-lost=HOLD"},
	} {
		want := plan(clean)
		for _, flag := range typed {
			require.Equal(t, want, plan(flag), flag)
		}
	}
	for flag, want := range map[string]string{
		"--watch=5":             `--soak "5": the value has no unit; expected 5s for seconds, 5m for minutes`,
		"--watch=1:30":          `may be minutes or hours; expected 1m30s or 1h30m`,
		"--canary=5":            `--canary "5": the value has no % sign; expected a percentage such as 5%`,
		"--waves=2,5%,100%":     `expected a % sign after each percentage, and a point for decimals: 2%,5% or 2.5%`,
		"--max-rate=200":        `only 200 bytes`,
		"--floor=a=b,c=d:2":     `one label for each count`,
		"--canary=site=a,b":     `may be one label or several`,
		"--max-rate=2Mb/s":      `may mean bits; expected a rate such as 200KiB/s`,
		"--max-rate=200KiB/min": `expected a rate such as 200KiB/s`,
	} {
		_, err := parsePlan(t, flag)
		require.ErrorContains(t, err, want, flag)
	}
}

func TestPlanFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "canary: 5%\nwatch: 3h\nmax-failures: 0\nsim: true\nwaves: [10%, 100%]\nonly-when: charging\n"
	plan := func(name, text string) (*rollout.Plan, error) {
		k := &Flags{File: filepath.Join(t.TempDir(), name)}
		require.NoError(t, os.WriteFile(k.File, []byte(text), 0o600))
		k.Define(&cobra.Command{})
		p, err := k.Plan(time.Unix(1_000_000, 0))
		if err == nil {
			p.Seed = [16]byte{}
		}
		return p, err
	}
	want, err := plan("field.yaml", clean)
	require.NoError(t, err)
	require.True(t, want.Sim)
	for _, c := range [][2]string{
		{"\n", "\r\n"}, {"canary", "\ufeffcanary"}, {"3h", "3 hours"}, {"5%", "“5 %”"}, {"max-failures", "max_failures"}, {"canary", "Canary"}, {"true", "Yes"},
		{"[10%, 100%]", "\n\t– 10%\n\t– 100%"}, {"canary", "```yaml\ncanary"}, {"only-when: charging", "only-when: Charging"},
	} {
		got, err := plan("field.yaml.txt", strings.ReplaceAll(clean, c[0], c[1]))
		require.NoError(t, err, c[1])
		require.Equal(t, want, got, c[1])
	}
	for text, want := range map[string]string{
		"# ours\nwatch: 5":           `field.yaml:2: invalid --soak "5": the value has no unit`,
		"canary: 5%\nsim: so":        `field.yaml:2: sim "so": expected true or false`,
		"# ours\n\ncanry: 5%":        `field.yaml:3: unknown key "canry"; did you mean canary?`,
		"batch: 2\ncanary:":          `field.yaml:2:1: canary: expected a value`,
		"batch: 2\ncanary-min:x":     "field.yaml:2:1:",
		"```\nmax-failures: no\n```": `field.yaml:2: invalid argument "no"`,
	} {
		_, err := plan("field.yaml", text)
		require.ErrorContains(t, err, want, text)
		require.Equal(t, api.Usage, problem.Of(err).Code, text)
	}
	require.True(t, IsFile("Field.YAML.txt"))
	require.False(t, IsFile("may.plan"))
}
