package robotconfig

import (
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// maxPassedPairs bounds a passedLog. The oldest entry is dropped.
const maxPassedPairs = 128

// A passedPair is a release of a program and the digest of the values with which it has passed a trial.
type passedPair struct {
	Release manifest.Digest `json:"release"`
	Values  string          `json:"values,omitempty"`
}

// A passedLog stores the pairs that have passed a trial on this robot, oldest first. Losing its file is
// safe: rollbacks then get a full trial. It is safe for concurrent use.
type passedLog struct {
	path    string
	writing chan struct{} // semaphore that serializes changes
	pairs   atomic.Pointer[[]passedPair]
}

// openPassedLog returns a usable log even if it returns an error.
func openPassedLog(path string) (*passedLog, error) {
	l := &passedLog{path: path, writing: make(chan struct{}, 1)}
	pairs, _, err := statedir.Load[[]passedPair](path)
	if err != nil {
		pairs = nil
	}
	l.pairs.Store(&pairs)
	return l, err
}

func (l *passedLog) has(p passedPair) bool { return slices.Contains(*l.pairs.Load(), p) }

func (l *passedLog) add(p passedPair) error {
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	if l.has(p) {
		return nil
	}
	pairs := *l.pairs.Load()
	pairs = append(slices.Clone(pairs[max(0, len(pairs)+1-maxPassedPairs):]), p)
	l.pairs.Store(&pairs)
	if err := durable.MkdirAll(filepath.Dir(l.path), 0o700); err != nil {
		return err
	}
	return statedir.Save(l.path, pairs)
}

// pairsOnTrial returns the pairs that the trial of a component tests: the program's own pair, or those of the
// programs that the configuration has restarted.
func (sv *Service) pairsOnTrial(name string) (all []passedPair) {
	for _, r := range sv.Programs.Components() {
		last, release := sv.started.get(r.Name()), r.Status().Running.Digest
		if r.Name() == name || name == fleetconfig.Component && last.Changed && last.Release == release {
			all = append(all, passedPair{release, last.Values})
		}
	}
	return all
}

// Untested implements component.PairHistory.
func (sv *Service) Untested(name string) bool {
	return sv.passed != nil && sv.inUse() && slices.ContainsFunc(sv.pairsOnTrial(name), func(p passedPair) bool { return !sv.passed.has(p) })
}

// OnPassed implements component.PairHistory. It also records pairs without values, because the swarm
// may get settings later.
func (sv *Service) OnPassed(name string) {
	if sv.passed == nil {
		return
	}
	for _, p := range sv.pairsOnTrial(name) {
		if p.Values == unknownValues {
			continue
		}
		if err := sv.passed.add(p); err != nil {
			sv.Log.Warn("cannot save which releases and settings have passed a trial", "err", err)
		}
	}
}
