package adversary

import (
	"bufio"
	"bytes"
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A server is the adversary's end of one transfer. It claims to have every piece.
type server struct {
	v *adversary
	s *p2p.Stream
	b *bundle.Bundle
	m *manifest.Manifest
}

// servePieces returns a setup function that makes an adversary serve image pieces. A fraction of
// the requests, Lie.Rate, goes to the faulty handler given as wrong. The remaining requests get
// correct responses.
func servePieces(wrong func(*server, wire.Ask) error) func(*adversary) {
	return func(v *adversary) {
		v.bulk.Handle(artifacts.Protocol, func(ctx context.Context, s *p2p.Stream) {
			if err := v.serve(s, wrong); err != nil && ctx.Err() == nil {
				v.Node.Log.Debug("malicious transfer ended", "err", err)
			}
			_ = s.Close() // the peer has finished or disconnected
		})
	}
}

func (v *adversary) serve(s *p2p.Stream, wrong func(*server, wire.Ask) error) error {
	r := wire.NewReader(bufio.NewReader(s))
	first, err := r.Read()
	if err != nil {
		return err
	}
	hello, ok := first.(wire.Hello)
	if !ok {
		return fmt.Errorf("received %T instead of a hello", first)
	}
	b, m, err := v.World.Image(hello.Manifest)
	if err != nil {
		return err
	}
	defer func() { _ = b.Close() }() // read-only
	all := manifest.NewBitmap(len(m.Pieces()))
	for i := range m.Pieces() {
		all = all.With(i)
	}
	if err := wire.Write(s, wire.Hello{Format: wire.Format, Manifest: m.Digest(), Have: all}); err != nil {
		return err
	}
	for {
		f, err := r.Read()
		if err != nil {
			return err
		}
		a, ok := f.(wire.Ask)
		if !ok || int(a.Piece) >= len(m.Pieces()) {
			continue
		}
		answer := honest
		if v.shouldLie() {
			answer = wrong
		}
		if err := answer(&server{v, s, b, m}, a); err != nil {
			return err
		}
	}
}

// chunks sends the requested chunks. The function given as bend may modify each chunk before it is
// sent.
func (s *server) chunks(a wire.Ask, bend func([]byte) []byte) error {
	for _, k := range a.Chunks.All() {
		n := s.m.Pieces()[a.Piece].First + k
		if n >= len(s.m.Chunks) {
			return fmt.Errorf("chunk %d is missing", n)
		}
		data, err := s.b.ReadChunk(s.m.Chunks[n])
		if err != nil {
			return err
		}
		if err := wire.Write(s.s, wire.Data{Chunk: uint32(n), Bytes: bend(data)}); err != nil {
			return err
		}
	}
	return wire.Write(s.s, wire.Sent{Piece: a.Piece})
}

func honest(s *server, a wire.Ask) error {
	return s.chunks(a, func(b []byte) []byte { return b })
}

// corrupt flips one bit in each chunk.
func corrupt(s *server, a wire.Ask) error {
	return s.chunks(a, func(b []byte) []byte {
		b = bytes.Clone(b)
		b[len(b)/2] ^= 1
		return b
	})
}

// stall never responds.
func stall(*server, wire.Ask) error { return nil }

// refuse refuses a piece that the server has advertised.
func refuse(s *server, a wire.Ask) error { return wire.Write(s.s, wire.Refuse{Piece: a.Piece}) }
