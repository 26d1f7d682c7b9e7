package planflags

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// parsePlan returns the plan for the given flags.
func parsePlan(t *testing.T, args ...string) (*rollout.Plan, error) {
	cmd, k := &cobra.Command{}, &Flags{}
	k.Define(cmd)
	ApplyRepeatRules(cmd, nil, func(warning string) { t.Log(warning) })
	if err := cmd.ParseFlags(args); err != nil {
		return nil, err
	}
	return k.Plan(time.Unix(1_000_000, 0))
}

func TestDefaultsAreTheDefaultPlan(t *testing.T) {
	got, err := parsePlan(t)
	require.NoError(t, err)
	want := rollout.DefaultPlan()
	want.Created, want.Expires, want.Seed = 1_000_000, 1_000_000+14*24*3600, got.Seed
	require.Equal(t, &want, got)
	again, err := parsePlan(t)
	require.NoError(t, err)
	require.NotEqual(t, got.Seed, again.Seed)
}

func TestPlanFlags(t *testing.T) {
	p, err := parsePlan(t, "--canary", "2.5%", "--canary-min", "3", "--waves", "20%, 100%", "--soak", "90s", "--batch", "2",
		"--floor", "role=fire:2", "--expires", "1d12h", "--prefetch", "all", "--hold-after", "canary", "--max-failures", "3", "--on-wave-fail", "revert")
	require.NoError(t, err)
	require.EqualValues(t, 25, p.CanaryPermille)
	require.EqualValues(t, 3, p.CanaryMin)
	require.Equal(t, []uint16{200, 1000}, p.Waves)
	require.EqualValues(t, 90, p.CanaryGate.SoakSeconds)
	require.EqualValues(t, 900, p.CanaryGate.ExposureSeconds, "ten times the soak")
	require.EqualValues(t, 0, p.BatchPermille)
	require.EqualValues(t, 2, p.BatchMax)
	require.Equal(t, []rollout.Floor{{Label: "role", Value: "fire", MinAvailable: 2}}, p.Floors)
	require.EqualValues(t, 36*3600, p.Expires-p.Created)
	require.Equal(t, rollout.FetchAll, p.Prefetch)
	require.Equal(t, rollout.Hold, p.CanaryGate.OnPass)
	require.Equal(t, rollout.Revert, p.WaveGate.OnFail)
	require.EqualValues(t, 3, p.WaveGate.MaxFailures)
	require.EqualValues(t, 0, p.WaveGate.MaxFailuresPermille)
}

// The former names of flags still work, with the same meaning.
func TestFormerNamesOfFlags(t *testing.T) {
	plan := func(args ...string) *rollout.Plan {
		p, err := parsePlan(t, args...)
		require.NoError(t, err)
		p.Seed = rollout.DefaultPlan().Seed
		return p
	}
	now := plan("--watch", "3h", "--robot-hours", "1.5", "--wave-watch", "7m", "--final-watch", "8m", "--bench-result", "--allow-blocked", "--reason", "mended")
	require.Equal(t, plan("--soak", "3h", "--exposure", "90m", "--wave-soak", "7m", "--final-soak", "8m", "--hil", "--despite-quarantine", "--reason", "mended"), now)
	require.EqualValues(t, 5400, now.CanaryGate.ExposureSeconds)
	require.EqualValues(t, 10800, now.CanaryGate.SoakSeconds)
	require.True(t, now.HIL && now.DespiteQuarantine)

	require.Equal(t, plan("--quick", "--soak-in-use", "--on-wave-fail", "rollback"), plan("--bench", "--watch-in-use", "--on-wave-fail", "revert"))
	file := filepath.Join(t.TempDir(), "plan.yaml")
	require.NoError(t, os.WriteFile(file, []byte("bench: true\nwatch: 3h\nwave-watch: 7m\nfinal_watch: 8m\nwatch-in-use: true\non-wave-fail: revert\n"), 0o600))
	k, old := planFrom(t, file)
	require.Equal(t, plan("--quick", "--soak", "3h", "--wave-soak", "7m", "--final-soak", "8m", "--on-wave-fail", "rollback"), old)
	require.True(t, k.InUse)
	_, err := parsePlan(t, "--soak", "2 ages")
	require.ErrorContains(t, err, `--soak "2 ages"`)
}

// --careful sets long soak times and requires approval. Explicit flags override it.
func TestCarefulPlans(t *testing.T) {
	p, err := parsePlan(t, "--careful", "--batch", "3")
	require.NoError(t, err)
	require.EqualValues(t, 12*3600, p.CanaryGate.SoakSeconds)
	require.Equal(t, rollout.Hold, p.CanaryGate.OnPass)
	require.Equal(t, []uint16{50, 100, 250, 500, 1000}, p.Waves)
	require.EqualValues(t, 3, p.BatchMax)
	_, err = parsePlan(t, "--careful", "--quick")
	require.ErrorContains(t, err, "cannot be used together")
}

func TestBenchPresetShortensTheSoakTimes(t *testing.T) {
	p, err := parsePlan(t, "--bench")
	require.NoError(t, err)
	soaks := p.CanaryGate.SoakSeconds + uint32(len(p.Waves))*p.WaveGate.SoakSeconds + p.SoakGate.SoakSeconds
	require.Less(t, soaks, uint32(3*60))
	require.Zero(t, p.CanaryGate.ExposureSeconds)
	require.Less(t, p.HealthyDeadlineSeconds, p.SilenceDeadlineSeconds)
	require.Equal(t, rollout.DefaultPlan().Waves, p.Waves, "the steps are those of the field")

	p, err = parsePlan(t, "--bench", "--soak", "5m", "--min-healthy", "30s")
	require.NoError(t, err)
	require.EqualValues(t, 300, p.CanaryGate.SoakSeconds, "what is typed counts")
	require.EqualValues(t, 30, p.MinHealthySeconds)
	require.Zero(t, p.CanaryGate.ExposureSeconds)
}

func TestTransferFlags(t *testing.T) {
	for _, tt := range []struct {
		args []string
		want rollout.Transfer
	}{
		{nil, rollout.Transfer{}},
		{[]string{"--max-rate", "200KiB/s"}, rollout.Transfer{UpBytesPerSec: 200 << 10, DownBytesPerSec: 200 << 10}},
		{[]string{"--max-rate", "1MB"}, rollout.Transfer{UpBytesPerSec: 1e6, DownBytesPerSec: 1e6}},
		{[]string{"--max-rate", "up=200KiB/s, peer=50 KiB/s"}, rollout.Transfer{UpBytesPerSec: 200 << 10, PeerBytesPerSec: 50 << 10}},
		{[]string{"--max-rate", "down=4KiB/s"}, rollout.Transfer{DownBytesPerSec: 4 << 10}},
		{[]string{"--only-when", "still, charging"}, rollout.Transfer{OnlyWhen: rollout.WhenCharging | rollout.WhenStill}},
		{[]string{"--only-when", "idle"}, rollout.Transfer{OnlyWhen: rollout.WhenIdle}},
	} {
		p, err := parsePlan(t, tt.args...)
		require.NoError(t, err, "%v", tt.args)
		require.Equal(t, tt.want, p.Transfer, "%v", tt.args)
		p.Release, p.Swarm = manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum(nil)}, "orchard"
		require.NoError(t, p.Check(), "%v", tt.args)
		require.Equal(t, strings.Contains(fmt.Sprint(tt.args), "still"), TransferWarning(p) != "", "%v", tt.args)
	}
}

func TestInvalidFlagValuesAreUsageErrors(t *testing.T) {
	for _, args := range [][]string{
		{"--canary", "5"}, {"--canary", "101%"}, {"--canary", "-1%"}, {"--canary", "NaN%"}, {"--canary", "1.23%"}, {"--canary", ""},
		{"--waves", ""}, {"--waves", "50%,,100%"}, {"--soak", "2 ages"}, {"--watch", "path-error"}, {"--soak", "-1s"}, {"--soak", "99999d"}, {"--soak", "1xd"},
		{"--batch", "0"}, {"--batch", "many"}, {"--batch", "70000"}, {"--floor", "role:2"}, {"--floor", "role=x"}, {"--floor", "role=x:-1"},
		{"--prefetch", "some"}, {"--on-operator-lost", "revert"}, {"--on-canary-fail", "advance"}, {"--hold-after", "lunch"},
		{"--max-rate", "fast"}, {"--max-rate", "0"}, {"--max-rate", "1KiB/s"}, {"--max-rate", "-1MiB/s"}, {"--max-rate", "up=1MiB/s,up=1MiB/s"},
		{"--max-rate", "left=1MiB/s"}, {"--max-rate", "up=1MiB/s,"}, {"--max-rate", "up="}, {"--only-when", "flying"}, {"--only-when", "still,still"}, {"--only-when", ","},
	} {
		_, err := parsePlan(t, args...)
		require.Error(t, err, "%v", args)
		require.Contains(t, err.Error(), "expected ", "%v", args)
		require.Equal(t, 2, problem.Of(err).Code.Info().Exit, "%v", args)
	}
}

func TestParseSpan(t *testing.T) {
	for text, want := range map[string]time.Duration{"0s": 0, "90s": 90 * time.Second, "14d": 14 * 24 * time.Hour, "1d12h": 36 * time.Hour} {
		got, err := human.Duration(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func FuzzKnobs(f *testing.F) {
	for _, s := range []string{"5%", "2.5%", "14d", "1d12h", "role=fire:2", "", "%", "d", "=:", "1e300%", "1e300d"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		r := &reader{}
		require.LessOrEqual(t, r.permille("--canary", s), uint16(1000))
		_ = r.floors(s)
		_ = r.transfer(s, s)
		var p rollout.Plan
		r.batch(&p, s)
		require.LessOrEqual(t, p.BatchPermille, uint16(1000))
		if d, err := human.Duration(s); err == nil && d >= 0 && d < math.MaxUint32*time.Second {
			r = &reader{}
			_ = r.seconds("--soak", s)
			require.NoError(t, r.err, s)
		}
	})
}

// A plan file that is written and read back gives the same plan, and the command line overrides it.
func TestAPlanMayBeAFile(t *testing.T) {
	flags := func(args ...string) *Flags {
		cmd, k := &cobra.Command{}, &Flags{}
		k.Define(cmd)
		require.NoError(t, cmd.ParseFlags(args))
		return k
	}
	plan := func(k *Flags) *rollout.Plan {
		p, err := k.Plan(time.Unix(1_000_000, 0))
		require.NoError(t, err)
		p.Seed = [16]byte{}
		return p
	}
	typed := []string{"--canary", "10%", "--watch", "3h", "--floor", "role=fire:2", "--floor", "site=yard:1", "--batch", "2", "--only-when", "charging,still", "--sim", "--max-failures", "0"}
	k := flags(typed...)
	want := plan(k)
	path := filepath.Join(t.TempDir(), "field.yaml")
	text := k.planText()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	require.Contains(t, text, "\n# time for which each canary must stay healthy before the waves start\nsoak: 3h\n")
	require.Contains(t, text, "\n#wave-soak: 30m\n")
	again := flags()
	again.File = path
	require.Equal(t, want, plan(again))
	over := flags("--watch", "5h")
	over.File = path
	require.EqualValues(t, 5*3600, plan(over).CanaryGate.SoakSeconds)

	for text, says := range map[string]string{
		"canray: 5%":             `unknown key "canray"`,
		"version: 1.2":           `unknown key "version"`,
		"max-failures: no":       "must be a non-negative integer",
		"canary: 5%\n- x":        "field.yaml:2:",
		"watch: 1h\nsoak: 2h":    "field.yaml:2: soak appears twice",
		"sim: no\n---\nbatch: 1": "a second document",
		"soak: 2 ages":           "--soak \"2 ages\"",
	} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		k := flags()
		k.File = path
		_, err := k.Plan(time.Unix(1_000_000, 0))
		require.ErrorContains(t, err, says, text)
	}
}

// The plan file and the reference sort flags by name, so no usage text may depend on the preceding
// flag.
func TestPlanFlagUsageIsSelfContained(t *testing.T) {
	cmd := &cobra.Command{}
	(&Flags{}).Define(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		require.NotRegexp(t, `^(then|what then)\b`, f.Usage, f.Name)
	})
}

func TestWavesMustGrowToAll(t *testing.T) {
	require.NoError(t, checkWaves("", []uint16{100, 500, 1000}))
	for want, waves := range map[string][]uint16{
		"20% cannot follow 50%":      {500, 200, 1000},
		"10% cannot follow 10%":      {100, 100, 1000},
		"0% cannot follow 0%":        {0, 1000},
		"or 50% of the robots would": {500},
		"17 waves, the limit is 16":  {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 1000},
	} {
		require.ErrorContains(t, checkWaves("x", waves), want)
	}
}
