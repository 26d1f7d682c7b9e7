package fabric

import (
	"errors"
	"math/bits"
	"net"
	"os"
	"time"
)

// A Socket is a stream with the TCP options and statistics of Linux. Every connection that a Host
// dials or accepts implements it.
type Socket interface {
	net.Conn
	// TCPInfo returns the statistics of the sending direction. It fails once the stream is closed.
	TCPInfo() (TCPInfo, error)
	// CongestionControl returns the name of the algorithm. The default is "cubic".
	CongestionControl() (string, error)
	// SetCongestionControl accepts "bbr", which ignores random loss, and "cubic" and "reno", which
	// share one model. It returns ErrNoAlgorithm for any other name.
	SetCongestionControl(name string) error
	// SetMaxRetransmitTimeout sets TCP_RTO_MAX_MS. A lower value also makes the stream time out
	// sooner.
	SetMaxRetransmitTimeout(time.Duration) error
	// AwaitSendable blocks until fewer than the given number of bytes are unsent, or a write would
	// fail.
	AwaitSendable(bytes int) error
}

// ErrNoAlgorithm is returned for a congestion control algorithm that is not modelled.
var ErrNoAlgorithm = errors.New("fabric: no such congestion control")

// TCPInfo holds the statistics of a Socket.
type TCPInfo struct {
	RTT, MinRTT            time.Duration // smoothed and lowest; both include queues
	Packets, Retransmitted int64         // Packets includes Retransmitted
	Unsent, Unacked        int64         // bytes; Unacked includes Unsent
}

// observeRTT updates the estimates with the round-trip time of a segment's first transmission, as
// in RFC 6298.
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
		return c.opError("set", net.ErrClosed)
	}
	return f(c.out)
}

func (c *conn) TCPInfo() (info TCPInfo, err error) {
	err = c.option(func(h *halfStream) error {
		info = h.info
		info.Unsent, info.Unacked = int64(h.waiting), int64(h.waiting+h.inFlight)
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
		for h.waiting >= bytes && c.checkWritable() == nil {
			c.host.net.wait(&c.writable, c.writeDeadline)
		}
		if expired(c.writeDeadline) {
			return c.opError("write", os.ErrDeadlineExceeded)
		}
		return nil
	})
}

// giveUpAfter returns how long Linux keeps retransmitting. This is the sum of maxResend timeouts
// that start at minRetry and double up to cap. With the default cap, it is 15 minutes.
func giveUpAfter(cap time.Duration) time.Duration {
	doublings := bits.Len64(uint64(cap/minRetry)) - 1
	return min(giveUp, (2<<doublings-1)*minRetry+time.Duration(maxResend-doublings)*cap)
}
