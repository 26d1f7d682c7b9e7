package audited

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// maxAsked bounds the members that are asked, and maxEarlier the segments that are fetched for how things came about.
const maxAsked, maxEarlier = 32, 8

// A Collector fetches segments through the node of this machine.
type Collector struct {
	Ask func(context.Context, *audit.Request) (*audit.Page, error)
	// First are asked first, and then whoever has had a seat by what they have recorded, if Further.
	First   []member.Member
	Further bool
}

// Collect adds to a file that has its question, trust metadata and roster. A member that does not answer is no error.
func (c Collector) Collect(ctx context.Context, f *File) error {
	now, err := f.swarm()
	if err != nil {
		return err
	}
	asked := map[envelope.Key]bool{}
	for next := c.First; len(next) > 0; {
		var round []member.Member
		for _, m := range next {
			if !asked[m.Key] && len(asked) == maxAsked {
				f.Missing = append(f.Missing, fmt.Sprintf("%s was not asked, for %d others were", m.ID, maxAsked))
			} else if !asked[m.Key] {
				round, asked[m.Key] = append(round, m), true
			}
		}
		parts, errs := make([]*Part, len(round)), make([]error, len(round))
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
			f.Parts = append(f.Parts, *p)
			if c.Further {
				next = append(next, now.seatedIn(p)...)
			}
		}
	}
	c.earlier(ctx, f, now)
	return ctx.Err()
}

// seatedIn are today's members that have a seat anywhere in a segment.
func (s *swarm) seatedIn(p *Part) (out []member.Member) {
	w := s.read(envelope.Key{}, []*Part{p}, time.Time{})
	for _, m := range s.roster.Members {
		if w.seated[m.Key] && !m.Revoked {
			out = append(out, m)
		}
	}
	return out
}

// earlier adds the segments in which the robot came to run what it ran, from the recorder that the sheet follows.
func (c Collector) earlier(ctx context.Context, f *File, now *swarm) {
	sheet, err := f.Sheet()
	if err != nil { // whoever asks for the sheet is told
		return
	}
	m := now.roster.ByKey(sheet.followed.key)
	if m == nil {
		return
	}
	var have []uint64
	for _, p := range sheet.followed.parts {
		have = append(have, p.Head.Segment)
	}
	for _, at := range sheet.earlier[:min(len(sheet.earlier), maxEarlier)] {
		if !at.Before(sheet.followed.opened) {
			continue
		}
		if p, err := c.fetch(ctx, *m, at.UnixMilli(), have); err != nil {
			f.Missing = append(f.Missing, "how it came about: "+err.Error())
			return
		} else if p != nil {
			f.Parts, have = append(f.Parts, *p), append(have, p.Head.Segment)
		}
	}
}

// fetch returns the segment of a member that covers a time; nil if it is one of have. Errors name the member.
func (c Collector) fetch(ctx context.Context, m member.Member, at int64, have []uint64) (*Part, error) {
	page, err := c.Ask(ctx, &audit.Request{Node: string(m.ID), At: at})
	switch {
	case err != nil:
		return nil, err
	case page.Head.Segment == 0:
		return nil, fmt.Errorf("%s has no audit", m.ID)
	case page.Head.Bytes > min(audit.MaxBytes, MaxFileBytes/maxAsked):
		return nil, fmt.Errorf("%s offers more than a segment of an audit can be", m.ID)
	case slices.Contains(have, page.Head.Segment):
		return nil, nil
	}
	p := &Part{Head: page.Head, Signature: page.Signature, Data: page.Data}
	for uint64(len(p.Data)) < p.Head.Bytes && len(page.Data) == audit.MaxPageBytes {
		if page, err = c.Ask(ctx, &audit.Request{Node: string(m.ID), Segment: p.Head.Segment, Offset: uint64(len(p.Data))}); err != nil {
			return nil, err
		}
		p.Data = append(p.Data, page.Data...)
	}
	p.Data = p.Data[:min(uint64(len(p.Data)), p.Head.Bytes)] // it has grown meanwhile
	if key, err := p.signer(); err != nil || key != m.Key {
		return nil, errors.New(string(m.ID) + " has sent an audit that it has not signed")
	}
	return p, nil
}
