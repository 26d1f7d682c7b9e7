package fabric

import (
	"errors"
	"math/bits"
	"net"
	"os"
	"time"
)

// A Socket is a stream with the TCP options and statistics of Linux. Every connection that a Host
// dials or accepts is one.
type Socket interface {
	net.Conn
	// TCPInfo describes the sending direction. It fails once the stream is closed.
	TCPInfo() (TCPInfo, error)
	// CongestionControl is "cubic" until SetCongestionControl changes it.
	CongestionControl() (string, error)
	// SetCongestionControl accepts "bbr", which ignores random loss, and "cubic" and "reno", which
	// are modelled alike. Anything else is ErrNoAlgorithm.
	SetCongestionControl(name string) error
	// SetMaxRetransmitTimeout is TCP_RTO_MAX_MS. It also shortens the time until the stream gives up.
	SetMaxRetransmitTimeout(time.Duration) error
	// AwaitSendable blocks until fewer than that many bytes are unsent, or writing would fail.
	AwaitSendable(bytes int) error
}

// ErrNoAlgorithm is returned for a congestion control algorithm that is not modelled.
var ErrNoAlgorithm = errors.New("fabric: no such congestion control")

// TCPInfo holds the statistics of a Socket.
type TCPInfo struct {
	RTT, MinRTT            time.Duration // smoothed and lowest; both include queues
	Packets, Retransmitted int64         // Packets includes Retransmitted
	Unsent                 int64         // bytes
}

// observeRTT takes the round trip of a segment's first transmission, as in RFC 6298.
func (i *TCPInfo) observeRTT(rtt time.Duration, acks int) {
	if i.RTT == 0 {
		i.RTT, i.MinRTT = rtt, rtt
	}
	for range acks {
		i.RTT += (rtt - i.RTT) / 8
	}
	i.MinRTT = min(i.MinRTT, rtt)
}

// option runs f under the network's lock, unless c is closed.
func (c *conn) option(f func(h *halfStream) error) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.fault("set", net.ErrClosed)
	}
	return f(c.out)
}

func (c *conn) TCPInfo() (info TCPInfo, err error) {
	err = c.option(func(h *halfStream) error {
		info = h.info
		info.Unsent = int64(h.waiting)
		return nil
	})
	return info, err
}

func (c *conn) CongestionControl() (name string, err error) {
	err = c.option(func(h *halfStream) error {
		name = h.congestion
		return nil
	})
	return name, err
}

func (c *conn) SetCongestionControl(name string) error {
	if name != bbr && name != cubic && name != "reno" {
		return ErrNoAlgorithm
	}
	return c.option(func(h *halfStream) error {
		h.congestion = name
		return nil
	})
}

func (c *conn) SetMaxRetransmitTimeout(d time.Duration) error {
	return c.option(func(h *halfStream) error {
		h.maxRetry = min(max(d, time.Second), maxRetry)
		return nil
	})
}

func (c *conn) AwaitSendable(bytes int) error {
	return c.option(func(h *halfStream) error {
		h.sendMark = bytes
		defer func() { h.sendMark = 0 }()
		for h.waiting >= bytes && c.unwritable() == nil {
			c.host.net.wait(&c.writable, c.writeDeadline)
		}
		if expired(c.writeDeadline) {
			return c.fault("write", os.ErrDeadlineExceeded)
		}
		return nil
	})
}

// giveUpAfter is how long Linux retransmits: as long as maxResend timeouts would take that start at
// minRetry and double up to the cap. With the default cap that is 15 minutes.
func giveUpAfter(cap time.Duration) time.Duration {
	doublings := bits.Len64(uint64(cap/minRetry)) - 1
	return min(giveUp, (2<<doublings-1)*minRetry+time.Duration(maxResend-doublings)*cap)
}
