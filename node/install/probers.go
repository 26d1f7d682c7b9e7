package install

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
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

// maxProbeBody is how many bytes a probe reads of an HTTP response or a file.
const maxProbeBody = 64 << 10

// An ExecProbe runs a command, without the proxy variables. Exit code 0 means healthy.
type ExecProbe struct {
	Argv []string
	Dir  string
	Env  []string // added to this process's environment
	// Launcher starts the command.
	Launcher Launcher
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
	c := command.Script{Name: p.Argv[0], Argv: p.Argv, Dir: p.Dir, Env: slices.Concat(p.Env, probe.NoProxy), Input: struct{}{}, Timeout: max(timeout, 1), Launcher: p.Launcher.impl, Account: p.as, Quiet: true}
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

// maxSourceBytes is the size limit for HTTP and file sources. Commands are limited by MaxStdout.
const maxSourceBytes = 4 << 20

// A readFunc returns the output of a metric source and when it was written. The zero time means now.
type readFunc = func(context.Context) (data []byte, written time.Time, err error)

// readerOf returns the function that reads p as a metric source, or nil if p cannot be read.
func readerOf(p Prober) readFunc {
	switch p := p.(type) {
	case probe.ContainerProbe:
		return p.Read
	case interface {
		read(context.Context) ([]byte, time.Time, error)
	}:
		return p.read
	}
	return nil
}

func (p ExecProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.run(ctx)
	return probe.CheckComplete(data, command.MaxStdout, err)
}

func (p HTTPProbe) read(ctx context.Context) ([]byte, time.Time, error) {
	data, err := p.get(ctx, maxSourceBytes)
	return probe.CheckComplete(data, maxSourceBytes, err)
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
	data, written, err := probe.CheckComplete(data, maxSourceBytes, err)
	if !strings.HasPrefix(p.Path, "/sys/") && !strings.HasPrefix(p.Path, "/proc/") { // the kernel generates these files on each read
		written = filetime.Modified(st)
	}
	return data, written, err
}
