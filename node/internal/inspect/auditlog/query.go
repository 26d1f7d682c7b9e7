package auditlog

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/audit"
)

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
