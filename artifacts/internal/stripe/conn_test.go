package stripe

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

// A pipeLane carries 100 KB/s and reports the loss of its pair.
type pipeLane struct {
	net.Conn
	pair *pair

	mu      sync.Mutex
	packets int64
	frozen  bool // writes vanish, as in a connection that is in backoff
}

func (l *pipeLane) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * 10 * time.Microsecond)
	l.mu.Lock()
	l.packets += int64(len(b)/1000 + 1)
	frozen := l.frozen
	l.mu.Unlock()
	if frozen {
		return len(b), nil
	}
	return l.Conn.Write(b)
}

func (l *pipeLane) freeze() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frozen = true
}

func (l *pipeLane) Link() tcpinfo.Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	const rtt = 10 * time.Millisecond
	return tcpinfo.Stats{RTT: rtt + l.pair.queue, MinRTT: rtt, Packets: l.packets, Retransmitted: int64(l.pair.loss * float64(l.packets))}
}

func (l *pipeLane) Reset() error            { return l.Close() }
func (*pipeLane) Cork() bool                { return false }
func (*pipeLane) Uncork() error             { return nil }
func (*pipeLane) Expect(int)                {}
func (*pipeLane) AwaitSendable(int) error   { return nil }
func (*pipeLane) CongestionControl() string { return "bbr" }

// A pair is both ends of a stream.
type pair struct {
	loss           float64
	queue          time.Duration
	here, there    Endpoint
	client, server *Conn

	mu          sync.Mutex
	accepted    []*pipeLane
	unreachable bool
}

func (p *pair) pipe() (dialed, accepted *pipeLane) {
	a, b := net.Pipe()
	return &pipeLane{Conn: a, pair: p}, &pipeLane{Conn: b, pair: p}
}

func (p *pair) start(t *testing.T) *pair {
	first, other := p.pipe()
	p.accepted = []*pipeLane{other}
	p.client = p.here.Dial(first, func(context.Context) (Lane, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.unreachable {
			return nil, os.ErrDeadlineExceeded
		}
		l, other := p.pipe()
		p.accepted = append(p.accepted, other)
		go func() { _, _ = p.there.Accept(other, envelope.Key{1}) }() // fails once the stream has ended
		return l, nil
	})
	var err error
	p.server, err = p.there.Accept(other, envelope.Key{1})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, p.client.Reset())
		require.NoError(t, p.server.Reset())
		time.Sleep(2 * preambleTimeout)
		synctest.Wait() // orders the lanes' last writes before these reads
		require.Zero(t, p.here.lanes+p.there.lanes)
		require.Empty(t, p.there.accepted)
	})
	return p
}

func (p *pair) lanes() []*pipeLane {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// download sends random bytes to the client, calls midway when half have arrived, and compares.
func (p *pair) download(t *testing.T, midway func()) {
	sent := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent) // never fails
	wrote := make(chan error, 1)
	go func() {
		_, err := p.server.Write(sent)
		wrote <- err
	}()
	got := make([]byte, len(sent))
	require.NoError(t, p.client.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.ReadFull(p.client, got[:len(got)/2])
	require.NoError(t, err)
	midway()
	_, err = io.ReadFull(p.client, got[len(got)/2:])
	require.NoError(t, err)
	require.NoError(t, <-wrote)
	require.True(t, bytes.Equal(sent, got))
}

func TestLanesAreAddedForLossOnly(t *testing.T) {
	for name, c := range map[string]struct {
		loss  float64
		queue time.Duration
		lanes int
	}{"clean": {0, 0, 1}, "lossy": {0.05, 0, maxBBRLanes}, "congested": {0.05, 200 * time.Millisecond, 1}, "jitter": {0.05, 50 * time.Millisecond, maxBBRLanes}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := (&pair{loss: c.loss, queue: c.queue}).start(t)
				p.download(t, func() {})
				require.Len(t, p.lanes(), c.lanes)
			})
		})
	}
}

func TestStreamSurvivesStalledAndFailedLanes(t *testing.T) {
	for name, c := range map[string]struct {
		loss float64
		harm func([]*pipeLane)
	}{
		"one of several stalls": {0.05, func(l []*pipeLane) { l[2].freeze() }},
		"the first one fails":   {0.05, func(l []*pipeLane) { l[0].Close() }},
		"the only one stalls":   {0, func(l []*pipeLane) { l[0].freeze() }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := (&pair{loss: c.loss}).start(t)
				p.download(t, func() { c.harm(p.lanes()) })
			})
		})
	}
}

func TestSilentPeerEndsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&pair{unreachable: true}).start(t)
		p.lanes()[0].freeze()
		_, err := p.client.Write([]byte("request"))
		require.NoError(t, err)
		_, err = p.client.Read(make([]byte, 1))
		require.ErrorIs(t, err, errSilent)
	})
}

func TestSlowReaderHoldsTheSenderBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&pair{}).start(t)
		require.NoError(t, p.server.SetWriteDeadline(time.Now().Add(10*time.Minute)))
		n, err := p.server.Write(make([]byte, 2*bulkWindow))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.LessOrEqual(t, n, maxUnread+maxUnsent+2*maxBody)
		_, err = io.ReadFull(p.client, make([]byte, n))
		require.NoError(t, err)
		require.Len(t, p.lanes(), 1, "the pause is no reason to dial")
	})
}

func TestCloseDeliversWhatWasWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&pair{loss: 0.05}).start(t)
		p.download(t, func() {})
		_, err := p.client.Write(make([]byte, 50_000))
		require.NoError(t, err)
		require.NoError(t, p.client.Close())
		require.NoError(t, p.client.Reset(), "does nothing after Close")
		got, err := io.ReadAll(p.server)
		require.NoError(t, err)
		require.Len(t, got, 50_000)
	})
}

func TestResetIsNoEndOfFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&pair{}).start(t)
		require.NoError(t, p.server.Reset())
		_, err := io.ReadAll(p.client)
		require.Error(t, err)
	})
}

func TestOnlyItsPeerJoinsAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&pair{}).start(t)
		join := func(peer envelope.Key, number uint16) error {
			l, other := p.pipe()
			go func() { _, _ = l.Write(preamble(p.client.key.id, number)) }() // Accept reports what matters
			_, err := p.there.Accept(other, peer)
			return err
		}
		require.ErrorIs(t, join(envelope.Key{2}, 1), errNoStream)
		require.ErrorIs(t, join(envelope.Key{1}, 0), errNoStream)
		for number := range uint16(maxLanes - 1) {
			require.NoError(t, join(envelope.Key{1}, 1+number))
		}
		require.ErrorIs(t, join(envelope.Key{1}, maxLanes), errNoStream)
	})
}

// serveRaw returns the error with which a stream ends whose peer sends these bytes after the preamble.
func serveRaw(t *testing.T, frames []byte) (err error) {
	synctest.Test(t, func(t *testing.T) {
		var p pair
		l, other := p.pipe()
		go func() { _, _ = io.Copy(io.Discard, l) }()
		go func() {
			_, _ = l.Conn.Write(append(preamble(1, 0), frames...)) // fails when the stream is reset
			l.Close()
		}()
		var c *Conn
		c, err = p.there.Accept(other, envelope.Key{1})
		require.NoError(t, err)
		_, err = io.Copy(io.Discard, c)
		require.NoError(t, c.Reset())
		time.Sleep(time.Minute)
	})
	return err
}

func violations() map[string][]byte {
	var gaps []byte
	for i := range int64(maxGaps + 1) {
		gaps = append(header{frameData, 1 + 2*i, 1}.append(gaps), 0)
	}
	return map[string][]byte{
		"unknown frame":        header{9, 0, 0}.append(nil),
		"oversized frame":      header{frameData, 0, maxBody + 1}.append(nil),
		"negative offset":      append(header{frameData, -1, 1}.append(nil), 0),
		"beyond the window":    append(header{frameData, requestWindow, 1}.append(nil), 0),
		"too many gaps":        gaps,
		"empty ack":            header{frameAck, 0, 0}.append(nil),
		"ack of unsent bytes":  append(header{frameAck, 1, 1}.append(nil), 1),
		"ack of unsent frames": append(header{frameAck, 0, 5}.append(nil), 1, 0, 0, 0, 1),
	}
}

func TestProtocolViolations(t *testing.T) {
	for name, frames := range violations() {
		require.ErrorIs(t, serveRaw(t, frames), ErrProtocol, name)
	}
}

func FuzzFrames(f *testing.F) {
	for _, frames := range violations() {
		f.Add(frames)
	}
	f.Add(header{frameEnd, 2, 0}.append(append(header{frameData, 0, 2}.append(nil), "hi"...)))
	f.Fuzz(func(t *testing.T, frames []byte) {
		if serveRaw(t, frames) == nil {
			require.Contains(t, frames, byte(frameEnd), "only an end frame ends a stream cleanly")
		}
	})
}

func TestReceiverOrdersOverlappingSegments(t *testing.T) {
	sent := make([]byte, 5*pageBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent) // never fails
	r, random := receiver{window: bulkWindow}, rand.New(rand.NewPCG(1, 2))
	var got []byte
	for len(got) < len(sent) {
		from := max(0, random.IntN(len(sent))-1000)
		require.NoError(t, r.add(int64(from), sent[from:min(len(sent), from+random.IntN(5000))]))
		buf := make([]byte, random.IntN(pageBytes))
		got = append(got, buf[:r.read(buf)]...)
	}
	require.True(t, bytes.Equal(sent, got))
	require.Empty(t, r.ahead)
}
