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
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

const (
	// maxProbeBody is how many bytes a probe reads of an HTTP response or a file.
	maxProbeBody = 64 << 10

	// DefaultProbeEvery is the default interval between checks.
	DefaultProbeEvery = 2 * time.Second
	// DefaultProbeTimeout is the default timeout of one check.
	DefaultProbeTimeout = 5 * time.Second
	// DefaultFailAfter is the default number of consecutive failures that fail the payload.
	DefaultFailAfter = 3
)

// ErrFailNow is wrapped by a probe error that fails the payload immediately, without waiting for
// Watch.FailAfter consecutive failures. A crash loop is an example.
var ErrFailNow = errors.New("fatal error")

// A Prober runs one health check. Probe returns nil if the payload is healthy.
type Prober interface {
	Probe(ctx context.Context) error
}

// NoProxy holds the environment entries that keep a probe's command, such as curl, from using a
// proxy. A proxy cannot reach the robot's local addresses, and may respond in the payload's place.
var NoProxy = []string{"http_proxy=", "HTTP_PROXY=", "https_proxy=", "HTTPS_PROXY=", "all_proxy=", "ALL_PROXY="}

// An ExecProbe runs a command, without the proxy variables. Exit code 0 means healthy.
type ExecProbe struct {
	Argv []string
	Dir  string
	Env  []string // added to this process's environment
	// Launcher starts the command.
	Launcher command.Launcher
	as       command.Account
}

// Probe runs the command. It kills the command's process group when ctx is cancelled.
func (p ExecProbe) Probe(ctx context.Context) error {
	_, err := p.run(ctx)
	return err
}

// run returns the command's standard output.
func (p ExecProbe) run(ctx context.Context) ([]byte, error) {
	if len(p.Argv) == 0 {
		return nil, outcome.ErrNoCommand
	}
	timeout := command.DefaultScriptTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = time.Until(end)
	}
	c := command.Script{Name: p.Argv[0], Argv: p.Argv, Dir: p.Dir, Env: slices.Concat(p.Env, NoProxy), Input: struct{}{}, Timeout: max(timeout, 1), Launcher: p.Launcher, Account: p.as, Quiet: true}
	return c.Run(ctx)
}

// An HTTPProbe sends a GET request. A 2xx response means healthy.
type HTTPProbe struct {
	URL string
	// Client sends the request; nil means a client that uses no proxy and follows no redirects.
	Client *http.Client
}

// probeClient connects anew for each request. An open connection could lead to the previous
// release, and would hide that the payload accepts no more connections.
var probeClient = &http.Client{
	Transport:     &http.Transport{Proxy: nil, DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Probe sends the request and reads the start of the response.
func (p HTTPProbe) Probe(ctx context.Context) error {
	_, err := p.get(ctx, maxProbeBody)
	return err
}

// get sends the request and returns at most limit bytes of the response body. A status other than
// 2xx is an error.
func (p HTTPProbe) get(ctx context.Context, limit int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL, nil)
	if err != nil {
		return nil, err
	}
	client := cmp.Or(p.Client, probeClient)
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
		return nil, fmt.Errorf("%s: %s", resp.Status, outcome.FirstLine([]byte(redact.FromContext(ctx).String(string(body)))))
	}
	return body, nil
}

// A FileProbe checks a file that the payload writes.
type FileProbe struct {
	Path     string
	Contains string        // text required in the first 64 KiB; may be empty
	MaxAge   time.Duration // maximum time since the last write; zero means no limit
}

// Probe checks the file's age and contents.
func (p FileProbe) Probe(ctx context.Context) error {
	in, err := os.Open(p.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not exist", filepath.Base(p.Path))
	}
	if err != nil {
		return err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return err
	}
	switch age := time.Since(filetime.Modified(st)); {
	case p.MaxAge > 0 && age > p.MaxAge:
		return fmt.Errorf("%s is %v old (max_age is %v)", filepath.Base(p.Path), age.Round(time.Second), p.MaxAge)
	case p.MaxAge > 0 && age < -p.MaxAge: // otherwise the file would count as fresh until the clock catches up
		return fmt.Errorf("%s has a timestamp %v in the future", filepath.Base(p.Path), -age.Round(time.Second))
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
			return fmt.Errorf("%s does not contain %q", filepath.Base(p.Path), p.Contains)
		}
		line, _, _ := strings.Cut(strings.TrimSpace(redact.FromContext(ctx).String(string(data))), "\n")
		return fmt.Errorf("%s contains %q, not %q", filepath.Base(p.Path), line[:min(len(line), 60)], p.Contains)
	}
	return nil
}

// leadsToPrivate reports whether Path is a symlink to a file that is not world-readable. An
// unprivileged payload could create such a link to make the node publish the file's contents to the
// swarm.
func (p FileProbe) leadsToPrivate(opened fs.FileInfo) bool {
	if opened.Mode()&0o004 != 0 {
		return false
	}
	named, err := os.Lstat(p.Path)
	return err != nil || !os.SameFile(named, opened)
}

// A Watch is a Prober with its schedule and failure threshold.
type Watch struct {
	Name   string // unique; shown to users
	Prober Prober
	// Every is the interval between checks; zero means DefaultProbeEvery.
	Every time.Duration
	// Timeout applies to each check; zero means DefaultProbeTimeout.
	Timeout time.Duration
	// FailAfter is the number of consecutive failures that fail the payload; zero means
	// DefaultFailAfter.
	FailAfter int
	// StartAfter is the payload's start period. Failures are ignored until it has passed or a check
	// has succeeded.
	StartAfter time.Duration
}

func (w *Watch) setDefaults() error {
	if w.Name == "" || w.Prober == nil || w.Every < 0 || w.Timeout < 0 || w.FailAfter < 0 || w.StartAfter < 0 {
		return fmt.Errorf("install: probe %q: Name and Prober are required, and no duration or count may be negative", w.Name)
	}
	w.Every = cmp.Or(w.Every, DefaultProbeEvery)
	w.Timeout = cmp.Or(w.Timeout, DefaultProbeTimeout)
	w.FailAfter = cmp.Or(w.FailAfter, DefaultFailAfter)
	return nil
}

// check runs the probe once, with the timeout.
func (w *Watch) check(ctx context.Context) error {
	timed, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	err := w.Prober.Probe(timed)
	if err != nil && timed.Err() != nil && ctx.Err() == nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("timed out after %v", w.Timeout)
	}
	return err
}

// Failing returns a watch that always fails with err. It replaces probes that could not be loaded,
// so that the payload does not pass as healthy.
func Failing(err error) []Watch {
	return []Watch{{Name: "settings", Prober: Func(func(context.Context) error { return err })}}
}

type Func func(context.Context) error

// Probe calls f.
func (f Func) Probe(ctx context.Context) error { return f(ctx) }

// WithAccount returns a copy of p that runs its command as the given user. It is a function because
// package install exports ExecProbe, so a method would become part of the public API.
func WithAccount(p ExecProbe, as command.Account) ExecProbe {
	p.as = as
	return p
}

// A ContainerProbe runs a command inside a container. Exit code 0 means healthy.
type ContainerProbe struct {
	Launcher command.Launcher
	Argv     []string // the engine's "exec" command line
}

// Probe runs the command. The error includes its last line of output, from stdout or stderr.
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

// maxSourceBytes is the size limit for HTTP and file sources. Commands are limited by MaxStdout.
const maxSourceBytes = 4 << 20

// A ReadFunc returns the output of a metric source and when it was written. The zero time means now.
type ReadFunc = func(context.Context) (data []byte, written time.Time, err error)

// Reader returns the function that reads p as a metric source, or nil if p cannot be read.
func Reader(p Prober) ReadFunc {
	if r, ok := p.(interface {
		read(context.Context) ([]byte, time.Time, error)
	}); ok {
		return r.read
	}
	return nil
}

// checkComplete returns data, the output of a metric source. If the output has reached limit bytes,
// it may have been truncated, so checkComplete also returns an error.
func checkComplete(data []byte, limit int, err error) ([]byte, time.Time, error) {
	if err == nil && len(data) >= limit {
		err = fmt.Errorf("the output is too large: it must be less than %d KiB", limit>>10)
	}
	return data, time.Time{}, err
}

func (p ExecProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.run(ctx)
	return checkComplete(data, command.MaxStdout, err)
}

func (p HTTPProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.get(ctx, maxSourceBytes)
	return checkComplete(data, maxSourceBytes, err)
}

func (c ContainerProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	out := &command.Head{Max: command.MaxStdout}
	err := c.run(ctx, out, &command.Tail{Max: command.MaxStderr})
	return checkComplete(out.Data, command.MaxStdout, err)
}

func (p FileProbe) read(context.Context) ([]byte, time.Time, error) {
	in, err := os.OpenFile(p.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a FIFO would otherwise block
	if err != nil {
		return nil, time.Time{}, err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return nil, time.Time{}, err
	}
	if !st.Mode().IsRegular() {
		return nil, time.Time{}, fmt.Errorf("%s is not a regular file", p.Path)
	}
	if p.leadsToPrivate(st) {
		return nil, time.Time{}, fmt.Errorf("%s is a symlink to a file that is not world-readable: use the path of that file", p.Path)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxSourceBytes))
	data, written, err := checkComplete(data, maxSourceBytes, err)
	if !strings.HasPrefix(p.Path, "/sys/") && !strings.HasPrefix(p.Path, "/proc/") { // the kernel generates these files on each read
		written = filetime.Modified(st)
	}
	return data, written, err
}
