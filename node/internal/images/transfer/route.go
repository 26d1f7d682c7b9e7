package transfer

import (
	"net"
	"net/netip"
)

// AllowsAddress reports whether transfer.interfaces lets images use a local IP address.
func (ts *Service) AllowsAddress(local netip.Addr) bool {
	return ts.interfaces.allow(net.TCPAddrFromAddrPort(netip.AddrPortFrom(local, 0))) == nil
}
