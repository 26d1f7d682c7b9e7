package robotconfig

import (
	"log/slog"
	"maps"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// A start describes the last start of a program.
type start struct {
	// Values is the digest of the values that the program was started with.
	Values string `json:"values,omitempty"`
	// Changed is set if the last switch of the configuration restarted the program. Release is the
	// release that the program ran then. Failures of a later release are not the configuration's fault.
	Changed bool            `json:"changed,omitempty"`
	Release manifest.Digest `json:"release,omitzero"`
}

// A startLog stores the last start of each program. Losing its file is safe: programs that have values
// are then restarted once, when their update locks allow it. It is safe for concurrent use.
type startLog struct {
	path    string // empty if nothing is stored
	log     *slog.Logger
	writing chan struct{} // semaphore that serializes changes
	starts  atomic.Pointer[map[string]start]
}

func openStartLog(path string, log *slog.Logger) *startLog {
	l := &startLog{path: path, log: log, writing: make(chan struct{}, 1)}
	starts, _, err := statedir.Load[map[string]start](path)
	if err != nil {
		log.Warn("cannot read which values the programs were started with", "err", err)
	}
	l.starts.Store(&starts)
	return l
}

func (l *startLog) get(component string) start {
	if starts := l.starts.Load(); starts != nil {
		return (*starts)[component]
	}
	return start{}
}

// update changes the entry of a program, and saves the log if the entry differs.
func (l *startLog) update(component string, change func(*start)) {
	if l.path == "" {
		return
	}
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	s := l.get(component)
	if change(&s); s == l.get(component) {
		return
	}
	starts := map[string]start{}
	maps.Copy(starts, *l.starts.Load())
	starts[component] = s
	l.starts.Store(&starts)
	if err := statedir.Save(l.path, starts); err != nil {
		l.log.Warn("cannot save which values the programs were started with", "err", err)
	}
}
