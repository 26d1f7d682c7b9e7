package artifacts_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A relay tests node 1 between a scripted source and a downloader, both played by the test. The
// image is one piece of three chunks.
type relay struct {
	t      *testing.T
	im     *image
	source chan wire.Frame // nil closes the stream
	heard  chan wire.Frame
	s      artifacts.Stream
}

func withRelay(t *testing.T, test func(r relay)) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 3, func(_ int, c *artifacts.Config) { c.Seed = false })
		r := relay{t: t, im: newImage(3), source: make(chan wire.Frame), heard: make(chan wire.Frame, 16)}
		require.Len(t, r.im.m.Pieces(), 1)
		ctx, cancel := context.WithCancel(t.Context())
		actHostile(w.nodes[0], r.im, func(v *adversary, _ wire.Ask) bool {
			for {
				select {
				case f := <-r.source:
					if f == nil || !v.send(f) {
						return false
					}
				case <-ctx.Done():
					return false
				}
			}
		})
		fetched := make(chan error)
		go func() { fetched <- w.nodes[1].x.Fetch(ctx, store.NewMem(r.im.m), nil) }()
		synctest.Wait()
		var frames *wire.Reader
		r.s, frames = w.dial(t, 2, w.nodes[1])
		require.NoError(t, wire.Write(r.s, wire.Hello{Format: wire.Format, Manifest: r.im.m.Digest()}))
		go func() {
			for f, err := frames.Read(); err == nil; f, err = frames.Read() {
				if d, ok := f.(wire.Data); ok {
					f = wire.Data{Chunk: d.Chunk}
				}
				r.heard <- f
			}
		}()
		require.IsType(t, wire.Hello{}, <-r.heard)
		test(r)
		cancel()
		<-fetched // the result does not matter
		require.NoError(t, r.s.Close())
	})
}

// brings makes the source send a frame after the given delay.
func (r relay) brings(after time.Duration, f wire.Frame) {
	time.Sleep(after)
	r.source <- f
}

func (r relay) says(want ...wire.Frame) {
	r.t.Helper()
	synctest.Wait()
	var got []wire.Frame
	for len(r.heard) > 0 {
		got = append(got, <-r.heard)
	}
	require.Equal(r.t, want, got)
}

// begun delivers the first chunk and checks that the relay forwards it.
func (r relay) begun() {
	r.brings(soon, good(0, r.im.chunks[0]))
	r.says(wire.Have{Pieces: []uint32{0}})
	require.NoError(r.t, wire.Write(r.s, wire.Ask{Chunks: manifest.Bitmap{0b111}}))
	r.says(wire.Data{Chunk: 0})
}

const soon = 100 * time.Millisecond

var takenBack = []wire.Frame{wire.Lost{Pieces: []uint32{0}}, wire.Refuse{}}

func TestPieceIsForwardedWhileItArrives(t *testing.T) {
	withRelay(t, func(r relay) {
		r.begun()
		r.brings(soon, good(1, r.im.chunks[1]))
		r.says(wire.Data{Chunk: 1})
		r.brings(soon, good(2, r.im.chunks[2]))
		r.says(wire.Data{Chunk: 2}, wire.Sent{})
	})
}

func TestInterruptedPieceIsRetracted(t *testing.T) {
	for name, last := range map[string]func(*image) wire.Frame{
		"hung up":     func(*image) wire.Frame { return nil },
		"refused":     func(*image) wire.Frame { return wire.Refuse{} },
		"wrong bytes": func(im *image) wire.Frame { return flipped(1, im.chunks[1]) },
	} {
		t.Run(name, func(t *testing.T) {
			withRelay(t, func(r relay) {
				r.begun()
				r.brings(soon, last(r.im))
				r.says(takenBack...)
			})
		})
	}
}

func TestRetractedPieceIsAnnouncedAgainOnceComplete(t *testing.T) {
	withRelay(t, func(r relay) {
		r.begun()
		time.Sleep(4 * time.Second)
		r.says(takenBack...)
		r.brings(0, good(1, r.im.chunks[1]))
		r.brings(soon, good(2, r.im.chunks[2]))
		r.brings(0, wire.Sent{})
		time.Sleep(soon)
		require.Equal(t, wire.Have{Pieces: []uint32{0}}, <-r.heard)
	})
}

func TestPieceThatArrivesSlowlyIsNotAnnounced(t *testing.T) {
	withRelay(t, func(r relay) {
		r.brings(4*time.Second, good(0, r.im.chunks[0]))
		r.says()
	})
}

// A peer that retracts pieces is not blamed. Its source is at fault, and could otherwise get honest
// robots banned.
func TestPeerThatRetractsPiecesIsNotBlamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 2, func(_ int, c *artifacts.Config) { c.Seed = false })
		im := newImage(200)
		back := 0
		actHostile(w.nodes[0], im, func(v *adversary, a wire.Ask) bool {
			if back++; back > 40 {
				return v.sendChunks(a, good)
			}
			var both bytes.Buffer // as one packet brings them
			piece := []uint32{a.Piece}
			for _, f := range []wire.Frame{wire.Lost{Pieces: piece}, wire.Refuse{Piece: a.Piece}, wire.Have{Pieces: piece}} {
				require.NoError(t, wire.Write(&both, f))
			}
			_, err := v.s.Write(both.Bytes())
			return err == nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.NoError(t, w.nodes[1].x.Fetch(ctx, im.empty(), nil))
		require.Zero(t, w.nodes[1].faults(w.nodes[0], artifacts.FalseHave))
	})
}
