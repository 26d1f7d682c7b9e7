package auditreport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// maxQueried limits the number of members that are queried. maxEarlier limits the number of older
// audit log segments that are fetched to explain how the robot got its releases.
const maxQueried, maxEarlier = 32, 8

// maxFetchedBytes bounds the segments of a File together. They share the bound, because each contains
// all changes of voters in its generation, which take tens of MiB after years of daily shifts.
const maxFetchedBytes = MaxFileBytes - 16<<20

// A Collector fetches audit segments through the local node.
type Collector struct {
	Request func(context.Context, *audit.Request) (*audit.Page, error)
	// First lists the members to query first. If FollowVoters is set, the collector also queries every
	// member that their records name as a voter.
	First        []member.Member
	FollowVoters bool

	fetched *atomic.Uint64 // the size of the segments so far, during Collect
}

// Collect downloads audit log segments from members and adds them to f. f must already contain the
// query, the trust metadata and the roster. A member that does not respond is listed in f.Missing
// and does not cause an error.
func (c Collector) Collect(ctx context.Context, f *File) error {
	now, err := f.swarm()
	if err != nil {
		return err
	}
	c.fetched = new(atomic.Uint64)
	queried := map[envelope.Key]bool{}
	for next := c.First; len(next) > 0; {
		var round []member.Member
		for _, m := range next {
			if !queried[m.Key] && len(queried) == maxQueried {
				f.Missing = append(f.Missing, fmt.Sprintf("%s was not queried: the limit of %d recorders was reached", m.ID, maxQueried))
			} else if !queried[m.Key] {
				round, queried[m.Key] = append(round, m), true
			}
		}
		parts, errs := make([]*Segment, len(round)), make([]error, len(round))
		var all sync.WaitGroup
		for i, m := range round {
			all.Go(func() { parts[i], errs[i] = c.fetch(ctx, m, f.At, nil) })
		}
		all.Wait()
		next = nil
		for i, p := range parts {
			if errs[i] != nil {
				f.Missing = append(f.Missing, errs[i].Error())
				continue
			}
			f.Segments = append(f.Segments, *p)
			if c.FollowVoters {
				next = append(next, now.votersIn(p)...)
			}
		}
	}
	c.fetchEarlier(ctx, f, now)
	return ctx.Err()
}

// votersIn returns the current members that were voters at any point in the segment p.
func (s *swarm) votersIn(p *Segment) []member.Member {
	w := s.read(envelope.Key{}, []*Segment{p}, time.Time{})
	return lists.Filter(s.roster.Members, func(m member.Member) bool { return w.voters[m.Key] && !m.Revoked })
}

// fetchEarlier adds to f the older audit log segments that show how the robot got its releases. It
// fetches them from the primary recorder, which is the member whose log the audit report is based
// on.
func (c Collector) fetchEarlier(ctx context.Context, f *File, now *swarm) {
	sheet, err := f.Sheet()
	if err != nil { // the caller gets this error from File.Sheet
		return
	}
	m := now.roster.ByKey(sheet.primary.key)
	if m == nil {
		return
	}
	have := lists.Map(sheet.primary.parts, func(p *Segment) uint64 { return p.Head.Segment })
	for _, at := range sheet.earlier[:min(len(sheet.earlier), maxEarlier)] {
		if !at.Before(sheet.primary.opened) {
			continue
		}
		if p, err := c.fetch(ctx, *m, at.UnixMilli(), have); err != nil {
			f.Missing = append(f.Missing, "cannot download the earlier history: "+err.Error())
			return
		} else if p != nil {
			f.Segments, have = append(f.Segments, *p), append(have, p.Head.Segment)
		}
	}
}

// fetch downloads the segment of m's audit log that covers the given time. The slice have lists the
// numbers of the segments that the caller already holds. If it includes that segment, fetch returns
// nil. Errors include the member's name.
func (c Collector) fetch(ctx context.Context, m member.Member, at int64, have []uint64) (*Segment, error) {
	page, err := c.Request(ctx, &audit.Request{Node: string(m.ID), At: at})
	switch {
	case err != nil:
		return nil, err
	case page.Head.Segment == 0:
		return nil, fmt.Errorf("%s has no audit log", m.ID)
	case page.Head.Bytes > audit.MaxBytes:
		return nil, fmt.Errorf("%s sent an audit log segment that exceeds the size limit", m.ID)
	case slices.Contains(have, page.Head.Segment):
		return nil, nil
	case c.fetched.Add(page.Head.Bytes) > maxFetchedBytes:
		return nil, fmt.Errorf("the audit log of %s was not downloaded: the records of the other recorders fill the size limit", m.ID)
	}
	p := &Segment{Head: page.Head, Signature: page.Signature, Data: page.Data}
	for uint64(len(p.Data)) < p.Head.Bytes && len(page.Data) == audit.MaxPageBytes {
		if page, err = c.Request(ctx, &audit.Request{Node: string(m.ID), Segment: p.Head.Segment, Offset: uint64(len(p.Data))}); err != nil {
			return nil, err
		}
		p.Data = append(p.Data, page.Data...)
	}
	p.Data = p.Data[:min(uint64(len(p.Data)), p.Head.Bytes)] // the segment may have grown during the download
	if key, err := p.signer(); err != nil || key != m.Key {
		return nil, errors.New(string(m.ID) + " sent an audit log without a valid signature")
	}
	return p, nil
}
