package auditlog

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/health/forecast"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	defaultKeep = 3650 * 24 * time.Hour
	// By default the log may fill 1/diskShare of the disk. It leaves 1/spareShare of the disk free.
	diskShare, spareShare = 20, 10
)

// A budget decides how large the log may be.
type budget struct {
	size int64 // see Config.Size
	disk func(dir string) (free, total int64, err error)
	// held is the size of the log when the disk became too full, or 0. The log then stops growing. It
	// does not shrink, because a program that fills the disk must not erase the records about itself.
	held int64
}

// limit returns the size limit of the log in dir, whose present size is used.
func (b *budget) limit(dir string, used int64) (int64, error) {
	free, total, err := b.disk(dir)
	if err != nil {
		return 0, err
	}
	room := used + free - total/spareShare
	if room >= max(used, b.held) {
		b.held = 0
	} else if b.held == 0 {
		b.held = used
	}
	return min(cmp.Or(b.size, max(total/diskShare, audit.MaxBytes)), max(room, b.held, audit.MaxBytes)), nil
}

// A retention describes how far back the log reaches, and how fast it grows. It is immutable.
type retention struct {
	segment     uint64 // the newest segment when the fields below used and limit were measured
	used, limit int64
	oldest      time.Time // when the oldest segment was opened
	// The log has grown by added bytes since the time since.
	added int64
	since time.Time
}

// publishRetention updates the input of Shortage after a write. It reads files only once per segment.
func (r *Recorder) publishRetention(now time.Time, root manifest.Digest) {
	s := &r.segments
	if was := r.retention.Load(); was != nil && was.segment == s.number && was.used <= s.used {
		next := *was
		next.used, next.limit, next.added = s.used, s.limit, was.added+s.used-was.used
		r.retention.Store(&next)
		return
	}
	next, err := s.measure(now, root)
	if err != nil {
		r.cfg.Log.Warn("cannot measure the growth of the audit log", "err", err)
		return
	}
	r.retention.Store(next)
}

func (s *segmentStore) measure(now time.Time, root manifest.Digest) (*retention, error) {
	out := &retention{segment: s.number, used: s.used, limit: s.limit, oldest: now, since: now}
	all, err := s.list()
	if err != nil {
		return nil, err
	}
	for _, g := range all {
		if at, ok, err := s.openedAt(g.number, root); err != nil {
			return nil, err
		} else if ok {
			out.oldest = at
			break
		}
	}
	for _, g := range slices.Backward(all) {
		at, ok, err := s.openedAt(g.number, root)
		if err != nil {
			return nil, err
		}
		if out.added += g.bytes; ok {
			out.since = at
		}
		if now.Sub(out.since) >= forecast.Window {
			break
		}
	}
	return out, nil
}

// Shortage returns a warning if the log will soon delete records that are younger than Config.Keep, or
// already does. Otherwise it returns "". A robot does not warn if a base station also records.
func (r *Recorder) Shortage(v *verified.View) string {
	if r == nil || !shouldRecord(v) {
		return ""
	}
	isBase := func(m member.Member) bool { return m.Role == member.Base && !m.Revoked }
	t := r.retention.Load()
	if t == nil || v.Me().Role == member.Robot && slices.ContainsFunc(v.Roster.Members, isBase) {
		return ""
	}
	now := v.Now()
	u := forecast.Usage{What: "the audit log", Used: t.used, Limit: t.limit, InBytes: true, Added: t.added, Period: now.Sub(t.since)}
	if !u.Soon() || now.Sub(t.oldest)+u.TimeLeft() >= cmp.Or(r.cfg.Keep, defaultKeep) {
		return ""
	}
	u.Effect = "its oldest records are deleted, starting with those of " + t.oldest.UTC().Format(time.DateOnly)
	return u.String()
}
