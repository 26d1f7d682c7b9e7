package planflags

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestRepeatedPlanFlags(t *testing.T) {
	for repeated, once := range map[string]string{
		"--metrics a --watch b --metrics c":       "--metrics a,c,b",
		"--watch a=+2.5% --watch b1 --watch 5m":   "--watch a=+2,5%,b1,5m",
		"--max-rate up=1.5MB --max-rate down=1MB": "--max-rate up=1,5MB,down=1MB",
		"--waves 10% --waves 100%":                "--waves 10%,100%",
		"--waves 100% --waves 75%,100%":           "--waves 75%,100%",
		"--canary 10% --canary r1 --canary r2":    "--canary r1,r2",
		"--max-rate up=1MB --max-rate down=1MB":   "--max-rate 1MB",
		"--floor a=b:1 --floor c=d:2":             "--floor a=b:1,c=d:2",
		"--hold-after wave --hold-after wave":     "--hold-after wave",
	} {
		got, err := parsePlan(t, strings.Fields(repeated)...)
		require.NoError(t, err, repeated)
		want, err := parsePlan(t, strings.Fields(once)...)
		require.NoError(t, err, once)
		got.Seed = want.Seed
		require.Equal(t, want, got, repeated)
	}
	for _, repeated := range []string{
		"--only a=b --only c=d", "--canary a=b --canary c=d", "--canary r1 --canary 5%",
		"--max-rate 1MB --max-rate peer=1MB", "--hold-after canary --hold-after wave",
	} {
		_, err := parsePlan(t, strings.Fields(repeated)...)
		require.ErrorContains(t, err, "only once", repeated)
	}
}

func TestEmptySelectorsAreRefused(t *testing.T) {
	for _, flag := range []string{"--only", "--together", "--canary"} {
		for _, text := range []string{"", " ", ",", "site=", `site=""`, "=x", "=", "site=a,role=", "site=a,", "site=a,,role=b"} {
			_, err := parsePlan(t, flag, text)
			require.ErrorContains(t, err, flag, "%q", text)
		}
	}
	_, err := parsePlan(t, "--floor", "role=:2")
	require.ErrorContains(t, err, "--floor")
}

func TestListsInAPlanFileKeepTheirItems(t *testing.T) {
	for text, refusal := range map[string]string{
		"only: []": "selects no robots", "watch: [1, 5h]": "separate items", "batch: [2, 5%]": "separate items",
		"canary: [2, 5%]": "separate items", "metrics: [a=+2, 5%]": "separate items", "only: 5%": "robot names",
		"only:": "expected a value", "only: ''": "(empty)", "together: []": "(empty)", "only: [site=a, '']": "empty item", "only: [site=]": "no value",
		"only: [010]": "", "canary: [1, 2]": "", "waves: [10%, 100%]": "", "metrics: []": "",
	} {
		path := filepath.Join(t.TempDir(), "plan.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		k := Flags{File: path}
		k.Define(&cobra.Command{})
		if _, err := k.Plan(time.Now()); refusal == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorContains(t, err, refusal, text)
		}
	}
}

func TestCanaryFlagTakesSharesNamesAndLabels(t *testing.T) {
	for text, want := range map[string]string{"5%": "", "5": "", "": "", "2.5 %": "", "r2, r1": "r1,r2", "site=north,role=hil": "role=hil site=north"} {
		var flags selectionFlags
		r := &reader{}
		flags.parse(r, text)
		require.NoError(t, r.err, text)
		require.Equal(t, want, flags.Canaries.String())
	}
	_, err := parsePlan(t, "--only", "site=north,south")
	require.ErrorContains(t, err, "one label or several")
}
