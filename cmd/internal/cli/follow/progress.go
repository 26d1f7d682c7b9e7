package follow

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
)

// formatProgress returns the live progress line, such as
// "[###---------] 1/4 updated, wave 1, at least 2m left; downloading 42%, 410.0 KiB/s, 12s left".
// left is 0 if the remaining time is unknown, and download is nil if no robot is downloading.
func formatProgress(r *node.RolloutView, left time.Duration, download *downloadProgress) string {
	line := ""
	if n := r.Counts; n != nil && n.Robots > n.Apart {
		robots := n.Robots - n.Apart
		full := min(n.Committed, robots) * barWidth / robots
		line = fmt.Sprintf("[%s%s] %d/%d updated, ", strings.Repeat("#", full), strings.Repeat("-", barWidth-full), n.Committed, robots)
	}
	switch stage := terms.Stage(r.Stage, r.Wave); {
	case r.StatusValue() == order.RollingOff, r.StatusValue() == order.Reverted:
		line += "rolling back"
	case r.Final:
		line += "waiting for pending robots"
	case r.StatusValue() == order.Held:
		line += stage + ", waiting for rollout resume"
	default:
		line += stage
	}
	if left > 0 && download != nil {
		left = max(left, download.left)
	}
	if left >= time.Second {
		line += ", at least " + cli.FormatEstimate(left) + " left"
	}
	if download != nil {
		line += "; " + download.String()
	}
	return line
}

// soakLeft returns the soak time that a rollout still needs, which is a lower bound of its remaining
// time. It returns 0 if the rollout's stage is not among stages. waitLeft is the time until the end
// of the rollout's current wait, and is not positive if that is unknown.
func soakLeft(stages []node.CourseStage, r *node.RolloutView, waitLeft time.Duration) time.Duration {
	current := slices.IndexFunc(stages, func(s node.CourseStage) bool {
		return s.Stage == r.Stage && (s.StageValue() != order.Wave || s.Wave == r.Wave)
	})
	if current < 0 {
		return 0
	}
	left := max(waitLeft, 0)
	if len(r.Open) > 0 { // the stage's soak time has not started for the robots that are updating
		left = time.Duration(stages[current].SoakSeconds) * time.Second
	}
	for i := current + 1; i < len(stages); i++ {
		soak := soakOf(&stages[i])
		if stages[i].StageValue() == order.Soak { // it counts from each robot's commit
			soak = max(soak-soakOf(&stages[i-1]), 0)
		}
		left += soak
	}
	return left
}

// soakOf returns the shortest time in which the robots of a stage can meet its soak requirements.
func soakOf(s *node.CourseStage) time.Duration {
	return time.Duration(max(uint64(s.SoakSeconds), s.ExposureSeconds/uint64(max(len(s.Robots), 1)))) * time.Second
}

const (
	// barLineEvery is the minimum time between two progress lines when the output is not a terminal.
	barLineEvery = 10 * time.Second
	// barWidth is the number of characters between the brackets.
	barWidth = 12
)

// A progressBar is the last line of a terminal, which is redrawn in place. For other outputs, it
// limits how often the download progress is printed.
type progressBar struct {
	out   io.Writer
	drawn bool      // the terminal's last line holds the bar
	at    time.Time // when the last plain line was printed, or the download was first seen
	last  string    // the last plain line
}

// draw replaces the terminal's last line. The output must be a terminal.
func (b *progressBar) draw(line string) {
	// A line that wraps cannot be redrawn. The line is ASCII, so bytes are columns.
	line = human.Printable(line)
	fmt.Fprintf(b.out, "\r%s\x1b[K", line[:min(len(line), max(terminalWidth(b.out)-1, 0))])
	b.drawn = true
}

// due returns the download progress p as a plain line, or "" if it is unchanged or was printed
// recently. p is nil if no robot is downloading.
func (b *progressBar) due(now time.Time, p *downloadProgress) string {
	switch {
	case p == nil:
		b.at, b.last = time.Time{}, ""
	case b.at.IsZero():
		b.at = now
	case p.String() != b.last && now.Sub(b.at) >= barLineEvery:
		b.at, b.last = now, p.String()
		return b.last
	}
	return ""
}

// erase removes the bar from the terminal. Call it before printing anything else.
func (b *progressBar) erase() {
	if b.drawn {
		fmt.Fprint(b.out, "\r\x1b[K")
		b.drawn = false
	}
}

// terminalWidth returns the columns of w, or 0 if w is not a terminal that can redraw a line.
func terminalWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}
