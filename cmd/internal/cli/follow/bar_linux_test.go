package follow

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/tree/terminaltest"
)

func TestDownloadProgressOnATerminal(t *testing.T) {
	follow := func(kind string) (screen, written string) {
		t.Setenv("TERM", kind)
		term := terminaltest.New(t, 50, 20)
		c := &cli.Env{Out: term.TTY, Err: term.TTY, NoColor: true}
		followDownload(t, c, downloadedRelease, oneDownload)
		c.Print("end")
		screen = term.Shows(`end`)
		return regexp.MustCompile(`\d\d:\d\d:\d\d  | +(?m:$)`).ReplaceAllString(strings.TrimSpace(screen), ""), term.Written()
	}
	screen, written := follow("xterm")
	require.Contains(t, written, "\r[###---------] 1/4 updated, canary; downloading 5\x1b[K", "cut to the terminal's width")
	require.Equal(t, "in canary\n  r1 is downloading 1.1\ncompleted\nend", screen, "the bar leaves no trace")

	_, written = follow("dumb")
	require.Contains(t, written, "18s left")
	require.NotContains(t, written, "\x1b")
}
