package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

const (
	lockFile       = "lock"
	logFile        = "log"
	signingLogFile = "signed"
	proofFile      = "certified"
)

// Exists reports whether dir contains a Raft log, which means that a voter has run there.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, logFile))
	return err == nil
}

// disk implements Raft's log store and stable store on a journal. Raft panics if it cannot save its
// term. disk instead ends that Raft goroutine and reports the error, so that Run returns cleanly
// and the robot keeps running.
type disk struct {
	*journal
	fail func(error)
	log  *slog.Logger
	// applied returns the last applied index. restored returns the index of the snapshot that the
	// state was restored from.
	applied, restored func() uint64
	running           atomic.Bool // Raft is running; before that, start reports errors itself
}

// errNoKey is the error that Raft expects for a missing key. Raft compares the text.
var errNoKey = errors.New("not found")

// errReplacedTail is the case of ErrDiverged that needs no faulty voter. Reopening the replica
// always repairs it.
var errReplacedTail = fmt.Errorf("%w: a snapshot replaced uncommitted entries", ErrDiverged)

func openDisk(dir string, log *slog.Logger, fail func(error)) (*disk, error) {
	j, err := openJournal(filepath.Join(dir, logFile))
	if err != nil {
		return nil, err
	}
	return &disk{journal: j, fail: fail, log: log}, nil
}

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.first, nil
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if len(d.entries) == 0 {
		return 0, nil
	}
	return d.first + uint64(len(d.entries)) - 1, nil
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, l *raft.Log) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if index < d.first || index-d.first >= uint64(len(d.entries)) {
		return raft.ErrLogNotFound
	}
	*l = d.entries[index-d.first]
	return nil
}

// IsMonotonic implements raft.MonotonicLogStore: there are no gaps.
func (d *disk) IsMonotonic() bool { return true }

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. After an error Raft steps down or retries.
func (d *disk) StoreLogs(logs []*raft.Log) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	last, _ := d.LastIndex()
	var b []byte
	for _, l := range logs {
		if last != 0 && l.Index != last+1 {
			return fmt.Errorf("consensus: entry %d does not follow entry %d", l.Index, last)
		}
		last = l.Index
		b = appendEntry(b, l)
	}
	if err := d.write(b); err != nil {
		d.log.Warn("cannot store raft log entries; retrying; check for a full disk", "err", err)
		d.failRun(err)
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range logs {
		d.push(raft.Log{Index: l.Index, Term: l.Term, Type: l.Type, Data: l.Data})
	}
	return nil
}

// DeleteRange implements raft.LogStore. Raft deletes the oldest entries after a snapshot, and the
// newest entries when they conflict with a new leader's log. Conflicting entries cannot have been
// applied, unless a leader sent a false commit index.
func (d *disk) DeleteRange(from, to uint64) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	first, _ := d.FirstIndex()
	last, _ := d.LastIndex()
	if last == 0 || to < first || from > last {
		return nil
	}
	if to < last {
		if from > first {
			return fmt.Errorf("consensus: cannot delete entries %d to %d from the middle of the log (%d to %d)", from, to, first, last)
		}
		return d.truncateHead(to + 1)
	}
	if err := d.write(appendRecord(nil, binary.BigEndian.AppendUint64([]byte{recordCut}, from))); err != nil {
		d.failRun(err)
		return err
	}
	d.mu.Lock()
	d.drop(from)
	d.mu.Unlock()
	// Only a snapshot replaces the whole log: a conflicting entry follows an entry that matches.
	bySnapshot := from <= first && d.applied() == d.restored()
	switch {
	case !d.running.Load():
	case bySnapshot && last >= d.restored():
		// Raft still caches the index and term of the last entry. It would receive the snapshot
		// endlessly (hashicorp/raft#697), or panic when a leader commits one of the deleted entries.
		// Its main goroutine therefore must not handle another request.
		d.fail(fmt.Errorf("%w up to index %d; its own index is %d", errReplacedTail, last, d.restored()))
		runtime.Goexit()
	case !bySnapshot && from <= d.applied():
		d.fail(fmt.Errorf("%w: the log entries from index %d on were replaced, but entry %d was already applied", ErrDiverged, from, d.applied()))
	}
	return nil
}

// truncateHead deletes the log entries whose index is lower than first. The caller must hold the
// journal's writing lock.
func (d *disk) truncateHead(first uint64) error {
	d.mu.RLock()
	rest := slices.Clone(d.entries[first-d.first:])
	stable := maps.Clone(d.stable)
	d.mu.RUnlock()
	if err := d.rewrite(rest, stable); err != nil {
		d.failRun(err)
		return err
	}
	d.mu.Lock()
	d.first, d.entries = first, rest
	d.mu.Unlock()
	return nil
}

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if len(key) > 255 {
		return fmt.Errorf("consensus: key is too long: %d bytes", len(key))
	}
	if err := d.write(appendStable(nil, string(key), value)); err != nil {
		return err
	}
	d.mu.Lock()
	d.stable[string(key)] = slices.Clone(value)
	log, stable := d.entries, maps.Clone(d.stable)
	d.mu.Unlock()
	if d.size > d.live+slackBytes { // obsolete terms and truncated entries have piled up
		if err := d.rewrite(log, stable); err != nil {
			d.log.Warn("cannot rewrite the raft log; retrying; check for a full disk", "err", err)
			return d.broken // the value itself was saved
		}
	}
	return nil
}

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	v, ok := d.stable[string(key)]
	if !ok {
		return nil, errNoKey
	}
	return slices.Clone(v), nil
}

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, v uint64) error {
	if old, err := d.GetUint64(key); err == nil && old == v {
		return nil // Raft rewrites the term at startup, which must work on a full disk
	}
	err := d.Set(key, binary.BigEndian.AppendUint64(nil, v))
	if err != nil && d.running.Load() {
		d.fail(fmt.Errorf("%w: save %s: %v", ErrDamaged, key, err))
		runtime.Goexit()
	}
	return err
}

// GetUint64 implements raft.StableStore.
func (d *disk) GetUint64(key []byte) (uint64, error) {
	v, err := d.Get(key)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: the value of %s has %d bytes, expected 8", ErrDamaged, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// failRun ends Run if err means that the journal cannot be written any more.
func (d *disk) failRun(err error) {
	if errors.Is(err, ErrDamaged) {
		d.fail(err)
	}
}

// Close closes the journal.
func (d *disk) Close() error { return d.close() }
