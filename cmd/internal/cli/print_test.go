package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
)

func TestNumberFormatting(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{human.FormatBytes(0), "0 B"}, {human.FormatBytes(1023), "1023 B"}, {human.FormatBytes(1 << 10), "1.0 KiB"}, {human.FormatBytes(43_200_000), "41.2 MiB"}, {human.FormatBytes(3 << 30), "3.0 GiB"},
		{human.FormatAge(0), "0s"}, {human.FormatAge(119), "119s"}, {human.FormatAge(600), "10m"}, {human.FormatAge(7200), "2h"}, {human.FormatAge(5 * 86400), "5d"},
		{human.FormatDuration(0), "0s"}, {human.FormatDuration(2 * time.Hour), "2h"}, {human.FormatDuration(90 * time.Minute), "1h30m"}, {human.FormatDuration(30 * time.Second), "30s"}, {human.FormatDuration(10 * time.Minute), "10m"},
		{FormatPermille(50), "5%"}, {FormatPermille(451), "45.1%"},
		{human.FormatLabels(map[string]string{"site": "north", "model": "mk1"}), "model=mk1 site=north"},
	} {
		require.Equal(t, c.want, c.got)
	}
}

func TestTableStaysAlignedAfterAnEmptyLastCell(t *testing.T) {
	var out strings.Builder
	(&Env{Out: &out}).Table([][]string{{"REPORTED", "LABELS"}, {"-", ""}, {"1s ago", "a=b"}})
	require.Equal(t, "REPORTED   LABELS\n-\n1s ago     a=b\n", out.String())
}

func TestNoHintIfNoActionIsNeeded(t *testing.T) {
	var out strings.Builder
	for _, next := range []string{"nothing", "", "starling watch"} {
		(&Env{Out: &out}).HintFor(&node.Explanation{Next: next})
	}
	require.Equal(t, "hint: starling watch\n", out.String())
}

func TestUnknownRobotsAreNotCountedAsZero(t *testing.T) {
	for want, n := range map[string]node.RolloutCounts{
		"progress unknown: op has not received reports":                                {Robots: 4, Unknown: 4},
		"1 of 4 robots updated, 3 not reported yet;":                                   {Robots: 4, Heard: 1, Unknown: 3, Committed: 1},
		"3 of 4 robots updated (1 of them offline, as last reported), 1 installed but": {Robots: 4, Heard: 4, Committed: 3, Offline: 1, NotRunning: 1},
	} {
		n.SeenBy = "op"
		require.Contains(t, FormatCounts(&n), want)
	}
}
