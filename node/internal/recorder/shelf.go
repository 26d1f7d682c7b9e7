package recorder

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
)

// A segment is left when it has grown by three times what was carried into it, so that copies take a quarter of the
// space; but by leastGrowth at least and mostGrowth at most, for it is fetched whole.
const leastGrowth, mostGrowth = 256 << 10, 4 << 20

// A shelf is the files of the segments. No byte of them is ever changed: one whose end cannot be read, after
// a power cut or a full disk, stays as it is, and the next one begins.
type shelf struct {
	dir         string
	most, least int64 // bytes of all, and of a segment's growth

	number uint64          // of the newest segment
	last   manifest.Digest // of its last whole record
	room   int64           // by how much it may grow; nothing is appended unless this is above 0
}

type segment struct {
	number uint64
	bytes  int64
}

func (s *shelf) path(number uint64) string { return filepath.Join(s.dir, fmt.Sprintf("%010d", number)) }

// list has the oldest first.
func (s *shelf) list() (all []segment, err error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		number, bad := strconv.ParseUint(e.Name(), 10, 64)
		if info, gone := e.Info(); bad == nil && gone == nil {
			all = append(all, segment{number, info.Size()})
		}
	}
	return all, err
}

// read returns up to n bytes of a segment.
func (s *shelf) read(number uint64, offset, n int64) ([]byte, error) {
	f, err := os.Open(s.path(number))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, offset, n))
}

// opening is that of a segment's records, if they have one that is of this swarm.
func opening(all []audit.Record, root manifest.Digest) (o audit.Opening, ok bool) {
	ok = len(all) > 0 && all[0].Kind == audit.Opened && canonical.DecodeFormat(all[0].Data, audit.MaxOpeningBytes, "audit", audit.Format, &o) == nil
	return o, ok && o.Root == root
}

// resume returns the records of the newest segment, and how many of its bytes are none.
func (s *shelf) resume(root manifest.Digest) (all []audit.Record, unreadable int, err error) {
	there, err := s.list()
	if len(there) == 0 {
		return nil, 0, err
	}
	s.number = there[len(there)-1].number
	data, err := s.read(s.number, 0, audit.MaxBytes)
	all, s.last, unreadable = audit.Parse(data)
	o, ours := opening(all, root)
	if !ours {
		return nil, unreadable, errors.Join(err, durable.Sweep(s.dir))
	}
	if err == nil && unreadable == 0 && o.Carried < uint(len(all)) {
		carried, _ := encode(manifest.Digest{}, all[:1+o.Carried])
		s.room = s.growth(len(carried)) + int64(len(carried)-len(data))
	}
	return all, unreadable, errors.Join(err, durable.Sweep(s.dir))
}

func (s *shelf) growth(carried int) int64 { return max(s.least, min(3*int64(carried), mostGrowth)) }

func encode(last manifest.Digest, all []audit.Record) (data []byte, _ manifest.Digest) {
	for _, r := range all {
		data, last = audit.Append(data, last, r)
	}
	return data, last
}

// add appends records to the newest segment, and returns when they are on the disk.
func (s *shelf) add(all []audit.Record) error {
	data, last := encode(s.last, all)
	f, err := os.OpenFile(s.path(s.number), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = f.Write(data)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		s.room = 0
		return err
	}
	s.last, s.room = last, s.room-int64(len(data))
	return s.trim()
}

// begin starts the next segment, whole or not at all.
func (s *shelf) begin(now time.Time, o audit.Opening, carried []audit.Record) error {
	o.Format, o.Number, o.Previous, o.Carried = audit.Format, s.number+1, s.last, uint(len(carried))
	data, last := encode(manifest.Digest{}, append([]audit.Record{{Kind: audit.Opened, Time: now, Data: canonical.Encode(o)}}, carried...))
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if err := errors.Join(durable.SyncDir(filepath.Dir(s.dir)), durable.WriteFile(s.path(o.Number), data, 0o600)); err != nil {
		return err
	}
	s.number, s.last, s.room = o.Number, last, s.growth(len(data))
	return s.trim()
}

// trim removes the oldest segments of too many.
func (s *shelf) trim() error {
	all, err := s.list()
	var sum int64
	for _, g := range all {
		sum += g.bytes
	}
	for ; err == nil && len(all) > 1 && (sum > s.most || len(all) > audit.MaxSegments); all = all[1:] {
		sum, err = sum-all[0].bytes, os.Remove(s.path(all[0].number))
	}
	return err
}

// covering is the last segment of the swarm that was opened by a time, or else its oldest; 0 is none.
func (s *shelf) covering(root manifest.Digest, at time.Time) (number uint64, err error) {
	all, err := s.list()
	for i := len(all) - 1; i >= 0 && err == nil; i-- {
		var data []byte
		data, err = s.read(all[i].number, 0, audit.MaxOpeningBytes)
		first, _, _ := audit.Parse(data)
		if _, ours := opening(first, root); ours {
			if number = all[i].number; !first[0].Time.After(at) {
				break
			}
		}
	}
	return number, err
}
