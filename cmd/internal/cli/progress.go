package cli

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/human"
)

// progressEvery is how often a progress line may change: often enough to be seen to
// move, and nothing beside the work.
const progressEvery = 100 * time.Millisecond

// Progress shows how far an operation is: as one redrawn line on a terminal, or else as a line for
// each tenth with --verbose.
type Progress struct {
	c     *Env
	what  string
	tty   bool
	began time.Time
	shown time.Time // when the terminal's line was last written
	tenth int64     // the last that was told
}

// StartProgress begins to show the progress of an operation, such as "build app 1.0". The caller
// must call Done.
func (c *Env) StartProgress(what string) *Progress {
	f, ok := c.Err.(*os.File)
	return &Progress{c: c, what: what, tty: ok && term.IsTerminal(int(f.Fd())), began: time.Now()}
}

// Update sets the number of bytes that are done.
func (p *Progress) Update(done, total int64) {
	if p.c.Quiet || p.c.JSON || total == 0 {
		return
	}
	now := time.Now()
	switch {
	case p.tty && (now.Sub(p.shown) >= progressEvery || done == total):
		p.shown = now
		fmt.Fprintf(p.c.Err, "\r%s  %s\x1b[K", human.Printable(p.what), progressWords(done, total, now.Sub(p.began)))
	case !p.tty && p.c.verbose && done*10/total > p.tenth:
		p.tenth = done * 10 / total
		fmt.Fprintf(p.c.Err, "%s  %s\n", human.Printable(p.what), progressWords(done, total, now.Sub(p.began)))
	}
}

// Done erases the line from the terminal.
func (p *Progress) Done() {
	if !p.shown.IsZero() {
		fmt.Fprint(p.c.Err, "\r\x1b[K")
	}
}

// progressWords is "40 %  412.0 MiB of 1.0 GiB, 310.2 MiB/s".
func progressWords(done, total int64, took time.Duration) string {
	s := fmt.Sprintf("%3d %%  %s of %s", done*100/total, human.FormatBytes(done), human.FormatBytes(total))
	if took >= time.Second {
		s += fmt.Sprintf(", %s/s", human.FormatBytes(int64(float64(done)/took.Seconds())))
	}
	return s
}
