// Package tcpinfo describes the TCP state of a connection.
package tcpinfo

import "time"

// Stats describes the sending direction of one or more connections. Zero values are unknown.
type Stats struct {
	RTT    time.Duration // smoothed round-trip time, including queues
	MinRTT time.Duration // lowest recent round-trip time
	// Packets counts the data packets sent, including the Retransmitted ones.
	Packets, Retransmitted int64
	// Unsent is how many written bytes wait for their first transmission.
	Unsent int64
	// Unacked is how many written bytes the peer has not acknowledged, including the Unsent ones.
	Unacked int64
}

// minPackets is the smallest sample from which loss is estimated.
const minPackets = 30

// Loss estimates the share of packets that are lost, from 0 to 1. known is false until enough
// packets have been sent.
func (s Stats) Loss() (share float64, known bool) {
	if s.Packets < minPackets {
		return 0, false
	}
	return min(1, float64(s.Retransmitted)/float64(s.Packets)), true
}

// A Socket gives access to the TCP state of a connection. A simulated connection may implement it.
type Socket interface {
	// Stats fails once the connection is closed.
	Stats() (Stats, error)
	// CongestionControl returns the name of the algorithm in use.
	CongestionControl() (string, error)
	// SetCongestionControl selects an algorithm. Errors include p2p.ErrCongestionDenied and
	// p2p.ErrCongestionMissing.
	SetCongestionControl(name string) error
	// SetMaxRetransmitTimeout caps the exponential backoff of retransmissions. It fails on Linux
	// before 6.15 and on other systems.
	SetMaxRetransmitTimeout(time.Duration) error
	// SetUserTimeout makes the connection fail when data stays unacknowledged for that long.
	SetUserTimeout(time.Duration) error
	// AwaitSendable blocks until fewer than the given number of written bytes wait for their first
	// transmission. It fails like a write.
	AwaitSendable(bytes int) error
}
