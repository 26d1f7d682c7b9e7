package node

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
)

// A robot that is restricted to a missing interface downloads nothing. With the right interface,
// transfers work.
func TestTransfersUseOnlyAllowedInterfaces(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	if _, err := net.InterfaceByName("lo"); err != nil {
		t.Skip("no interface lo here")
	}
	s := newSwarm(t, 4, "1.0.0")
	s.wait("1.0.0", s.all("1.0.0"))
	good := s.reconfigure(3, func(c *Config) { c.Interfaces = []string{"lo"} })
	bad := s.reconfigure(2, func(c *Config) { c.Interfaces = []string{"wlan77"} })
	_, err := transfer.Peers{Service: bad.transfer}.Open(t.Context(), s.op.cluster.Key())
	require.ErrorContains(t, err, "not allowed on this interface")
	x, err := transfer.Peers{Service: s.op.transfer}.Open(t.Context(), bad.cluster.Key())
	if err == nil { // the stream is accepted, and reset before any data is sent
		_, err = x.Read(make([]byte, 1))
	}
	require.Error(t, err, "it does not serve either")
	require.Equal(t, "no IP address on interface wlan77", bad.Status().Transfer.Waits)
	require.Equal(t, Conditions{Schema: ConditionsSchema, Text: bad.Status().Transfer.Waits, All: bad.Conditions().All}, *bad.Conditions())
	require.Empty(t, good.Status().Transfer.Waits)
	x, err = transfer.Peers{Service: good.transfer}.Open(t.Context(), s.op.cluster.Key())
	require.NoError(t, err)
	require.NoError(t, x.Reset())
}
