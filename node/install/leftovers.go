package install

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/node/install/internal/proc"
)

// A payloadStart describes one start of a payload, so that its probes can ignore what an earlier run left
// behind. With the zero value they ignore nothing.
type payloadStart struct {
	// At is a time after the previous payload stopped and before this payload started.
	At time.Time
	// Slots lists the directories that hold releases, with symlinks resolved.
	Slots []string
	// Leftovers are the processes of earlier runs that are still alive.
	Leftovers []proc.Process
}

// guardProbes changes the file and HTTP probes in watches, so that files and servers from before the
// payload's start do not satisfy them. It queries d, which may be nil, only if there are any.
func guardProbes(ctx context.Context, watches []Watch, d starter) {
	if d == nil {
		return
	}
	start := sync.OnceValue(func() payloadStart { return d.lastStart(ctx) })
	for i, w := range watches {
		switch p := w.Prober.(type) {
		case FileProbe:
			watches[i].Prober = p.guarded(start())
		case HTTPProbe:
			watches[i].Prober = guardedHTTP{p, start().Leftovers}
		}
	}
}

const (
	// timestampLag is how far file times may lag behind the clock: one kernel tick at HZ=100.
	timestampLag = 10 * time.Millisecond
	// coarseTimestampLag applies to file systems that store whole seconds. FAT stores even seconds.
	coarseTimestampLag = 2 * time.Second
)

// systemDirs hold files that a payload does not write.
var systemDirs = []string{"/proc", "/sys", "/etc", "/usr", "/boot"}

// guarded compares times only once, and afterwards waits for any change of the file. A later step
// of the clock therefore has no effect.
func (p FileProbe) guarded(s payloadStart) Prober {
	target, err := filepath.EvalSymlinks(p.Path)
	if s.At.IsZero() || err != nil {
		return p
	}
	now := time.Now()
	began := now.Add(-now.Sub(s.At)) // s.At on the current wall clock
	old, err := os.Stat(target)
	link, linkErr := os.Lstat(p.Path)
	switch {
	case err != nil, linkErr != nil, old.Mode()&(fs.ModeDir|fs.ModeDevice) != 0:
		return p
	case slices.ContainsFunc(slices.Concat(systemDirs, s.Slots), func(dir string) bool { return strings.HasPrefix(target, dir+"/") }):
		return p
	case writtenSince(old, began), writtenSince(link, began):
		return p
	}
	return guardedFile{p, old, link}
}

// A guardedFile is a FileProbe whose file existed before the payload's start.
type guardedFile struct {
	FileProbe
	file, link fs.FileInfo // the results of os.Stat and os.Lstat at the start
}

func (p guardedFile) Probe(ctx context.Context) error {
	if unchanged(os.Stat, p.Path, p.file) && unchanged(os.Lstat, p.Path, p.link) {
		return fmt.Errorf("%s has not been written since the program started", filepath.Base(p.Path))
	}
	return p.FileProbe.Probe(ctx)
}

// writtenSince reports whether a file was written between began and now. A file from the future was
// written before the clock was set back.
func writtenSince(file fs.FileInfo, began time.Time) bool {
	at, lag := filetime.Modified(file), timestampLag
	if at.Nanosecond() == 0 {
		lag = coarseTimestampLag
	}
	return at.After(began.Add(-lag)) && !at.After(time.Now())
}

func unchanged(stat func(string) (fs.FileInfo, error), path string, old fs.FileInfo) bool {
	is, err := stat(path)
	return err == nil && os.SameFile(is, old) && is.ModTime().Equal(old.ModTime())
}

// A guardedHTTP is an HTTPProbe that fails while only leftover processes listen on its port.
type guardedHTTP struct {
	HTTPProbe
	leftovers []proc.Process
}

func (p guardedHTTP) Probe(ctx context.Context) error {
	if err := p.checkServer(); err != nil {
		return err
	}
	return p.HTTPProbe.Probe(ctx)
}

func (p guardedHTTP) read(ctx context.Context) ([]byte, time.Time, error) {
	if err := p.checkServer(); err != nil {
		return nil, time.Time{}, err
	}
	return p.HTTPProbe.read(ctx)
}

func (p guardedHTTP) checkServer() error {
	u, err := url.Parse(p.URL)
	if err != nil || !slices.ContainsFunc(p.leftovers, proc.Process.Alive) {
		return err
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		port = map[string]int{"http": 80, "https": 443}[u.Scheme]
	}
	if old := proc.SoleListeners(p.leftovers, port); len(old) > 0 {
		return fmt.Errorf("port %d is held by %s, left over from an earlier run", port, proc.Names(old))
	}
	return nil
}
