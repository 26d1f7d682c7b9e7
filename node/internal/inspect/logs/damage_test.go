package logs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDamageHidesNoLaterLine(t *testing.T) {
	hole := strings.Repeat("\x00", 100_000)
	for name, damage := range map[string]string{
		"hole":               hole,
		"torn line and hole": "tor" + hole,
		"long line and hole": strings.Repeat("x", 100_000) + hole,
		"invalid UTF-8":      "\xff\xc3\n",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPrinter(t)
			p.print("before\n" + damage)
			follower := follow(t, file(p.path), 10)
			require.Equal(t, "before", follower.news()[0])
			p.print("\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00after\nlast\n")
			for _, lines := range [][]string{follower.news(), follow(t, file(p.path), 10).news()} {
				require.Equal(t, []string{"after", "last"}, lines[max(0, len(lines)-2):])
			}
		})
	}
}
