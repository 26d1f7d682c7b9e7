package main

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/config"
)

func planFrom(t *testing.T, file string, args ...string) (*planFlags, *rollout.Plan) {
	cmd, k := &cobra.Command{}, &planFlags{file: file}
	k.flags(cmd)
	applyFlagRules(cmd, func(warning string) { t.Error(warning) })
	require.NoError(t, cmd.ParseFlags(args))
	p, err := k.plan(time.Unix(1_000_000, 0))
	require.NoError(t, err, args)
	p.Seed = [16]byte{}
	return k, p
}

func TestAnyPlanReadsBack(t *testing.T) {
	choices := map[string][]string{
		"careful":      {"true", "false"},
		"canary":       {"2.5%", "r03,010", "site=no"},
		"watch":        {"90m", "1 h 30 min", "30m,path_error_m", "path_error_m"},
		"metrics":      {"cpu_percent=+50%,speed_mps=-10%"},
		"robot-hours":  {"010", "1.10", "90m"},
		"batch":        {"010", "30%"},
		"max-failures": {"0", "010"},
		"floor":        {"role=fire:2", `site="a, b":1`},
		"max-rate":     {"200KiB/s", "up=1MB,down=2MB"},
		"only":         {"site=north", "010", "null"},
		"together":     {"site=hall-1"},
		"requires":     {"atomic,revert"},
		"demand":       {"revision,locks"},
		"waived":       {"see: ticket #12", "null", "1.10", "[x]", " a ", "“a”", "it's", "a\u3000b", "*"},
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

func TestWrittenNamesReadBack(t *testing.T) {
	for _, name := range []string{"010", "1.10", "0x68", "null", "true", "1_000"} {
		h := home(t.TempDir())
		require.NoError(t, h.writeOperator(name, name, ""))
		require.NoError(t, h.writeRobot(name, "", joinOptions{name: name, links: linkOptions{profile: "lan"}}))
		for _, file := range []string{operatorFile, robotFile} {
			c, notes, err := config.Check(h.path(file), nil)
			require.NoError(t, err)
			require.Empty(t, notes)
			require.Equal(t, []string{name, name}, []string{c.Name, c.Swarm})
		}
	}
}

func TestEditsKeepTheOtherSettings(t *testing.T) {
	for _, text := range []string{
		"---\ndir: x\nname: a\nprofile: mesh\n",
		"---\ndir: x\nName: a\nprofile: 'mesh'\n...\n",
		"{dir: x, name: a, profile: mesh}",
	} {
		restored, err := restoreOptions{}.config(text, "s", "010")
		require.NoError(t, err)
		c, err := config.Parse([]byte(restored))
		require.NoError(t, err)
		require.Equal(t, &config.Config{Dir: "x", Name: "010", Profile: "mesh"}, c)

		file := filepath.Join(t.TempDir(), robotFile)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		require.NoError(t, holdNode(file))
		c, _, err = config.Check(file, nil)
		require.NoError(t, err, text)
		require.True(t, c.Base)
	}
}
