package delay

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

const (
	// crowdSize is the number of senders above which they are a crowd.
	crowdSize = 8
	// crowdWindows is how many of the smallest windows all senders of a crowd keep together, whatever
	// the delay. That bounds the slowdown if another application starts to fill the channel.
	crowdWindows = 4
)

// Channel describes what the members share.
type Channel struct {
	Senders int // how many members are uploading
	// UsualRTT is the round-trip time without image transfers. A crowd regulates only the delay above it.
	UsualRTT time.Duration
}

// A crowd limits a sender to a fraction of minWindow by pauses between its writes, as in Swift
// (Kumar et al. 2020). Its zero value makes no pauses.
//
// A radio channel serves the members with waiting data in turn. With 70 such members at 10 Mbit/s,
// a voter can send only eight packets per second, which is too few to remain the leader. A member
// that pauses has no waiting data, and leaves its turn to the others.
type crowd struct {
	pause float64   // round trips without data for each round trip with data
	next  time.Time // when the next write may start
}

// update scales the pause after a new round-trip sample.
func (c *crowd) update(s tcpinfo.Stats, baseline time.Duration, senders int) {
	// On a narrow channel, a single sender's window of four packets causes more delay than localTarget.
	wanted := s.MinRTT + baseline + max(localTarget, s.MinRTT)
	period := (1 + c.pause) * math.Sqrt(float64(s.RTT)/float64(wanted))
	c.pause = max(0, min(period, float64(senders)/crowdWindows)-1)
}

func (c *crowd) pauses() bool { return c.pause > 0 }

// stretch returns the time in which one window is sent, including the pause.
func (c *crowd) stretch(rtt time.Duration) time.Duration {
	return time.Duration(float64(rtt) * (1 + c.pause))
}

// wrote starts the pause after a write of n bytes.
func (c *crowd) wrote(now time.Time, n int, rtt time.Duration) {
	if c.pauses() {
		c.next = now.Add(c.stretch(rtt) * time.Duration(min(n, minWindow)) / minWindow)
	}
}
