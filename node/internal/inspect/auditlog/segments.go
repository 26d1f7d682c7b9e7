package auditlog

import (
	"context"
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
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
)

// minGrowth and maxGrowth bound how many bytes are appended to an audit log segment before it is
// closed. A new segment starts with copies of the records that are still current. It may then grow
// by three times their size, within these bounds, so that copies take a quarter of the space. The
// upper bound exists because clients download whole segments.
const minGrowth, maxGrowth = 256 << 10, 4 << 20

// A segmentStore manages the segment files, which are append-only. If a power cut or a full disk
// leaves a segment's end unreadable, that segment is kept unchanged and a new one is started.
type segmentStore struct {
	dir       string
	budget    budget
	minGrowth int64 // the minimum growth of one segment

	used, limit int64 // the size of all segments, and its limit at the last trim

	number    uint64          // number of the newest segment
	last      manifest.Digest // digest of its last complete record
	remaining int64           // bytes by which it may still grow; appends need a positive value
}

type segment struct {
	number uint64
	bytes  int64
}

func (s *segmentStore) path(number uint64) string {
	return filepath.Join(s.dir, fmt.Sprintf("%010d", number))
}

// list returns the segments, oldest first.
func (s *segmentStore) list() (all []segment, err error) {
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
func (s *segmentStore) read(number uint64, offset, n int64) ([]byte, error) {
	f, err := os.Open(s.path(number))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, offset, n))
}

// parseOpening returns a segment's opening record. The result ok is false if the segment has no
// opening record, or if that record belongs to another swarm.
func parseOpening(all []audit.Record, root manifest.Digest) (o audit.Opening, ok bool) {
	ok = len(all) > 0 && all[0].Kind == audit.Opened && canonical.DecodeFormat(all[0].Data, audit.MaxOpeningBytes, "audit", audit.Format, &o) == nil
	return o, ok && o.Root == root
}

// resume returns the records of the newest segment and the number of unreadable bytes at its end.
func (s *segmentStore) resume(root manifest.Digest) (all []audit.Record, unreadable int, err error) {
	there, err := s.list()
	if len(there) == 0 {
		return nil, 0, err
	}
	s.number = there[len(there)-1].number
	data, err := s.read(s.number, 0, audit.MaxBytes)
	all, s.last, unreadable = audit.Parse(data)
	o, ours := parseOpening(all, root)
	if !ours {
		return nil, unreadable, errors.Join(err, durable.Sweep(s.dir))
	}
	if err == nil && unreadable == 0 && o.Carried < uint(len(all)) {
		carried, _ := encode(manifest.Digest{}, all[:1+o.Carried])
		s.remaining = s.growth(len(carried)) + int64(len(carried)-len(data))
	}
	return all, unreadable, errors.Join(err, durable.Sweep(s.dir))
}

func (s *segmentStore) growth(carried int) int64 {
	return max(s.minGrowth, min(3*int64(carried), maxGrowth))
}

func encode(last manifest.Digest, all []audit.Record) (data []byte, _ manifest.Digest) {
	for _, r := range all {
		data, last = audit.Append(data, last, r)
	}
	return data, last
}

// add appends records to the newest segment and syncs it.
func (s *segmentStore) add(all []audit.Record) error {
	data, last := encode(s.last, all)
	f, err := os.OpenFile(s.path(s.number), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = f.Write(data)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		s.remaining = 0
		return err
	}
	s.last, s.remaining = last, s.remaining-int64(len(data))
	if s.used += int64(len(data)); s.used <= s.limit { // listing thousands of segments is expensive
		return nil
	}
	return s.trim()
}

// begin atomically creates the next segment.
func (s *segmentStore) begin(now time.Time, o audit.Opening, carried []audit.Record) error {
	o.Format, o.Number, o.Previous, o.Carried = audit.Format, s.number+1, s.last, uint(len(carried))
	data, last := encode(manifest.Digest{}, append([]audit.Record{{Kind: audit.Opened, Time: now, Data: canonical.Encode(o)}}, carried...))
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if err := errors.Join(durable.SyncDir(filepath.Dir(s.dir)), durable.WriteFile(s.path(o.Number), data, 0o600)); err != nil {
		return err
	}
	s.number, s.last, s.remaining = o.Number, last, s.growth(len(data))
	return s.trim()
}

// trim removes the oldest segments while the size or count limit is exceeded.
func (s *segmentStore) trim() error {
	all, err := s.list()
	if err != nil {
		return err
	}
	s.used = sizeOf(all)
	if s.limit, err = s.budget.limit(s.dir, s.used); err != nil {
		return err
	}
	count := audit.MaxSegments * (1 + (s.limit-1)/audit.MaxBytes)
	for ; err == nil && len(all) > 1 && (s.used > s.limit || int64(len(all)) > count); all = all[1:] {
		s.used, err = s.used-all[0].bytes, os.Remove(s.path(all[0].number))
	}
	return err
}

func sizeOf(all []segment) int64 {
	return lists.Sum(all, func(g segment) int64 { return g.bytes })
}

// openedAt returns the time at which a segment was opened. The result ok is false if the segment is
// damaged, or belongs to another swarm.
func (s *segmentStore) openedAt(number uint64, root manifest.Digest) (at time.Time, ok bool, err error) {
	data, err := s.read(number, 0, audit.MaxOpeningBytes)
	first, _, _ := audit.Parse(data)
	if _, ok = parseOpening(first, root); ok {
		at = first[0].Time
	}
	return at, ok, err
}

// covering returns the number of this swarm's newest segment that was opened no later than the
// given time. If all segments were opened later, it returns the oldest. If this swarm has no
// segment, it returns 0.
func (s *segmentStore) covering(root manifest.Digest, at time.Time) (number uint64, err error) {
	all, err := s.list()
	for i := len(all) - 1; i >= 0 && err == nil; i-- {
		var opened time.Time
		var ours bool
		if opened, ours, err = s.openedAt(all[i].number, root); ours {
			if number = all[i].number; !opened.After(at) {
				break
			}
		}
	}
	return number, err
}

// ReadPage returns the requested page of the audit log. If reading fails, the returned page holds
// the reason. If the node is recording, a request for the first page includes all events up to now.
func (r *Recorder) ReadPage(ctx context.Context, q *audit.Request) *audit.Page {
	p := &audit.Page{Format: audit.Format}
	var err error
	if q.Segment != 0 {
		p.Data, err = r.segments.read(q.Segment, int64(min(q.Offset, audit.MaxBytes)), audit.MaxPageBytes)
	} else {
		done := make(chan error, 1)
		select {
		case r.requests <- func() { done <- r.first(time.UnixMilli(q.At), p) }:
			err = <-done
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		return &audit.Page{Format: audit.Format, Refusal: "cannot read the audit log: " + err.Error()}
	}
	return p
}

func (r *Recorder) first(at time.Time, p *audit.Page) error {
	r.documentsChecked = false
	r.write(true)
	v := r.cfg.View()
	number, err := r.segments.covering(v.Root, at)
	if err != nil || number == 0 {
		return err
	}
	data, err := r.segments.read(number, 0, audit.MaxBytes)
	p.Head = audit.Head{Segment: number, Bytes: uint64(len(data)), Sum: manifest.Sum(data), Time: v.Now().UnixMilli()}
	p.Signature, p.Data = audit.Recorded.Sign(r.cfg.Key, p.Head.Digest()), data[:min(len(data), audit.MaxPageBytes)]
	return err
}
