package fabric

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A renumbered host is reachable only at its new address. Its streams stall silently, except for
// loopback streams.
func TestRenumber(t *testing.T) {
	bubble(t, Config{}, func(t *testing.T, w world) {
		a, b := w.host(LAN), w.host(LAN)
		x, y := w.stream(a, b)
		in, out := w.stream(b, b)
		told := 0
		ctx, cancel := context.WithCancel(t.Context())
		watched := make(chan struct{})
		go func() {
			defer close(watched)
			b.WatchAddress(ctx, func() { told++ })
		}()
		synctest.Wait()

		require.NoError(t, b.Renumber())
		synctest.Wait()
		require.Equal(t, 1, told)
		require.Equal(t, "10.1.0.2", b.IP())
		_, err := x.Write([]byte("lost"))
		require.NoError(t, err)
		require.NoError(t, y.SetReadDeadline(time.Now().Add(time.Minute)))
		_, err = y.Read(make([]byte, 4))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		_, err = in.Write([]byte("kept"))
		require.NoError(t, err)
		n, err := out.Read(make([]byte, 4))
		require.NoError(t, err)
		require.Equal(t, 4, n)

		short, done := context.WithTimeout(ctx, 10*time.Second)
		defer done()
		_, err = a.Dial(short, "10.0.0.2:7947")
		require.ErrorIs(t, err, context.DeadlineExceeded, "nobody is there any more")
		w.stream(a, b)
		host, err := b.Host("10.0.0.1:1")
		require.NoError(t, err)
		require.Equal(t, "10.1.0.2", host)
		cancel()
		<-watched
	})
}
