package follow

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/human"
)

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
