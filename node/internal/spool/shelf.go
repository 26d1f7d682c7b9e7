package spool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// maxSpools are held at once; for one more the oldest goes.
	maxSpools = 2
	// kept is how long one is held that nobody asks for.
	kept = 30 * time.Minute
	// patience is how long a request waits for a spool that is being filled.
	patience = time.Second
	// fillTime bounds the commands that fill one.
	fillTime = 10 * time.Minute
	// MinPieceBytes and MaxPieceBytes bound a piece, but for the last.
	MinPieceBytes, MaxPieceBytes = 1 << 10, 256 << 10
	// Format is that of Request and Piece between members.
	Format = 1
)

// A Request asks for a piece of a machine's evidence. The first, with Offset 0, has it gathered.
type Request struct {
	Format uint `cbor:"0,keyasint" json:"-"`
	// Node is whom to ask; empty is this machine.
	Node string `cbor:"-" json:"node,omitempty"`
	// Of asks this machine for what it knows of another member, in place of its own logs and metrics.
	Of string `cbor:"-" json:"of,omitempty"`
	// Seal, in place of all else, has this machine sign the list with this digest as evidence.Collected.
	Seal string `cbor:"-" json:"seal,omitempty"`
	// ID is a random word, the same for all pieces.
	ID string `cbor:"1,keyasint" json:"id"`
	// Offset and Bytes say which piece. Asking for the one at the end frees the machine of all.
	Offset int64 `cbor:"2,keyasint" json:"offset"`
	Bytes  int64 `cbor:"3,keyasint" json:"bytes"`
}

// A Piece is a part of the stream that package evidence reads.
type Piece struct {
	Format uint   `cbor:"0,keyasint" json:"-"`
	Schema string `cbor:"-" json:"schema"`
	Data   []byte `cbor:"1,keyasint" json:"data"`
	// Total is the length of the stream; 0 while it is gathered: ask again.
	Total int64 `cbor:"2,keyasint" json:"total"`
	// Gone says that the machine no longer has it, for it was started anew: begin again.
	Gone bool `cbor:"3,keyasint" json:"gone,omitempty"`
	// Refusal is why the machine gives none.
	Refusal string `cbor:"4,keyasint" json:"-"`
}

// A Fill writes a stream to put, which is that of evidence.NewWriter.
type Fill func(ctx context.Context, put func(frame []byte, vital bool) error) error

// A Shelf holds the spools of a node. Its zero value is ready and costs nothing; it is safe for concurrent use.
type Shelf struct {
	mu      sync.Mutex // guards held and closed; never held over I/O
	held    []*held    // oldest first
	closed  bool
	keepers sync.WaitGroup
}

type held struct {
	spool
	id     string
	drop   context.CancelFunc
	filled chan struct{} // closed when spool and err may be read
	err    error
	used   chan struct{} // of depth 1: somebody has asked for it
}

// Piece answers a request. What is not held yet is made by fill, beside it, with a file in dir if need be.
func (s *Shelf) Piece(ctx context.Context, q *Request, dir string, fill Fill) (*Piece, error) {
	if len(q.ID) < 8 || len(q.ID) > 64 {
		return nil, errors.New("want an id of 8 to 64 random characters")
	}
	p := &Piece{Format: Format}
	h := s.find(q, dir, fill)
	if p.Gone = h == nil; p.Gone {
		return p, nil
	}
	select {
	case h.used <- struct{}{}:
	default:
	}
	wait := time.NewTimer(patience)
	defer wait.Stop()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-wait.C:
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

// find is the spool of a request, a new one if it is the first; else nil.
func (s *Shelf) find(q *Request, dir string, fill Fill) *held {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.held, func(h *held) bool { return h.id == q.ID }); i >= 0 {
		return s.held[i]
	}
	if q.Offset != 0 || s.closed {
		return nil
	}
	if len(s.held) == maxSpools {
		s.held[0].drop()
		s.held = slices.Delete(s.held, 0, 1)
	}
	ctx, drop := context.WithCancel(context.Background()) // it outlives the request; Close ends it
	h := &held{spool: spool{dir: dir}, id: q.ID, drop: drop, filled: make(chan struct{}), used: make(chan struct{}, 1)}
	s.held = append(s.held, h)
	s.keepers.Go(func() { s.keep(ctx, h, fill) })
	return h
}

// keep fills a spool, and frees it when it is dropped or forgotten.
func (s *Shelf) keep(ctx context.Context, h *held, fill Fill) {
	defer h.close()
	defer s.remove(h)
	within, cancel := context.WithTimeout(ctx, fillTime)
	h.err = fill(within, func(frame []byte, vital bool) error {
		if err := ctx.Err(); err != nil && !vital {
			return err
		}
		return h.put(frame, vital)
	})
	cancel()
	close(h.filled)
	for idle := time.NewTimer(kept); ; idle.Reset(kept) {
		select {
		case <-h.used:
		case <-idle.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (s *Shelf) remove(h *held) {
	h.drop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = slices.DeleteFunc(s.held, func(other *held) bool { return other == h })
}

// Close frees all, and takes no more.
func (s *Shelf) Close() {
	s.mu.Lock()
	s.closed = true
	for _, h := range s.held {
		h.drop()
	}
	s.mu.Unlock()
	s.keepers.Wait()
}
