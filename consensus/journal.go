package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/consensus/rollout"
)

const (
	journalMagic = "starling/log/1\x00"
	// maxRecordBytes bounds a record: a decision plus its header.
	maxRecordBytes = rollout.MaxDecisionBytes + 64
	// slackBytes is how much the journal may grow before it is rewritten.
	slackBytes = 1 << 20

	recordEntry  = 1 // index, term, type, data
	recordCut    = 2 // index; deletes this entry and all later ones
	recordStable = 3 // key, value
)

// A journal stores Raft's log, term and vote in one append-only file. Each record is { length,
// crc32c, payload } and is synced before the write returns. The contents are also kept in memory,
// since the log has only a few hundred short entries. Truncating the head rewrites the file.
//
// Disks reorder page writes, so a power failure can leave any part of the last write. That write
// was never acknowledged, and it is dropped from its first incomplete record on (see torn). Any
// other corruption is ErrDamaged.
//
// raft-wal v0.4.0 is not an alternative: it cannot reopen a log whose tail was truncated
// (hashicorp/raft-wal#31), returns entries that were truncated from the head, and never closes its
// bbolt file.
type journal struct {
	path string

	writing sync.Mutex // one writer at a time; held over writes to the file
	file    *os.File   // this field and the next three are guarded by writing
	size    int64
	live    int64 // size when the file was last opened or rewritten
	broken  error // set once the file's contents are unknown

	mu      sync.RWMutex // guards the rest, never held over I/O
	first   uint64       // index of entries[0]; zero if there are none
	entries []raft.Log   // contiguous by index; elements are immutable
	stable  map[string][]byte
}

// openJournal opens or creates the file at path. Errors wrap ErrDamaged.
func openJournal(path string) (*journal, error) {
	j := &journal{path: path, stable: map[string][]byte{}}
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return j, j.rewrite(nil, j.stable)
	case err != nil:
		return nil, fmt.Errorf("%w: read the log: %v", ErrDamaged, err)
	}
	if err := j.replay(data); err != nil {
		return nil, fmt.Errorf("%w: %s: %v", ErrDamaged, path, err)
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil { // an earlier rename may not have been synced
		return nil, fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	if j.file, err = os.OpenFile(path, os.O_RDWR, 0o600); err != nil {
		return nil, fmt.Errorf("%w: open the log: %v", ErrDamaged, err)
	}
	if err := j.file.Truncate(j.size); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: truncate an incomplete write in the log: %v", ErrDamaged, err), j.file.Close())
	}
	return j, nil
}

// replay loads the records in data, and sets size to the length of the intact part.
func (j *journal) replay(data []byte) error {
	if len(data) < len(journalMagic) || string(data[:len(journalMagic)]) != journalMagic {
		return errors.New("invalid log header")
	}
	j.size = int64(len(journalMagic))
	marked := false
	for rest := data[j.size:]; len(rest) > 0; rest = data[j.size:] {
		payload, n, err := readRecord(rest)
		if err != nil && torn(data, j.size, marked, err) {
			break
		}
		if err == nil {
			marked = marked || isMark(payload)
			err = j.applyRecord(payload)
		}
		if err != nil {
			return fmt.Errorf("at byte %d: %w", j.size, err)
		}
		j.size += int64(n)
	}
	j.live = j.size
	return nil
}

// applyRecord applies one record to the in-memory state.
func (j *journal) applyRecord(p []byte) error {
	kind, p := p[0], p[1:]
	switch {
	case kind == recordEntry && len(p) >= 17:
		index := binary.BigEndian.Uint64(p)
		if index == 0 || (len(j.entries) > 0 && index != j.first+uint64(len(j.entries))) {
			return fmt.Errorf("entry %d out of order", index)
		}
		j.push(raft.Log{Index: index, Term: binary.BigEndian.Uint64(p[8:]), Type: raft.LogType(p[16]), Data: slices.Clone(p[17:])})
	case kind == recordCut && len(p) == 8:
		j.drop(binary.BigEndian.Uint64(p))
	case kind == recordStable && len(p) >= 1 && len(p) >= 1+int(p[0]):
		if string(p[1:1+p[0]]) == markKey {
			return nil
		}
		j.stable[string(p[1:1+p[0]])] = slices.Clone(p[1+p[0]:])
	default:
		return fmt.Errorf("invalid record of kind %d with %d bytes", kind, len(p))
	}
	return nil
}

func (j *journal) push(l raft.Log) {
	if len(j.entries) == 0 {
		j.first = l.Index
	}
	j.entries = append(j.entries, l)
}

// drop removes the log entry at the given index and all later entries.
func (j *journal) drop(from uint64) {
	if len(j.entries) == 0 || from >= j.first+uint64(len(j.entries)) {
		return
	}
	j.entries = slices.Clone(j.entries[:max(from, j.first)-j.first])
	if len(j.entries) == 0 {
		j.first = 0
	}
}

func appendRecord(b []byte, payload ...[]byte) []byte {
	at := len(b)
	b = append(b, make([]byte, 8)...)
	for _, p := range payload {
		b = append(b, p...)
	}
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-8))
	binary.BigEndian.PutUint32(b[at+4:], crc32.Checksum(b[at+8:], castagnoli))
	return b
}

func appendEntry(b []byte, l *raft.Log) []byte {
	head := binary.BigEndian.AppendUint64([]byte{recordEntry}, l.Index)
	head = append(binary.BigEndian.AppendUint64(head, l.Term), byte(l.Type))
	return appendRecord(b, head, l.Data)
}

func appendStable(b []byte, key string, value []byte) []byte {
	return appendRecord(b, []byte{recordStable, byte(len(key))}, []byte(key), value)
}

// write appends the encoded records in b to the file and syncs it. After an error, either the file
// is unchanged or j.broken is set. The caller must hold j.writing.
func (j *journal) write(b []byte) error {
	if j.broken != nil {
		return j.broken
	}
	b = append(appendMark(nil, j.size), b...)
	err := durable.Retry(j.path, func() error {
		_, err := j.file.WriteAt(b, j.size)
		return err
	})
	if err != nil {
		if cut := j.file.Truncate(j.size); cut != nil {
			j.broken = fmt.Errorf("%w: %v", ErrDamaged, errors.Join(err, cut))
			return j.broken
		}
		return err
	}
	if err := j.file.Sync(); err != nil {
		j.broken = fmt.Errorf("%w: sync the log: %v", ErrDamaged, err)
		return j.broken
	}
	j.size += int64(len(b))
	return nil
}

// rewrite atomically replaces the journal file. The new file contains only the given log entries
// and the key-value pairs of the map stable. The caller must hold j.writing or have exclusive
// access.
func (j *journal) rewrite(log []raft.Log, stable map[string][]byte) error {
	if j.broken != nil {
		return j.broken
	}
	b := appendMark([]byte(journalMagic), int64(len(journalMagic)))
	for _, k := range slices.Sorted(maps.Keys(stable)) {
		b = appendStable(b, k, stable[k])
	}
	for i := range log {
		b = appendEntry(b, &log[i])
	}
	if err := durable.WriteVital(j.path, b, 0o600); err != nil {
		if j.file != nil && !sameFile(j.path, j.file) {
			j.broken = fmt.Errorf("%w: rewrite the log: %v", ErrDamaged, err)
			return j.broken
		}
		return fmt.Errorf("rewrite the log: %w", err)
	}
	f, err := os.OpenFile(j.path, os.O_RDWR, 0o600)
	if err != nil {
		j.broken = fmt.Errorf("%w: open the log: %v", ErrDamaged, err)
		return j.broken
	}
	if j.file != nil {
		err = j.file.Close() // the replaced file
	}
	j.file, j.size, j.live = f, int64(len(b)), int64(len(b))
	return err
}

// sameFile reports whether path refers to the open file f.
func sameFile(path string, f *os.File) bool {
	named, err := os.Stat(path)
	if err != nil {
		return false
	}
	open, err := f.Stat()
	return err == nil && os.SameFile(named, open)
}

// close closes the file.
func (j *journal) close() error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.broken == nil {
		j.broken = os.ErrClosed
	}
	if j.file == nil {
		return nil
	}
	err := j.file.Close()
	j.file = nil
	return err
}

// markKey is the key of the marker record that starts every write. Its value is the record's own
// file offset. A write starts only after the previous one is synced, so a power failure cannot tear
// data before a marker. Raft does not use this key.
const markKey = "@"

func appendMark(b []byte, at int64) []byte {
	return appendStable(b, markKey, binary.BigEndian.AppendUint64(nil, uint64(at)))
}

func isMark(payload []byte) bool {
	return bytes.HasPrefix(payload, []byte{recordStable, byte(len(markKey)), markKey[0]})
}

// errTorn indicates an incomplete record at the end of the file.
var errTorn = errors.New("incomplete write")

// torn reports whether an unreadable record belongs to the last write, in which case a power
// failure can explain the damage. The argument at is the record's offset in data, and why is its
// parse error. The argument marked is true if a marker record precedes the unreadable record; see
// markKey. Without such a marker, only an incomplete record at the end of the file counts as torn.
func torn(data []byte, at int64, marked bool, why error) bool {
	return (marked || errors.Is(why, errTorn)) && !hasMark(data, at+1)
}

// hasMark reports whether data has a marker record at or after the given offset.
func hasMark(data []byte, from int64) bool {
	head := appendMark(nil, 0)
	for at := from; at+int64(len(head)) <= int64(len(data)); at++ {
		n := bytes.Index(data[at:], head[:4])
		if n < 0 {
			return false
		}
		at += int64(n)
		if want := appendMark(nil, at); bytes.HasPrefix(data[at:], want) {
			return true
		}
	}
	return false
}

// readRecord returns the payload at the start of data and the length of its record.
func readRecord(data []byte) ([]byte, int, error) {
	if len(data) < 8 {
		return nil, 0, errTorn
	}
	size := int64(binary.BigEndian.Uint32(data))
	if size == 0 || size > maxRecordBytes {
		if zero(data) {
			return nil, 0, errTorn // the file was extended before its data was written
		}
		return nil, 0, fmt.Errorf("invalid record size %d", size)
	}
	if int64(len(data)) < 8+size {
		return nil, 0, errTorn
	}
	payload := data[8 : 8+size]
	if crc32.Checksum(payload, castagnoli) != binary.BigEndian.Uint32(data[4:]) {
		if int64(len(data)) == 8+size {
			return nil, 0, errTorn
		}
		return nil, 0, errors.New("checksum mismatch")
	}
	return payload, int(8 + size), nil
}

func zero(b []byte) bool {
	return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 })
}
