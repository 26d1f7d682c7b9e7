package incident

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// The piece size starts at firstPiece bytes. It doubles after a response within quick, and is
	// divided by four after a failure, because each piece must arrive within the timeout of one
	// call.
	firstPiece, minPiece, maxPiece = 16 << 10, 1 << 10, 256 << 10
	quick                          = time.Second
	// retryDelay is the minimum interval between requests for the same piece.
	retryDelay = time.Second
	// gatherTime is how long a machine may take to gather its files. The machine itself gives up
	// after ten minutes.
	gatherTime = 11 * time.Minute
	// maxAttempts limits how often a download starts, because it starts over when the machine
	// restarts.
	maxAttempts = 4
)

// A Download downloads one machine's evidence stream over an unreliable link.
type Download struct {
	Call func(context.Context, *node.EvidenceRequest) (*node.EvidencePiece, error)
	// ShouldRetry reports whether to retry after a failed request. silent is the time since the last
	// response, and heard is whether the machine has responded at all.
	ShouldRetry func(err error, silent time.Duration, heard bool) bool
	// Progress is called with the received and the total number of bytes.
	Progress func(done, total int64)

	// RequestID is the ID of the request whose data was written to the file, and Bytes is the length
	// of that data.
	RequestID string
	Bytes     int64
}

// Run downloads the stream that q requests into file. After an error, the file holds the data
// received so far.
func (f *Download) Run(ctx context.Context, file *os.File, q node.EvidenceRequest) error {
	q.ID, q.Bytes = rand.Text(), firstPiece
	heard, begun := false, 1
	for last, began := time.Now(), time.Now(); ; {
		asked := time.Now()
		p, err := f.Call(ctx, &q)
		if err == nil {
			heard, last = true, time.Now()
		}
		switch {
		case err != nil:
			if ctx.Err() != nil || !f.ShouldRetry(err, time.Since(last), heard) {
				return err
			}
			q.Bytes = max(q.Bytes/4, minPiece)
		case p.Gone:
			if begun++; begun > maxAttempts {
				return errors.New("the node restarted too often during the download")
			}
			q.ID, q.Offset, began = rand.Text(), 0, time.Now()
			continue
		case p.Total == 0:
			if time.Since(began) > gatherTime {
				return errors.New("timed out while the node was collecting its files")
			}
		default:
			if err := f.writePiece(file, &q, p); err != nil {
				return err
			}
			if f.Progress(q.Offset, p.Total); q.Offset == p.Total {
				f.acknowledge(ctx, &q)
				return nil
			}
			if time.Since(asked) < quick {
				q.Bytes = min(2*q.Bytes, maxPiece)
			}
			continue
		}
		if !async.Sleep(ctx, retryDelay-time.Since(asked)) {
			return ctx.Err()
		}
	}
}

func (f *Download) writePiece(file *os.File, q *node.EvidenceRequest, p *node.EvidencePiece) error {
	end := q.Offset + int64(len(p.Data))
	if len(p.Data) == 0 || end > p.Total || p.Total > evidence.MaxStreamBytes {
		return errors.New("the node sent invalid data")
	}
	if _, err := file.WriteAt(p.Data, q.Offset); err != nil {
		return err
	}
	q.Offset, f.Bytes, f.RequestID = end, end, q.ID
	return nil
}

// acknowledge notifies the machine that the download is complete. If the message is lost, the
// machine discards the data after a timeout.
func (f *Download) acknowledge(ctx context.Context, q *node.EvidenceRequest) {
	ctx, cancel := context.WithTimeout(ctx, 2*quick)
	defer cancel()
	_, _ = f.Call(ctx, q)
}

// Stream returns a reader for the downloaded data, or nil if there is none.
func (f *Download) Stream(file *os.File) io.Reader {
	if f.Bytes == 0 {
		return nil
	}
	return io.NewSectionReader(file, 0, f.Bytes)
}
