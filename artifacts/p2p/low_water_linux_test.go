package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// fullRecord is the size of the largest TLS record, without its header.
const fullRecord = 16<<10 + 17

// record returns a TLS record with a random body of n bytes. It is never decrypted.
func record(n int) []byte {
	b := make([]byte, recordHeaderBytes+n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b) // never fails
	binary.BigEndian.PutUint16(b[3:], uint16(n))
	return b
}

// socketOption returns the kernel's value of a socket option, or -1 after an error.
func socketOption(c *meteredConn, option int) int {
	value := -1
	err := c.sys.Control(func(fd uintptr) {
		if v, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, option); err == nil {
			value = v
		}
	})
	if err != nil {
		return -1
	}
	return value
}

// asleep waits until c's reader has set the low-water mark to the given number of bytes.
func asleep(t *testing.T, c *meteredConn, bytes int) {
	t.Helper()
	require.Eventually(t, func() bool { return socketOption(c, unix.SO_RCVLOWAT) == bytes }, time.Minute, time.Millisecond)
}

// A taken is the result of a read.
type taken struct {
	b   []byte
	err error
}

// take reads n bytes in the background.
func take(c net.Conn, n int) <-chan taken {
	out := make(chan taken, 1)
	go func() {
		b := make([]byte, n)
		got, err := io.ReadFull(c, b)
		out <- taken{b[:got], err}
	}()
	return out
}

// encryptedPair returns a plain end of a connection, and an end that expects TLS records.
func encryptedPair(t *testing.T) (net.Conn, *meteredConn) {
	from, to := pair(t)
	c := newMeteredConn(to, nil)
	c.startRecords()
	return from, c
}

func write(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	_, err := c.Write(b)
	require.NoError(t, err)
}

// The low-water mark keeps the reader asleep until a record is complete. The connection does not
// count as silent in the meantime.
func TestReaderSleepsUntilTheRecordIsComplete(t *testing.T) {
	from, c := encryptedPair(t)
	long, short := record(fullRecord), record(3)
	got := take(c, len(long))
	write(t, from, long[:100])
	asleep(t, c, len(long)-100)
	write(t, from, long[100:len(long)-1])
	require.Eventually(t, func() bool { return c.received() == int64(len(long)-1) }, time.Minute, time.Millisecond)
	require.EqualValues(t, 100, c.bytesRead.Load(), "the reader was woken for a part")
	write(t, from, long[len(long)-1:])
	require.Equal(t, taken{b: long}, <-got)

	got = take(c, len(short))
	asleep(t, c, 1)
	write(t, from, short)
	require.Equal(t, taken{b: short}, <-got)
}

// TestReaderSleepsUntilTheExpectedBytesArrive waits for data that spans more than one record.
func TestReaderSleepsUntilTheExpectedBytesArrive(t *testing.T) {
	from, c := encryptedPair(t)
	first, second := record(5000), record(7000)
	c.needed = 11_000
	got := take(c, len(first)+len(second))
	asleep(t, c, 11_000+recordHeaderBytes+recordOverhead)
	write(t, from, first)
	require.Eventually(t, func() bool { return c.received() == int64(len(first)) }, time.Minute, time.Millisecond)
	require.Zero(t, c.bytesRead.Load(), "the reader was woken for a part")
	write(t, from, second)
	require.Equal(t, taken{b: append(first, second...)}, <-got)
}

// High marks are used only on fast links. On a slow link, the peer would appear silent for too
// long.
func TestHighLowWaterMarksNeedAFastLink(t *testing.T) {
	if !wakesWhenFull() {
		t.Skip("this kernel does not make room for a mark")
	}
	_, c := encryptedPair(t)
	markAfter := func(waited time.Duration) int {
		l := lowWater{limit: c.lowWater.limit, mark: 2 * maxRecordBytes, since: time.Now().Add(-waited)}
		var err error
		require.NoError(t, c.sys.Control(func(fd uintptr) { _, err = l.await(int(fd), maxLowWater) }))
		require.NoError(t, err)
		return socketOption(c, unix.SO_RCVLOWAT)
	}
	require.Equal(t, bufferBytes, markAfter(quickTime))
	require.Equal(t, maxLowWater, markAfter(-time.Hour))
}

// TestRecordsOfAllSizesArrive sends each record only after the previous one was read completely. No
// read may wait for data beyond its record.
func TestRecordsOfAllSizesArrive(t *testing.T) {
	slowtest.Skip(t)
	for name, test := range map[string]struct{ buffer, part int }{
		"whole": {0, 1 << 20}, "in packets": {0, 1448}, "byte by byte": {0, 1},
		"longer than the buffer": {1 << 10, 1 << 20}, "longer than the buffer, byte by byte": {1 << 10, 1},
	} {
		t.Run(name, func(t *testing.T) {
			config := net.ListenConfig{Control: func(_, _ string, s syscall.RawConn) (err error) {
				if test.buffer == 0 {
					return nil
				}
				if e := s.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, test.buffer) }); e != nil {
					return e
				}
				return err
			}}
			l, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0") // a real socket, because the kernel implements the marks
			require.NoError(t, err)
			defer l.Close()
			from, err := net.Dial("tcp", l.Addr().String())
			require.NoError(t, err)
			defer from.Close()
			to, err := l.Accept()
			require.NoError(t, err)
			defer to.Close()
			c := newMeteredConn(to, nil)
			c.startRecords()
			for _, n := range []int{fullRecord, 1, 0, 5000, fullRecord, fullRecord, packetBytes, packetBytes + 1, 20, fullRecord, 2} {
				sent := record(n)
				require.NoError(t, to.SetReadDeadline(time.Now().Add(time.Minute)))
				got := take(c, len(sent))
				for rest := sent; len(rest) > 0; {
					part := rest[:min(len(rest), test.part)]
					write(t, from, part)
					rest = rest[len(part):]
				}
				require.Equal(t, taken{b: sent}, <-got, "a record of %d bytes", n)
				if test.buffer > 0 {
					require.LessOrEqual(t, socketOption(c, unix.SO_RCVLOWAT), 1, "a small buffer overflows when its reader sleeps")
				}
			}
		})
	}
}

// TestWaitForAPartialRecordCanBeInterrupted interrupts the wait for the rest of a record in every
// possible way.
func TestWaitForAPartialRecordCanBeInterrupted(t *testing.T) {
	long := record(fullRecord)
	for name, test := range map[string]struct {
		end  func(from, to net.Conn) error
		want error
	}{
		"the peer closes":  {func(from, _ net.Conn) error { return from.Close() }, io.ErrUnexpectedEOF},
		"the peer resets":  {func(from, _ net.Conn) error { _ = from.(*net.TCPConn).SetLinger(0); return from.Close() }, unix.ECONNRESET},
		"it is closed":     {func(_, to net.Conn) error { return to.Close() }, net.ErrClosed},
		"a deadline comes": {func(_, to net.Conn) error { return to.SetReadDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			from, c := encryptedPair(t)
			got := take(c, len(long))
			write(t, from, long[:100])
			asleep(t, c, len(long)-100)
			write(t, from, long[100:5000])
			require.NoError(t, test.end(from, c))
			r := <-got
			require.ErrorIs(t, r.err, test.want)
			require.True(t, bytes.HasPrefix(long, r.b))
			if test.want != os.ErrDeadlineExceeded {
				return
			}
			require.NoError(t, c.SetReadDeadline(time.Time{}))
			got = take(c, len(long)-len(r.b))
			write(t, from, long[5000:])
			require.Equal(t, taken{b: long[len(r.b):]}, <-got, "what was read before counts")
		})
	}
}

// TestExpectHandlesResponsesOfAllSizes sends echo requests of many sizes. Each request waits for the
// previous response, and passes the size of its own response to Expect.
func TestExpectHandlesResponsesOfAllSizes(t *testing.T) {
	b := newAddressBook()
	a, z := b.start(t, 1, nil), b.start(t, 2, nil)
	for name, open := range map[string]func(context.Context) (*Stream, error){
		"with a muxer": func(ctx context.Context) (*Stream, error) { return a.Open(ctx, z.Key(), echoProtocol) },
		"without":      func(ctx context.Context) (*Stream, error) { return a.OpenDirect(ctx, z.Key(), echoProtocol) },
	} {
		t.Run(name, func(t *testing.T) {
			s, err := open(soon(t))
			require.NoError(t, err)
			defer s.Close()
			require.NoError(t, s.SetDeadline(time.Now().Add(time.Minute)))
			sizes := rand.New(rand.NewPCG(7, 8))
			for range 300 {
				sent := record(1 + sizes.IntN(1<<sizes.IntN(17)))
				s.Expect(len(sent))
				got := take(s, len(sent))
				write(t, s, sent)
				require.Equal(t, taken{b: sent}, <-got, "%d bytes", len(sent))
			}
		})
	}
}

// A mark that stays too low only costs wakeups. A mark that stays too high would block the reader.
func TestOnlyAFailureToLowerTheMarkIsAnError(t *testing.T) {
	const noSocket, high = -1, 1 << 20
	_, err := (&lowWater{limit: high, quick: true}).await(noSocket, high)
	require.NoError(t, err)
	_, err = (&lowWater{limit: high, mark: high}).await(noSocket, 1)
	require.Error(t, err)
}
