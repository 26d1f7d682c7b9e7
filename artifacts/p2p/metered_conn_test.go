package p2p

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeCounter is a connection that counts calls of Write.
type writeCounter struct {
	net.Conn
	writes int
}

func (c *writeCounter) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}

// pair returns both ends of a real TCP connection.
func pair(t *testing.T) (a, b net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // a real socket, because read-ahead needs one
	require.NoError(t, err)
	defer l.Close()
	a, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	b, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// TestMeteredConnPassesDataUnchanged writes and reads in parts of many sizes, corked and
// uncorked. All data must arrive unchanged.
func TestMeteredConnPassesDataUnchanged(t *testing.T) {
	rawA, rawB := pair(t)
	a, b := newMeteredConn(rawA, nil), newMeteredConn(rawB, nil)
	require.NotNil(t, b.sys)
	rnd := rand.New(rand.NewPCG(3, 4))
	sent := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent) // never fails
	go func() {
		defer rawA.Close()
		for rest := sent; len(rest) > 0; {
			gathered := rnd.IntN(2) == 0
			if gathered {
				a.cork()
			}
			for range rnd.IntN(5) {
				n := min(len(rest), rnd.IntN(2*bufferBytes))
				if _, err := a.Write(rest[:n]); err != nil {
					return // the reader detects the missing data
				}
				rest = rest[n:]
			}
			if gathered && a.uncork() != nil {
				return
			}
		}
	}()
	var got bytes.Buffer
	sizes := rand.New(rand.NewPCG(5, 6))
	for {
		part := make([]byte, 1+sizes.IntN(2*bufferBytes))
		n, err := b.Read(part)
		got.Write(part[:n])
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
	}
	require.True(t, bytes.Equal(sent, got.Bytes()), "%d of %d bytes came, or others", got.Len(), len(sent))
	require.EqualValues(t, len(sent), b.bytesRead.Load())
	require.Nil(t, b.in, "a connection without bytes keeps no buffer")
}

// Corking coalesces several writes into one.
func TestCorkedWritesAreCoalesced(t *testing.T) {
	rawA, rawB := pair(t)
	c := &writeCounter{Conn: rawA}
	a := newMeteredConn(c, nil)
	a.cork()
	for range 4 {
		_, err := a.Write(make([]byte, 16<<10))
		require.NoError(t, err)
	}
	require.Zero(t, c.writes)
	go func() { _, _ = io.Copy(io.Discard, rawB) }()
	require.NoError(t, a.uncork())
	require.Equal(t, 1, c.writes)
	require.NoError(t, rawA.Close())
	a.cork()
	_, err := a.Write([]byte{1})
	require.NoError(t, err)
	require.ErrorIs(t, a.uncork(), net.ErrClosed)
}
