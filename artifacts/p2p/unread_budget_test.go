package p2p

import (
	"encoding/binary"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/protocol"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/multiformats/go-multistream"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A pourer opens streams, sends what their windows allow, and reads no answer.
type flooder struct {
	t         *testing.T
	raw, conn net.Conn // conn is encrypted
	next      uint32   // stream
}

// flooder connects to peer as robot n.
func (m *memNet) flooder(t *testing.T, n int, peer *Host) *flooder {
	raw, err := m.dial(t.Context(), peer.Addr().String())
	require.NoError(t, err)
	s, err := newSecurity(keyNumber(n))
	require.NoError(t, err)
	p := newMeteredConn(raw, nil)
	_, err = multistream.SelectOneOf([]protocol.ID{libp2ptls.ID}, p)
	require.NoError(t, err)
	id, err := peerID(peer.Key())
	require.NoError(t, err)
	c, _, err := s.overTLS(t.Context(), p, id, nil)
	require.NoError(t, err)
	return &flooder{t: t, raw: raw, conn: c, next: 1}
}

// open begins a stream with so many bytes, and says whether the peer took them in time.
func (p *flooder) open(size int) bool {
	require.NoError(p.t, p.conn.SetWriteDeadline(time.Now().Add(time.Second)))
	frame := make([]byte, 12+size) // yamux: version, data, flags, stream, length
	frame[3] = 1                   // it begins
	binary.BigEndian.PutUint32(frame[4:], p.next)
	binary.BigEndian.PutUint32(frame[8:], uint32(size))
	p.next += 2
	_, err := p.conn.Write(frame)
	return err == nil
}

// fill opens streams until the answers, which nobody reads, hold the peer up and one more
// stays than may be used, and then so many with all that they may send.
func (p *flooder) fill(peer *Host, streams int) {
	for was, k := peer.unread.held(), 0; k < 200 && peer.unread.held() <= was+MaxStrangerStreams*window256; k++ {
		if !p.open(0) {
			return
		}
		time.Sleep(time.Millisecond)
	}
	for range streams {
		if !p.open(window256) {
			return
		}
	}
}

func (s *unreadBudget) held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

// window256 is what a stream may send before it is accepted.
const window256 = 256 << 10

func heapBytes() int {
	runtime.GC()
	runtime.GC() // pools give up their buffers at the second
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Who has not shown that it is a member cannot fill the memory with streams whose answers it
// does not read, and neither can many together. What they held is free when they have gone. A
// member may do more, and not without end.
func TestStrangersHoldLittleMemory(t *testing.T) {
	const slack = 4 << 20
	synctest.Test(t, func(t *testing.T) {
		m, b := newMemNet(), newAddressBook()
		m.latency, m.depth = time.Microsecond, 1
		z := m.on(t, b, 1)
		before := heapBytes()
		one := m.flooder(t, 2, z)
		one.fill(z, 250)
		require.Less(t, heapBytes()-before, strangerBytes+slack)
		require.NoError(t, one.raw.Close())

		var all []*flooder
		for n := range MaxStrangers {
			time.Sleep(time.Second) // or they would come too fast
			all = append(all, m.flooder(t, 10+n, z))
		}
		for _, p := range all {
			p.fill(z, strangerBytes/window256-MaxStrangerStreams-2)
		}
		require.Less(t, heapBytes()-before, strangersBytes+slack)
		for _, p := range all {
			require.NoError(t, p.raw.Close())
		}
		time.Sleep(2 * stallTimeout)
		require.Zero(t, z.unread.held())

		b.write(envelope.KeyOf(keyNumber(3)), "10.0.0.3:7000")
		member := m.flooder(t, 3, z)
		for range 2 * strangerBytes / window256 {
			require.True(t, member.open(window256), "a member is not cut off")
		}
		for k := 0; k < 300 && member.open(window256); k++ {
			time.Sleep(time.Millisecond)
		}
		require.Less(t, heapBytes()-before, (DefaultMaxStreamsPerPeer+acceptBacklog)*window256+slack)
		require.NoError(t, member.raw.Close())
	})
}
