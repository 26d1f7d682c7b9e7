package p2p

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// Sever closes only the connections whose local address is gone. The next stream uses a new
// connection.
func TestSeverClosesOnlyConnectionsOfLostAddresses(t *testing.T) {
	b := newAddressBook()
	a, c := b.start(t, 1, nil), b.start(t, 2, nil)
	here := netip.MustParseAddr("127.0.0.1")
	require.Empty(t, a.Ends())
	s, err := a.Open(soon(t), c.Key(), echoProtocol)
	require.NoError(t, err)
	require.Equal(t, map[netip.Addr]int{here: 1}, a.Ends())
	require.Equal(t, map[netip.Addr]int{here: 1}, c.Ends(), "at the other end, too")
	require.Equal(t, []netip.Addr{here}, c.From(a.Key()))
	require.Empty(t, a.From(c.Key()), "where we dialed is no news")

	a.Sever(func(at netip.Addr) bool { return at != here })
	require.Equal(t, map[netip.Addr]int{here: 1}, a.Ends())
	a.Sever(func(at netip.Addr) bool { return at == here })
	require.Empty(t, a.Ends())
	_, err = s.Read(make([]byte, 1))
	require.ErrorIs(t, err, ErrReset)
	s, err = a.Open(soon(t), c.Key(), echoProtocol)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

// Connections from strangers do not show at which address members can reach this machine.
func TestEndsOmitsStrangers(t *testing.T) {
	b := newAddressBook()
	a := b.start(t, 1, nil)
	stranger := newAddressBook()
	stranger.write(a.Key(), a.Addr().String())
	x := stranger.start(t, 9, nil)
	s, err := x.Open(soon(t), a.Key(), echoProtocol)
	require.NoError(t, err)
	require.NotEmpty(t, x.Ends())
	require.Empty(t, a.Ends())
	require.NoError(t, s.Close())
}
