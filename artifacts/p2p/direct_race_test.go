package p2p

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Streams are concurrently read, written, given deadlines and ended in every possible way. A stream
// that ends with io.EOF must be complete, all calls must return, and no table entry may leak.
func TestDirectStreamsEndCleanlyUnderConcurrentUse(t *testing.T) {
	const count, total = 24, "/test/total/1"
	got := make(chan result, 1)
	b := newAddressBook()
	a := b.start(t, 1, nil)
	z := b.start(t, 2, nil, func(h *Host) {
		h.Handle(total, func(_ context.Context, s *Stream) {
			_, _ = s.Write([]byte("x")) // the transfer has started
			n, err := io.Copy(io.Discard, s)
			_ = s.Close()
			got <- result{n, err}
		})
	})
	ends := []func(*Stream){
		func(s *Stream) { _ = s.Close() },
		func(s *Stream) { _ = s.CloseWrite() },
		func(s *Stream) { _ = s.Reset() },
		func(s *Stream) { a.Disconnect(z.Key()) },
		func(s *Stream) { z.Disconnect(a.Key()) },
		func(s *Stream) { _ = s.SetDeadline(time.Now()) },
	}
	for i := range count {
		s := alone(t, a, z.Key(), total)
		_, err := s.Read(make([]byte, 1))
		require.NoError(t, err)
		var all sync.WaitGroup
		var wrote int64
		all.Go(func() {
			for range rand.N(40) {
				n, err := s.Write(make([]byte, 1+rand.N(100<<10)))
				if wrote += int64(n); err != nil {
					return
				}
			}
			_ = s.CloseWrite() // if it fails, the peer sees no io.EOF
		})
		all.Go(func() { _, _ = io.Copy(io.Discard, s) }) // ends with the stream
		all.Go(func() {
			for range 20 {
				_ = s.SetReadDeadline(time.Time{})
			}
		})
		all.Go(func() {
			for range rand.N(2000) { // delay until some point during or after the writes
				runtime.Gosched()
			}
			ends[i%len(ends)](s)
			_ = s.Close()
		})
		r := <-got
		all.Wait()
		require.NoError(t, s.Close())
		if r.err == nil {
			require.Equal(t, wrote, r.n, "end %d", i%len(ends))
		} else {
			require.ErrorIs(t, r.err, ErrReset, "end %d", i%len(ends))
		}
	}
	require.Eventually(t, func() bool {
		z.mu.Lock()
		defer z.mu.Unlock()
		return directsOf(a) == 0 && len(z.directs) == 0 && len(z.inbound) == 0
	}, 3*lingerTime, time.Millisecond)
}

type result struct {
	n   int64
	err error
}

// Closing a host ends all its streams and dials in progress.
func TestDirectStreamsEndWhenTheHostCloses(t *testing.T) {
	b := newAddressBook()
	z := b.start(t, 2, nil, silentHosts)
	for n := range 8 {
		l, err := net.Listen("tcp", "127.0.0.1:0") // a real socket, to include the kernel's buffers
		require.NoError(t, err)
		a, err := New(Config{Key: keyNumber(10 + n), Listener: l, Resolve: b.resolve})
		require.NoError(t, err)
		b.write(a.Key(), l.Addr().String())
		ran := make(chan error, 1)
		go func() { ran <- a.Run(t.Context()) }()
		opened := make(chan struct{}, 1000)
		var all sync.WaitGroup
		for i := range 6 {
			all.Go(func() {
				protocol := []string{echoProtocol, deaf}[i%2]
				for {
					s, err := a.OpenDirect(soon(t), z.Key(), protocol)
					if err != nil {
						return // the host is closed
					}
					select {
					case opened <- struct{}{}:
					default:
					}
					all.Go(func() { _, _ = io.Copy(io.Discard, s) })
					_, _ = s.Write(make([]byte, rand.N(8<<20)))
					_ = s.Close()
				}
			})
		}
		for range 1 + rand.N(6) { // somewhere in the middle
			<-opened
		}
		require.NoError(t, a.Close())
		select {
		case err := <-ran:
			require.NoError(t, err)
		case <-time.After(lingerTime):
			t.Fatal("the host does not end")
		}
		all.Wait()
	}
}
