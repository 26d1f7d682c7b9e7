package scenario

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPlanDefaults(t *testing.T) {
	const s, m, h = time.Second, time.Minute, time.Hour
	for _, c := range []struct {
		lasts, says             string
		healthy, soak, exposure time.Duration
		failures                Share
	}{
		{"10m", "", m, 10 * s, 0, 0},
		{"1h", "", 15 * m, 10 * s, 0, Whole / 20},
		{"2d", "", 15 * m, 2 * h, 20 * h, Whole / 20},
		{"2d", ", soak: 10s, max_failures: 1", 15 * m, 10 * s, 100 * s, 0},
		{"2d", ", watch: 1m, robot-hours: 2h", 15 * m, m, 2 * h, Whole / 20},
		{"2d", ", brief: true", m, 10 * s, 0, 0},
		{"1h", ", silence_deadline: 90s", m, 10 * s, 0, 0},
	} {
		got, err := Parse("x", fmt.Appendf(nil, "name: x\nabout: x\nduration: %s\nfleet: [{name: r}]\nreleases: [{version: a}, {version: b}]\nstory: [{ship: {version: b%s}}]", c.lasts, c.says))
		require.NoError(t, err)
		p := got.Story[0].Ship
		require.Equal(t, []any{2 * h, c.healthy, c.soak, c.exposure, c.failures}, []any{p.InstallDeadline, p.HealthyDeadline, p.Soak, p.Exposure, p.MaxFailuresShare}, "%+v", c)
		for _, got.Duration = range []time.Duration{got.Duration, m, 100 * h} {
			again, err := Parse("again", got.Print())
			require.NoError(t, err)
			require.Equal(t, got, again, "a plan that was read stays what it is")
		}
	}
}

func TestTheHelpHasEveryKey(t *testing.T) {
	help, err := os.ReadFile("../../cmd/netsim/scenario.txt")
	require.NoError(t, err)
	for _, key := range slices.Concat(keysOf(reflect.TypeFor[Scenario](), nil), plainEvents, releaseEvents, runtimeWords) {
		require.True(t, regexp.MustCompile(`\b`+key+`\b`).Match(help), key)
	}
}
