// Package logtimes records when each part of a program's log file was written.
//
// A program writes directly to its log, so that it keeps running when the daemon restarts. The
// times are therefore kept in an index beside the log, LOG.times. The index is a sequence of
// little-endian int64 values: the modification time of the rotated file LOG.1, which ties the index
// to one rotation, and then pairs of a position and a time. It is not synced. If it is missing or
// outdated, lines have no time.
package logtimes

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"
	"sort"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/filetime"
)

const (
	suffix                 = ".times"
	headerBytes, markBytes = 8, 16
	// maxMarks limits an index. At the limit, the older half is dropped. The other half covers the
	// 10,000 lines that a user can request.
	maxMarks = 20_000
)

// A mark states when the bytes between the previous mark and End were written.
type mark struct {
	End        int64 // offset in the log; the end of the rotated file is 0, and its bytes are negative
	UnixMillis int64 // 0 if unknown
}

// An Index holds the times of a log. The zero value has no times.
type Index struct{ marks []mark }

// Load reads the index of a log. rotatedAt is the modification time of the rotated file in Unix
// nanoseconds, or 0 if there is none. A damaged index is used up to the damage.
func Load(log string, rotatedAt int64) (x Index) {
	f, err := os.OpenFile(log+suffix, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a named pipe would block
	if err != nil {
		return x
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, headerBytes+maxMarks*markBytes))
	if err != nil || len(data) < headerBytes || int64(binary.LittleEndian.Uint64(data)) != rotatedAt {
		return x
	}
	for data = data[headerBytes:]; len(data) >= markBytes; data = data[markBytes:] {
		m := mark{int64(binary.LittleEndian.Uint64(data)), int64(binary.LittleEndian.Uint64(data[8:]))}
		if len(x.marks) > 0 && m.End <= x.last().End {
			break
		}
		x.marks = append(x.marks, m)
	}
	return x
}

// At returns the time of the line that ends at the offset end, or the zero time if it is unknown.
// A line that the Recorder has not seen yet is new, so it gets modTime, the log's modification time.
func (x Index) At(end int64, modTime time.Time) time.Time {
	switch i := x.before(end); {
	case i < len(x.marks) && x.marks[i].UnixMillis != 0:
		return time.UnixMilli(x.marks[i].UnixMillis)
	case i == len(x.marks) && i > 0:
		return modTime
	}
	return time.Time{}
}

// before returns the number of marks that end before the offset.
func (x Index) before(offset int64) int {
	return sort.Search(len(x.marks), func(i int) bool { return x.marks[i].End >= offset })
}

func (x Index) last() mark { return x.marks[len(x.marks)-1] }

// A Recorder maintains the index of a log. It is not safe for concurrent use.
type Recorder struct {
	log   string
	index Index // its last mark ends at seen.size
	seen  state
	saved bool // the file equals index
}

// A state is the result of one look at a log. Times are in Unix nanoseconds.
type state struct{ size, modTime, rotatedAt int64 }

func stat(log string) (s state) {
	if info, err := os.Stat(log); err == nil && info.Mode().IsRegular() {
		s.size, s.modTime = info.Size(), filetime.Modified(info).UnixNano()
	}
	if info, err := os.Stat(log + ".1"); err == nil {
		s.rotatedAt = filetime.Modified(info).UnixNano()
	}
	return s
}

// NewRecorder continues the index of a log. Output that was written while no Recorder was running
// gets no time. NewRecorder writes nothing.
func NewRecorder(log string) *Recorder {
	r := &Recorder{log: log, seen: stat(log)}
	r.index = Load(log, r.seen.rotatedAt)
	n := r.index.before(r.seen.size + 1) // a power cut may have shortened the log
	if r.index.marks = r.index.marks[:n]; n == 0 || r.index.last().End < r.seen.size {
		r.index.marks = append(r.index.marks, mark{End: r.seen.size})
	}
	return r
}

// Record gives the log's modification time to the output since the last call. Call it soon after
// each write to the log, and both before and after a rotation.
func (r *Recorder) Record() error {
	was, now := r.seen, stat(r.log)
	if now == was && (r.saved || now == state{}) {
		return nil
	}
	r.seen = now
	marks, next := r.index.marks, mark{now.size, now.modTime / 1e6}
	switch rotated, shrunk := now.rotatedAt != was.rotatedAt, now.size < was.size; {
	case now == was:
		next = r.index.last()
	case rotated && shrunk:
		for i := range marks {
			marks[i].End -= was.size
		}
	case rotated: // by another goroutine, at an unknown position
		marks, next.UnixMillis = nil, 0
	case shrunk: // the program has emptied its log
		if marks = marks[:r.index.before(1)]; len(marks) == 0 || marks[len(marks)-1].End < 0 {
			marks = append(marks, mark{})
		}
	}
	r.saved = r.saved && now.rotatedAt == was.rotatedAt && now.size >= was.size
	switch n := len(marks) - 1; {
	case n < 0:
		marks = append(marks, next)
	case marks[n].End == next.End && next.End == 0: // the log is empty, and the mark belongs to the rotated file
	case marks[n].End == next.End, marks[n].UnixMillis/1000 == next.UnixMillis/1000: // one mark per second
		marks[n] = next
	default:
		marks = append(marks, next)
	}
	if len(marks) > maxMarks {
		marks = slices.Delete(marks, 0, maxMarks/2-1)
		marks[0].UnixMillis, r.saved = 0, false
	}
	r.index.marks = marks
	if r.saved = r.saved && r.writeLast() == nil; r.saved {
		return nil
	}
	err := r.writeAll()
	if r.saved = err == nil; !r.saved {
		_ = os.Remove(r.log + suffix) // an outdated index would give wrong times; err has the cause
	}
	return err
}

func appendMark(data []byte, m mark) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(data, uint64(m.End)), uint64(m.UnixMillis))
}

func (r *Recorder) writeLast() error {
	f, err := os.OpenFile(r.log+suffix, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(appendMark(nil, r.index.last()), headerBytes+int64(len(r.index.marks)-1)*markBytes)
	return errors.Join(err, f.Close())
}

func (r *Recorder) writeAll() error {
	data := binary.LittleEndian.AppendUint64(nil, uint64(r.seen.rotatedAt))
	for _, m := range r.index.marks {
		data = appendMark(data, m)
	}
	temp := r.log + suffix + ".new"
	if err := os.WriteFile(temp, data, 0o640); err != nil {
		return err
	}
	return os.Rename(temp, r.log+suffix)
}
