// Package logruns records which release wrote which part of a program's log file.
//
// All releases of a component append to one log. The index beside it, LOG.runs, is a JSON array with
// the positions at which the last few releases started. It is not synced.
package logruns

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	suffix = ".runs"
	// maxRuns limits an index. At the limit, the oldest run is dropped.
	maxRuns       = 8
	maxIndexBytes = 4 << 10
	// checkedBytes is how much of the log before a position identifies it.
	checkedBytes = 1 << 10
)

// A run is the output of one release, including its restarts. It ends where the next run starts.
type run struct {
	Release manifest.Digest `json:"release"`
	At      int64           `json:"at"`
	// Sum is the checksum of the bytes before At. It differs after the log was rotated or truncated.
	Sum uint32 `json:"sum"`
}

func (r run) isIn(log io.ReaderAt) bool {
	sum, err := sumBefore(log, r.At)
	return err == nil && sum == r.Sum
}

func sumBefore(log io.ReaderAt, at int64) (uint32, error) {
	if at <= 0 {
		return 0, nil
	}
	data := make([]byte, min(at, checkedBytes))
	_, err := log.ReadAt(data, at-int64(len(data)))
	return crc32.ChecksumIEEE(data), err
}

// load returns nil if the index is missing or damaged.
func load(log string) (runs []run) {
	data, err := bounded.ReadHead(log+suffix, maxIndexBytes)
	if err != nil || json.Unmarshal(data, &runs) != nil {
		return nil
	}
	return runs
}

// Record notes that a release writes to the log from the offset at on. If it fails, it removes the index,
// which would attribute that output to the previous release.
func Record(log string, release manifest.Digest, at int64) error {
	runs := load(log)
	if len(runs) > 0 && runs[len(runs)-1].Release == release {
		return nil
	}
	err := save(log, append(runs[max(0, len(runs)-maxRuns+1):], run{Release: release, At: at}))
	if err != nil {
		return errors.Join(err, os.RemoveAll(log+suffix))
	}
	return nil
}

// save completes the last run with its checksum, and writes the index.
func save(log string, runs []run) error {
	in, err := os.Open(log)
	if err != nil {
		return err
	}
	defer in.Close()
	last := &runs[len(runs)-1]
	if last.Sum, err = sumBefore(in, last.At); err != nil {
		return err
	}
	data, err := json.Marshal(runs)
	if err != nil {
		return err
	}
	temp := log + suffix + ".new"
	if err := os.WriteFile(temp, data, 0o640); err != nil {
		return err
	}
	return os.Rename(temp, log+suffix)
}

// IsLatest reports whether release is the last one that was started.
func IsLatest(log string, release manifest.Digest) bool {
	runs := load(log)
	return len(runs) > 0 && runs[len(runs)-1].Release == release
}

// Find returns the range [from, to) of a release's latest run in the log, whose content and size are given.
// The range is empty if the release has not been started, or if its output has left the file. known is
// false if the log has no index.
func Find(log string, content io.ReaderAt, size int64, release manifest.Digest) (from, to int64, known bool) {
	runs := load(log)
	to = size
	for i, r := range slices.Backward(runs) {
		if r.Release != release {
			continue
		}
		if i+1 < len(runs) {
			if !runs[i+1].isIn(content) {
				break
			}
			to = min(max(runs[i+1].At, 0), size)
		}
		if r.isIn(content) { // otherwise the file was emptied during the run
			from = min(max(r.At, 0), to)
		}
		return from, to, true
	}
	return 0, 0, len(runs) > 0
}
