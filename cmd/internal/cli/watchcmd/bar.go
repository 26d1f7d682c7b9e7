package watchcmd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"
)

const (
	// barLineEvery is the minimum time between two progress lines when the output is not a terminal.
	barLineEvery = 10 * time.Second
	// barWidth is the number of characters between the brackets.
	barWidth = 16
)

// A downloadBar prints the progress of downloads. On a terminal it redraws one line in place.
// Elsewhere it prints a plain line from time to time.
type downloadBar struct {
	out   io.Writer
	drawn bool      // the terminal's last line holds the bar
	at    time.Time // when the last plain line was printed, or the download was first seen
	last  string    // the last plain line, without its prefix
}

// show prints the download progress p, or erases the bar if p is nil, which means that no robot is
// downloading. If the output is not a terminal, show prints separate lines that start with prefix.
func (b *downloadBar) show(now time.Time, prefix string, p *downloadProgress) {
	if p == nil {
		b.erase()
		b.at, b.last = time.Time{}, ""
		return
	}
	line := p.String()
	if len(p.robots) > 0 {
		full := min(p.permille, wholeImage) * barWidth / wholeImage
		line = fmt.Sprintf("[%s%s] %s", strings.Repeat("#", full), strings.Repeat("-", barWidth-full), line)
	}
	switch width := terminalWidth(b.out); {
	case width > 0:
		// A line that wraps cannot be redrawn. The line is ASCII, so bytes are columns.
		fmt.Fprintf(b.out, "\r%s\x1b[K", line[:min(len(line), width-1)])
		b.drawn = true
	case b.at.IsZero():
		b.at = now
	case line != b.last && now.Sub(b.at) >= barLineEvery:
		b.at, b.last = now, line
		fmt.Fprintln(b.out, prefix+line)
	}
}

// erase removes the bar from the terminal. Call it before printing anything else.
func (b *downloadBar) erase() {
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
