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

// A flooder opens streams, fills their windows, and reads no responses.
type flooder struct {
	t         *testing.T
	raw, conn net.Conn // conn is encrypted
	next      uint32   // next stream ID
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

// open opens a stream and sends size bytes. It reports whether the peer accepted them in time.
func (p *flooder) open(size int) bool {
	require.NoError(p.t, p.conn.SetWriteDeadline(time.Now().Add(time.Second)))
	frame := make([]byte, 12+size) // yamux: version, data, flags, stream, length
	frame[3] = 1                   // SYN flag
	binary.BigEndian.PutUint32(frame[4:], p.next)
	binary.BigEndian.PutUint32(frame[8:], uint32(size))
	p.next += 2
	_, err := p.conn.Write(frame)
	return err == nil
}

// fill opens empty streams until the unread responses block the peer and more than
// MaxStrangerStreams are pending. It then opens the given number of streams with a full window of
// data each.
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

// window256 is how much a stream may send before it is accepted.
const window256 = 256 << 10

func heapBytes() int {
	runtime.GC()
	runtime.GC() // sync.Pool frees its buffers in the second cycle
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Strangers cannot exhaust memory with streams whose responses they do not read, either alone or
// together. The memory is released when they disconnect. A member may use more, but is bounded too.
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
			time.Sleep(time.Second) // stay below the rate limit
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
