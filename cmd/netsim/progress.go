package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/netsim"
)

// A progress displays the progress of runs. On a terminal it updates one status line, and elsewhere
// it prints a line for each change.
type progress struct {
	out        io.Writer
	all, quiet bool
	live       bool
	runs       int
	began      time.Time

	mu        sync.Mutex
	completed int               // completed runs; mu guards the fields from here on
	failed    int               // failed runs
	last      map[string]string // the last note printed, by machine and kind
	boots     int               // boots since the last fault started or ended
	status    string            // the latest status of a single run
	lastLine  time.Time         // when a status line was last printed
	open      bool              // the status line is on the screen
}

func newProgress(out io.Writer, runs int, all, quiet bool) *progress {
	f, ok := out.(*os.File)
	return &progress{
		out: out, runs: runs, all: all, quiet: quiet, live: ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb",
		began: time.Now(), last: map[string]string{},
	}
}

// shown holds the kinds of notes that are printed without --verbose.
var shown = map[string]bool{"order": true, "fault": true, "fault-hits": true, "fault-over": true, "groups": true, "step": true, "step-failed": true, "gave-up": true, "violation": true, "leader": true, "genesis": true, "start-failed": true, "boot": true}

// shownBoots limits the boots that are printed after one fault without --verbose.
const shownBoots = 4

// note prints an event of a single run.
func (p *progress) note(n netsim.Note) {
	if p.quiet || !p.all && (p.live || !shown[n.Kind]) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key := n.Machine + " " + n.Kind
	if !p.all && n.Kind == "step-failed" && p.last[key] == n.Text { // a retry with the same error
		return
	}
	p.last[key] = n.Text
	when := fmt.Sprintf("%9.3fs", n.At.Seconds())
	if !p.all {
		when = fmt.Sprintf("%10s", n.At.Round(time.Second))
		switch n.Text = brief(n); n.Kind {
		case "fault", "fault-hits", "fault-over", "groups":
			p.boots = 0
		case "boot":
			if p.boots++; p.boots > shownBoots+1 {
				return
			} else if p.boots > shownBoots {
				n.Text = "also started; use --verbose to see the other machines"
			}
		}
	}
	p.clear()
	fmt.Fprintf(p.out, "%s %-12s %-10s %s\n", when, n.Machine, n.Kind, n.Text)
}

// brief returns the text of a note with shortened lists of machines.
func brief(n netsim.Note) string {
	switch a := n.About; n.Kind {
	case "fault", "fault-over":
		if len(a.Machines) == 0 {
			return a.Action
		}
		return a.Action + " " + shortList(a.Machines)
	case "groups":
		return fmt.Sprint(lists.Map(a.Groups, shortList))
	case "order":
		text := fmt.Sprintf("rollout %d of %s: %s", a.Rollout, a.Release, a.Progress)
		if len(a.Machines) > 0 {
			text += ", updating " + shortList(a.Machines)
		}
		return human.WithCause(text, a.Reason)
	}
	return n.Text
}

// shortList returns the first few names in brackets.
func shortList(names []string) string {
	const few = 4
	if len(names) <= few+1 {
		return fmt.Sprint(names)
	}
	return fmt.Sprint(human.Shorten(names, few))
}

// beat updates the status of a single run.
func (p *progress) beat(b netsim.Beat) {
	if p.quiet {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	text := "robots are joining"
	if b.Release != "" {
		text = fmt.Sprintf("%s %s, committed on %d of %d robots", b.Release, b.Standing(), b.Committed, b.For)
	}
	p.status = fmt.Sprintf("%s  %s  %.1f x", time.Duration(b.At*1e9).Round(time.Second), text, b.At/max(time.Since(p.began).Seconds(), 0.001))
	if p.live {
		p.replace(p.status)
	} else if time.Since(p.began) >= statusInterval && time.Since(p.lastLine) >= statusInterval {
		p.lastLine = time.Now()
		fmt.Fprintln(p.out, p.status)
	}
}

// stopped prints the last status of an interrupted run.
func (p *progress) stopped() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.clear(); p.status != "" {
		fmt.Fprintln(p.out, "interrupted at", p.status)
	}
}

// done counts a completed run and updates the status.
func (p *progress) done(r *netsim.Report) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.completed++
	if !r.OK() {
		p.failed++
	}
	if p.quiet || p.runs == 1 {
		return
	}
	text := fmt.Sprintf("%d of %d runs finished, %d failed, %.0f s elapsed", p.completed, p.runs, p.failed, time.Since(p.began).Seconds())
	if p.live {
		p.replace(text)
	} else {
		fmt.Fprintln(p.out, text)
	}
}

// statusInterval is how often the status is printed when the output is not a terminal.
const statusInterval = time.Minute

// sweepStatus updates the status of a sweep.
func (p *progress) sweepStatus(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	text = fmt.Sprintf("%s  %s", time.Since(p.began).Round(time.Second), text)
	switch {
	case p.quiet:
	case p.live:
		p.replace(text)
	case time.Since(p.lastLine) >= statusInterval:
		p.lastLine = time.Now()
		fmt.Fprintln(p.out, text)
	}
}

// warn prints a warning that runs will not replay exactly. The error loose gives the reason; if it
// is nil, warn prints nothing.
func (p *progress) warn(loose error) {
	if loose != nil && !p.quiet {
		fmt.Fprintf(p.out, "runs are not exactly repeatable: %v\n", loose)
	}
}

// end clears the status line.
func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}

func (p *progress) replace(text string) {
	fmt.Fprint(p.out, "\r\x1b[K"+text)
	p.open = true
}

func (p *progress) clear() {
	if p.open {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
	p.open = false
}
