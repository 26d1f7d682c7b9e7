package preserved

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"time"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// A piece has firstPiece bytes, twice as many after one that came within quick, and a quarter after one
	// that did not come: each must cross the link in the time of one call.
	firstPiece, leastPiece, mostPiece = 16 << 10, 1 << 10, 256 << 10
	quick                             = time.Second
	// pause is the time before a piece is asked for again.
	pause = time.Second
	// gatherTime is how long a machine may take to gather its files; it gives up after ten minutes.
	gatherTime = 11 * time.Minute
	// beginnings is how often a fetch begins, when the machine is started anew meanwhile.
	beginnings = 4
)

// A Fetch brings one machine's stream over a link that may break.
type Fetch struct {
	Ask func(context.Context, *node.EvidenceRequest) (*node.EvidencePiece, error)
	// Again says whether to go on after an error of Ask: the machine has been silent for so long, and has or has not answered before.
	Again func(err error, silent time.Duration, heard bool) bool
	// Progress is told how many bytes of how many have come.
	Progress func(done, total int64)

	// Request is the word with which the bytes were asked for that To has written, and Bytes their number.
	Request string
	Bytes   int64
}

// To writes the stream that q asks for into a file. After an error that has what came until then.
func (f *Fetch) To(ctx context.Context, file *os.File, q node.EvidenceRequest) error {
	q.ID, q.Bytes = rand.Text(), firstPiece
	heard, begun := false, 1
	for last, began := time.Now(), time.Now(); ; {
		asked := time.Now()
		p, err := f.Ask(ctx, &q)
		if err == nil {
			heard, last = true, time.Now()
		}
		switch {
		case err != nil:
			if ctx.Err() != nil || !f.Again(err, time.Since(last), heard) {
				return err
			}
			q.Bytes = max(q.Bytes/4, leastPiece)
		case p.Gone:
			if begun++; begun > beginnings {
				return errors.New("it was started anew again and again")
			}
			q.ID, q.Offset, began = rand.Text(), 0, time.Now()
			continue
		case p.Total == 0:
			if time.Since(began) > gatherTime {
				return errors.New("it does not finish gathering its files")
			}
		default:
			if err := f.take(file, &q, p); err != nil {
				return err
			}
			if f.Progress(q.Offset, p.Total); q.Offset == p.Total {
				f.free(ctx, &q)
				return nil
			}
			if time.Since(asked) < quick {
				q.Bytes = min(2*q.Bytes, mostPiece)
			}
			continue
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause - time.Since(asked)):
		}
	}
}

func (f *Fetch) take(file *os.File, q *node.EvidenceRequest, p *node.EvidencePiece) error {
	end := q.Offset + int64(len(p.Data))
	if len(p.Data) == 0 || end > p.Total || p.Total > evidence.MaxStreamBytes {
		return errors.New("it has sent something else than its files")
	}
	if _, err := file.WriteAt(p.Data, q.Offset); err != nil {
		return err
	}
	q.Offset, f.Bytes, f.Request = end, end, q.ID
	return nil
}

// free tells the machine that all has come. If it does not hear that, it forgets by itself.
func (f *Fetch) free(ctx context.Context, q *node.EvidenceRequest) {
	ctx, cancel := context.WithTimeout(ctx, 2*quick)
	defer cancel()
	_, _ = f.Ask(ctx, q)
}

// Stream reads what To has written; nil if that is nothing.
func (f *Fetch) Stream(file *os.File) io.Reader {
	if f.Bytes == 0 {
		return nil
	}
	return io.NewSectionReader(file, 0, f.Bytes)
}
