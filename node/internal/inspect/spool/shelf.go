package spool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// maxSpools limits the spools held at once. A further spool evicts the oldest.
	maxSpools = 2
	// idleTimeout is how long a spool is kept without requests.
	idleTimeout = 30 * time.Minute
	// fillWait is how long a request waits for a spool that is still being filled.
	fillWait = time.Second
	// fillTimeout limits the commands that fill a spool.
	fillTimeout = 10 * time.Minute
	// MinPieceBytes and MaxPieceBytes bound the requested size of a piece. The last piece may be
	// shorter.
	MinPieceBytes, MaxPieceBytes = 1 << 10, 256 << 10
	// Format is the wire format version of Request and Piece.
	Format = 1
)

// A Fill writes a stream through put, which is suitable for evidence.NewWriter.
type Fill func(ctx context.Context, put func(frame []byte, vital bool) error) error

// A Store holds the spools of a node. The zero value is ready to use and holds no resources. It is
// safe for concurrent use.
type Store struct {
	mu      sync.Mutex // guards entries and closed; never held across I/O
	entries []*entry   // oldest first
	closed  bool
	workers sync.WaitGroup
}

type entry struct {
	spool
	id     string
	drop   context.CancelFunc
	filled chan struct{} // closed once spool and err may be read
	err    error
	used   chan struct{} // capacity 1; signals a request, which resets the idle timer
}

// Piece returns the requested part of an archive. If the request is the first for that archive,
// Piece creates the archive by running the function fill in the background. If necessary, the
// archive is kept in a temporary file in dir.
func (s *Store) Piece(ctx context.Context, q *model.EvidenceRequest, dir string, fill Fill) (*model.EvidencePiece, error) {
	if len(q.ID) < 8 || len(q.ID) > 64 {
		return nil, errors.New("invalid request ID: expected 8 to 64 random characters")
	}
	p := &model.EvidencePiece{Format: Format}
	h := s.findOrStart(q, dir, fill)
	if p.Gone = h == nil; p.Gone {
		return p, nil
	}
	async.Signal(h.used)
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(fillWait):
		return p, nil
	case <-h.filled:
	}
	err := h.err
	if p.Total = h.size(); err == nil {
		p.Data, err = h.read(q.Offset, min(max(q.Bytes, MinPieceBytes), MaxPieceBytes))
	}
	if err != nil || q.Offset == p.Total {
		s.remove(h)
	}
	return p, err
}

// findOrStart returns the spool with the request's ID. If the ID is unknown and the request is for
// offset 0, it starts a new spool. If the ID is unknown and the offset is not 0, it returns nil.
func (s *Store) findOrStart(q *model.EvidenceRequest, dir string, fill Fill) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.entries, func(h *entry) bool { return h.id == q.ID }); i >= 0 {
		return s.entries[i]
	}
	if q.Offset != 0 || s.closed {
		return nil
	}
	if len(s.entries) == maxSpools {
		s.entries[0].drop()
		s.entries = slices.Delete(s.entries, 0, 1)
	}
	ctx, drop := context.WithCancel(context.Background()) // outlives the request; Close cancels it
	h := &entry{spool: spool{dir: dir}, id: q.ID, drop: drop, filled: make(chan struct{}), used: make(chan struct{}, 1)}
	s.entries = append(s.entries, h)
	s.workers.Go(func() { s.run(ctx, h, fill) })
	return h
}

// run fills a spool, and frees the spool once it has been dropped or has been idle for idleTimeout.
func (s *Store) run(ctx context.Context, h *entry, fill Fill) {
	defer h.close()
	defer s.remove(h)
	within, cancel := context.WithTimeout(ctx, fillTimeout)
	h.err = fill(within, func(frame []byte, vital bool) error {
		if err := ctx.Err(); err != nil && !vital {
			return err
		}
		return h.put(frame, vital)
	})
	cancel()
	close(h.filled)
	for idle := time.NewTimer(idleTimeout); ; idle.Reset(idleTimeout) {
		select {
		case <-h.used:
		case <-idle.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (s *Store) remove(h *entry) {
	h.drop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries = slices.DeleteFunc(s.entries, func(other *entry) bool { return other == h })
}

// Close frees all spools and rejects new ones.
func (s *Store) Close() {
	s.mu.Lock()
	s.closed = true
	for _, h := range s.entries {
		h.drop()
	}
	s.mu.Unlock()
	s.workers.Wait()
}
