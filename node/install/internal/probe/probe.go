// Package probe checks the health of a payload. It has the command, HTTP and file probes, which also
// serve as metric sources, and a Monitor that combines their results into one verdict.
package probe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

const (
	// maxProbeBody bounds what is read of an HTTP answer or a file.
	maxProbeBody = 64 << 10

	// DefaultProbeEvery is how often a probe asks.
	DefaultProbeEvery = 2 * time.Second
	// DefaultProbeTimeout is how long an answer may take.
	DefaultProbeTimeout = 5 * time.Second
	// DefaultFailAfter is how many failures in a row count.
	DefaultFailAfter = 3
)

// errAtOnce is wrapped by a failure that counts though the next answer may be well: something has crashed.
var ErrFailNow = errors.New("failed at once")

// A Prober asks one question of the payload: nil is well.
type Prober interface {
	Probe(ctx context.Context) error
}

// ExecProbe runs a command; exit 0 is well.
type ExecProbe struct {
	Argv []string
	Dir  string
	Env  []string // beside ours
	// Launcher starts it.
	Launcher command.Launcher
	as       command.Account
}

// Probe runs the command, and kills its process group when ctx ends.
func (p ExecProbe) Probe(ctx context.Context) error {
	_, err := p.run(ctx)
	return err
}

// run returns what the command prints.
func (p ExecProbe) run(ctx context.Context) ([]byte, error) {
	if len(p.Argv) == 0 {
		return nil, outcome.ErrNoCommand
	}
	timeout := command.DefaultScriptTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = time.Until(end)
	}
	c := command.Script{Name: p.Argv[0], Argv: p.Argv, Dir: p.Dir, Env: p.Env, Input: struct{}{}, Timeout: max(timeout, 1), Launcher: p.Launcher, Account: p.as, Quiet: true}
	return c.Run(ctx)
}

// HTTPProbe gets a URL; a 2xx answer is well.
type HTTPProbe struct {
	URL string
	// Client is used for the request; nil means one that follows no redirect.
	Client *http.Client
}

var probeClient = &http.Client{
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Probe sends the request, and reads the answer so far as to keep the connection.
func (p HTTPProbe) Probe(ctx context.Context) error {
	_, err := p.get(ctx, maxProbeBody)
	return err
}

// get returns at most limit bytes of a 2xx answer.
func (p HTTPProbe) get(ctx context.Context, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL, nil)
	if err != nil {
		return nil, err
	}
	client := p.Client
	if client == nil {
		client = probeClient
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return nil, fmt.Errorf("%s: %s", resp.Status, outcome.FirstLine(body))
	}
	return body, nil
}

// FileProbe looks at a file that the payload writes.
type FileProbe struct {
	Path     string
	Contains string        // text that must be in its first 64 KiB; empty is any
	MaxAge   time.Duration // how long ago it may have been written; zero is ever
}

// Probe reads the file.
func (p FileProbe) Probe(context.Context) error {
	in, err := os.Open(p.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not there", filepath.Base(p.Path))
	}
	if err != nil {
		return err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return err
	}
	switch age := time.Since(st.ModTime()); {
	case p.MaxAge > 0 && age > p.MaxAge:
		return fmt.Errorf("%s is %v old, at most %v is well", filepath.Base(p.Path), age.Round(time.Second), p.MaxAge)
	case p.MaxAge > 0 && age < -p.MaxAge: // else it would be fresh until the clock has caught up
		return fmt.Errorf("%s is from before the clock went back %v", filepath.Base(p.Path), -age.Round(time.Second))
	}
	if p.Contains == "" {
		return nil
	}
	data, err := io.ReadAll(io.LimitReader(in, maxProbeBody))
	if err != nil {
		return err
	}
	if !bytes.Contains(data, []byte(p.Contains)) {
		if p.leadsToPrivate(st) {
			return fmt.Errorf("%s does not say %q", filepath.Base(p.Path), p.Contains)
		}
		line, _, _ := strings.Cut(strings.TrimSpace(string(data)), "\n")
		return fmt.Errorf("%s says %q, not %q", filepath.Base(p.Path), line[:min(len(line), 60)], p.Contains)
	}
	return nil
}

// leadsToPrivate reports whether what was opened is not for everybody to read, and Path only a link to it. A
// payload with fewer rights than the node may have laid that link, to have the node tell the swarm what is there.
func (p FileProbe) leadsToPrivate(opened fs.FileInfo) bool {
	if opened.Mode()&0o004 != 0 {
		return false
	}
	named, err := os.Lstat(p.Path)
	return err != nil || !os.SameFile(named, opened)
}

// A Watch is a prober, and how its answers are counted.
type Watch struct {
	Name   string // for people, unique
	Prober Prober
	// Every is from one question to the next; zero means DefaultProbeEvery.
	Every time.Duration
	// Timeout is how long an answer may take; zero means DefaultProbeTimeout.
	Timeout time.Duration
	// FailAfter failures in a row are one failure of the payload; zero means
	// DefaultFailAfter.
	FailAfter int
	// StartAfter gives a payload time to come up: until it has passed, or the probe
	// was well once, failures do not count.
	StartAfter time.Duration
}

func (w *Watch) setDefaults() error {
	if w.Name == "" || w.Prober == nil || w.Every < 0 || w.Timeout < 0 || w.FailAfter < 0 || w.StartAfter < 0 {
		return fmt.Errorf("install: probe %q: needs a name and a question, and no time may be negative", w.Name)
	}
	w.Every = cmp.Or(w.Every, DefaultProbeEvery)
	w.Timeout = cmp.Or(w.Timeout, DefaultProbeTimeout)
	w.FailAfter = cmp.Or(w.FailAfter, DefaultFailAfter)
	return nil
}

// ask puts the question once, within the timeout.
func (w *Watch) check(ctx context.Context) error {
	timed, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	err := w.Prober.Probe(timed)
	if err != nil && timed.Err() != nil && ctx.Err() == nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("no answer within %v", w.Timeout)
	}
	return err
}

// unwatchable is a probe that fails: a payload is not well because its probes are lost.
func Failing(err error) []Watch {
	return []Watch{{Name: "settings", Prober: Func(func(context.Context) error { return err })}}
}

type Func func(context.Context) error

// Probe calls f.
func (f Func) Probe(ctx context.Context) error { return f(ctx) }

// WithAccount returns a copy of p that runs its command as the given user. It is not a method,
// because package install exports ExecProbe.
func WithAccount(p ExecProbe, as command.Account) ExecProbe {
	p.as = as
	return p
}

// A containerCheck runs a command in a container; exit 0 is well.
type ContainerProbe struct {
	Launcher command.Launcher
	Argv     []string // the engine's "exec" command line
}

// Probe runs it. What it prints says why, wherever it prints that.
func (c ContainerProbe) Probe(ctx context.Context) error {
	out := &command.Tail{Max: command.MaxStderr}
	return c.run(ctx, out, out)
}

// run runs the command. Its error includes the last line of stderr.
func (c ContainerProbe) run(ctx context.Context, stdout io.Writer, stderr *command.Tail) error {
	err := command.Run(ctx, c.Launcher, command.Job{Argv: c.Argv, Quiet: true, Stdout: stdout, Stderr: stderr})
	if last := outcome.Printable(outcome.LastLine(string(stderr.Data))); err != nil && last != "" {
		return fmt.Errorf("%w: %s", err, last)
	}
	return err
}
