package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
)

// progressInterval is the minimum time between two redraws of a progress line. It is short enough
// to look smooth, and long enough to add no noticeable cost.
const progressInterval = 100 * time.Millisecond

// Progress shows the progress of an operation. On a terminal it redraws one line. Otherwise it
// prints a line every 10%, if --verbose is set.
type Progress struct {
	c     *Env
	what  string
	tty   bool
	began time.Time
	shown time.Time // when the terminal's line was last written
	tenth int64     // the last 10% step that was printed
}

// StartProgress begins to show the progress of an operation, such as "build app 1.0". The caller
// must call Done.
func (c *Env) StartProgress(what string) *Progress {
	return &Progress{c: c, what: what, tty: isTerminal(c.Err), began: time.Now()}
}

// Update sets the number of bytes processed so far, and the total.
func (p *Progress) Update(done, total int64) {
	if p.c.Quiet || p.c.JSON || total == 0 {
		return
	}
	now := time.Now()
	switch {
	case p.tty && (now.Sub(p.shown) >= progressInterval || done == total):
		p.shown = now
		fmt.Fprintf(p.c.Err, "\r%s  %s\x1b[K", human.Printable(p.what), formatProgress(done, total, now.Sub(p.began)))
	case !p.tty && p.c.Verbose && done*10/total > p.tenth:
		p.tenth = done * 10 / total
		fmt.Fprintf(p.c.Err, "%s  %s\n", human.Printable(p.what), formatProgress(done, total, now.Sub(p.began)))
	}
}

// Done erases the line from the terminal.
func (p *Progress) Done() {
	if !p.shown.IsZero() {
		fmt.Fprint(p.c.Err, "\r\x1b[K")
	}
}

// formatProgress returns text such as "40%  412.0 MiB of 1.0 GiB, 310.2 MiB/s".
func formatProgress(done, total int64, took time.Duration) string {
	s := fmt.Sprintf("%3d%%  %s of %s", done*100/total, human.FormatBytes(done), human.FormatBytes(total))
	if took >= time.Second {
		s += fmt.Sprintf(", %s/s", human.FormatBytes(int64(float64(done)/took.Seconds())))
	}
	return s
}

// workPollInterval is the interval at which the agent is polled for progress.
const workPollInterval = 200 * time.Millisecond

// AwaitWork calls request, which starts a long operation in the local node, and shows the operation's
// progress until request returns. kind and name identify the operation, as in node.Work. A node with
// an older version reports no progress.
func AwaitWork[T any](ctx context.Context, c *Env, cl *api.Client, kind, name string, request func(context.Context) (T, error)) (T, error) {
	during, cancel := context.WithCancel(ctx)
	var g sync.WaitGroup
	g.Go(func() { c.showWork(during, cl, kind, name) })
	defer g.Wait()
	defer cancel()
	return request(ctx)
}

// Import makes the local node import a .star file, and shows the progress.
func (c *Env) Import(ctx context.Context, cl *api.Client, file string) (*api.Imported, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	return AwaitWork(ctx, c, cl, "import", path, func(ctx context.Context) (*api.Imported, error) { return cl.Import(ctx, path) })
}

func (c *Env) showWork(ctx context.Context, cl *api.Client, kind, name string) {
	what := kind + " images"
	if name != "" {
		what = kind + " " + filepath.Base(name)
	}
	p := c.StartProgress(what)
	defer p.Done()
	for range async.Ticks(ctx, workPollInterval) {
		all, err := cl.Works(ctx)
		if err != nil {
			return
		}
		for _, w := range all.Works {
			if w.Kind == kind && w.Name == name {
				p.Update(w.Done, w.Total)
			}
		}
	}
}
