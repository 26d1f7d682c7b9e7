package node

import (
	"context"
	"math"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/pace"
)

// meteredNetwork counts the bytes of both directions on the connections that it dials to one address.
type meteredNetwork struct {
	Network
	to    string
	bytes *atomic.Int64
}

func (m meteredNetwork) Dial(ctx context.Context, addr string, class pace.Class) (net.Conn, error) {
	c, err := m.Network.Dial(ctx, addr, class)
	if err != nil || addr != m.to {
		return c, err
	}
	return meteredConn{c, m.bytes}, nil
}

type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c meteredConn) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// The manual's page on alerts relies on these sizes.
func TestMetricsQuerySizeMatchesTheManual(t *testing.T) {
	s := newSwarm(t, 0, "1.0")
	asked, asker := s.addRobot("r01"), s.addRobot("r02")
	s.wait("both have joined", func() bool { return asked.cluster.IsReady() && asker.cluster.IsReady() })
	values := map[string]float64{}
	for _, name := range []string{"cpu_percent", "memory_percent", "disk_percent", "disk_free_bytes", "temperature_celsius", "battery_percent", "program_restarts", "path_error_m"} {
		values[name] = 12.34
	}
	require.NoError(t, asked.Record(values))
	var bytes atomic.Int64
	asker.cfg.Network = meteredNetwork{OSNetwork{}, asked.rpc.Control.Addr().String(), &bytes}
	ask := func() bool {
		m, err := asker.Metrics(t.Context(), "r01", false)
		return err == nil && len(m.Metrics) == len(values)
	}
	first := int64(math.MaxInt64)
	for range 3 { // use the minimum, because other traffic may share the connection
		asker.stop()
		<-asker.gone
		bytes.Store(0)
		asker = s.restart(asker)
		s.wait("it answers", ask)
		first = min(first, bytes.Swap(0))
	}
	for range 10 {
		require.True(t, ask())
	}
	t.Logf("%d bytes with the connection, %d without", first, bytes.Load()/10)
	require.InDelta(t, 5000, first, 1000)
	require.InDelta(t, 600, bytes.Load()/10, 300)
}
