package artifacts_test

import (
	"bufio"
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// A retracted piece may be available again a moment later. Both ends must agree on its state,
// wherever the retraction falls between a request and its response.

func TestCorruptPieceIsRetractedWhenRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 2, func(_ int, c *artifacts.Config) { c.Seed = false })
		im := newImage(3)
		held := im.full(t)
		w.nodes[0].x.Hold(held)
		require.NoError(t, held.Damage(0))
		s, frames := w.dial(t, 1, w.nodes[0])
		defer s.Close()
		require.NoError(t, wire.Write(s, wire.Hello{Format: wire.Format, Manifest: im.m.Digest()}))
		_, err := frames.Read()
		require.NoError(t, err)

		require.NoError(t, wire.Write(s, wire.Ask{Chunks: manifest.Bitmap{0b111}}))
		for _, want := range takenBack {
			got, err := frames.Read()
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}

func TestReannouncedPieceIsRequestedAfterItsRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSwarm(t, 2, func(_ int, c *artifacts.Config) { c.Seed = false })
		im := newImage(3)
		opened, heard := make(chan *adversary, 1), make(chan wire.Frame, 16)
		w.nodes[0].handle = func(_ context.Context, s artifacts.Stream, _ envelope.Key) {
			r := wire.NewReader(bufio.NewReader(s))
			opened <- &adversary{im, s, r}
			for f, err := r.Read(); err == nil; f, err = r.Read() {
				heard <- f
			}
		}
		_, wait := w.fetch(im, 1)
		v := <-opened
		asks := func(after ...wire.Frame) (all []wire.Ask) {
			for _, f := range after {
				require.True(t, v.send(f))
			}
			for synctest.Wait(); len(heard) > 0; {
				if a, ok := (<-heard).(wire.Ask); ok {
					all = append(all, a)
				}
			}
			return all
		}

		require.Len(t, asks(wire.Hello{Format: wire.Format, Manifest: im.m.Digest(), Have: manifest.Bitmap{1}}), 1)
		require.Empty(t, asks(wire.Lost{Pieces: []uint32{0}}, wire.Have{Pieces: []uint32{0}}), "to ask twice breaks the protocol")
		again := asks(wire.Refuse{})
		require.Len(t, again, 1)
		require.True(t, v.sendChunks(again[0], good))
		wait()
	})
}
