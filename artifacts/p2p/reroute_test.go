package p2p

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRerouteClosesOnlyConnectionsToOtherAddresses(t *testing.T) {
	b := newAddressBook()
	a, c := b.start(t, 1, nil), b.start(t, 2, nil)
	here, better := netip.MustParseAddrPort(c.Addr().String()), netip.MustParseAddrPort("192.0.2.1:7947")
	s, err := a.Open(soon(t), c.Key(), echoProtocol)
	require.NoError(t, err)
	require.Empty(t, c.To(a.Key()), "it has not dialed")

	require.True(t, a.Reroute(c.Key(), here, true))
	require.False(t, a.Reroute(c.Key(), better, false), "a stream is open")
	require.Equal(t, []netip.Addr{here.Addr()}, a.To(c.Key()))

	require.True(t, a.Reroute(c.Key(), better, true))
	require.Empty(t, a.To(c.Key()))
	_, err = s.Read(make([]byte, 1))
	require.ErrorIs(t, err, ErrReset)

}
