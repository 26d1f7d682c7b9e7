package planflags

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
)

func planFrom(t *testing.T, file string, args ...string) (*Flags, *rollout.Plan) {
	cmd, k := &cobra.Command{}, &Flags{File: file}
	k.Define(cmd)
	ApplyRepeatRules(cmd, nil, func(warning string) { t.Error(warning) })
	require.NoError(t, cmd.ParseFlags(args))
	p, err := k.Plan(time.Unix(1_000_000, 0))
	require.NoError(t, err, args)
	p.Seed = [16]byte{}
	return k, p
}

func TestAnyPlanReadsBack(t *testing.T) {
	choices := map[string][]string{
		"careful":            {"true", "false"},
		"canary":             {"2.5%", "r03,010", "site=no"},
		"watch":              {"90m", "1 h 30 min", "30m,path_error_m", "path_error_m"},
		"metrics":            {"cpu_percent=+50%,speed_mps=-10%"},
		"robot-hours":        {"010", "1.10", "90m"},
		"batch":              {"010", "30%"},
		"max-failures":       {"0", "010"},
		"floor":              {"role=fire:2", `site="a, b":1`},
		"max-rate":           {"200KiB/s", "up=1MB,down=2MB"},
		"only":               {"site=north", "010", "null"},
		"window":             {"Mon-Wed,Sat 22:00-05:00 Europe/Berlin", "1:00-2:00, 3:00-4:00 UTC"},
		"together":           {"site=hall-1"},
		"requires":           {"atomic,revert"},
		"require-provenance": {"revision,lockfiles"},
		"waived":             {"see: ticket #12", "null", "1.10", "[x]", " a ", "“a”", "it's", "a\u3000b", "*"},
	}
	file := filepath.Join(t.TempDir(), "plan.yaml")
	for seed := range uint64(300) {
		r, args := rand.New(rand.NewPCG(seed, 0)), []string{}
		for _, name := range slices.Sorted(maps.Keys(choices)) {
			if values := choices[name]; r.IntN(2) == 0 {
				args = append(args, "--"+name+"="+values[r.IntN(len(values))])
			}
		}
		typed, want := planFrom(t, "", args...)
		require.NoError(t, os.WriteFile(file, []byte(typed.planText()), 0o600))
		read, got := planFrom(t, file)
		require.Equal(t, want, got, args)
		require.Equal(t, typed.planText(), read.planText(), args)
	}
}

func TestNumbersInAPlanAreDecimal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plan.yaml")
	require.NoError(t, os.WriteFile(file, []byte("canary-min: 010\n"), 0o600))
	_, p := planFrom(t, file)
	require.EqualValues(t, 10, p.CanaryMin)
}

func TestLimitsNameTheFlag(t *testing.T) {
	for want, args := range map[string][]string{
		"--floor (9 rules): the limit is 8":      slices.Repeat([]string{"--floor=a=b:1"}, 9),
		"--metrics (9 metrics): the limit is 8":  {"--metrics=a,b,c,d,e,f,g,h,i"},
		"--reason (201 bytes): the limit is 200": {"--reason", strings.Repeat("x", 201)},
		"--waived (201 bytes): the limit is 200": {"--waived", strings.Repeat("x", 201)},
		`--batch "0%"`:                           {"--batch=0%"},
		`--expires "0s"`:                         {"--expires=0s"},
		`--min-healthy "0s"`:                     {"--min-healthy=0s"},
		`--install-deadline "0s"`:                {"--install-deadline=0s"},
	} {
		_, err := parsePlan(t, args...)
		require.ErrorContains(t, err, "invalid "+want)
	}
}
