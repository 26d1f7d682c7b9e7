// Package mss opens TCP sockets whose packets fit into 1,280 bytes, the minimum MTU of IPv6.
//
// Some carriers, tunnels and bridges drop larger packets without an ICMP error. TCP then stalls, and
// Linux recovers only if root has set net.ipv4.tcp_mtu_probing. A socket announces its maximum
// segment size (MSS) in the handshake, so a limit at either end applies to both directions. The
// limit cannot be lowered later, and is therefore set before any packet is lost.
package mss

import (
	"net"
	"net/netip"
	"syscall"
)

// Bytes is the maximum segment size: 1,280 bytes less the IPv6 and TCP headers. It also applies to
// IPv4, because one listener accepts both. On Ethernet, the additional headers cost 0.9 %.
const Bytes = 1280 - 40 - 20

// A Control prepares a socket before it connects or listens, as net.Dialer.Control does.
type Control = func(network, address string, s syscall.RawConn) error

// Dialer returns a dialer that limits the segment size, and then calls also, which may be nil.
func Dialer(also Control) *net.Dialer { return &net.Dialer{Control: limitAnd(also)} }

// ListenConfig is like Dialer for a listener. Accepted connections inherit the limit.
func ListenConfig(also Control) *net.ListenConfig {
	c := &net.ListenConfig{Control: limitAnd(also)}
	c.SetMultipathTCP(false) // Go's default for listeners, on which most kernels refuse TCP_MAXSEG
	return c
}

func limitAnd(also Control) Control {
	return func(network, address string, s syscall.RawConn) error {
		if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() {
			if err := s.Control(limit); err != nil {
				return err
			}
		}
		if also == nil {
			return nil
		}
		return also(network, address, s)
	}
}
