package stripe

import (
	"context"
	"time"
)

const (
	// probeAfter is the silence after bulk data at which the dialer checks that the peer is reachable.
	probeAfter = 500 * time.Millisecond
	// redialAfter and redialRTTs round trips without a response make the dialer open another lane,
	// and again after each such period.
	redialAfter = time.Second
	redialRTTs  = 4
	// giveUpPeriods is the number of such periods without a response after which the stream fails.
	giveUpPeriods = 30
	// maxDialing bounds concurrent dials, well below what a host accepts from one address.
	maxDialing = 8
	// dialPause is how long widen opens no lanes after a lane has failed.
	dialPause = 2 * time.Second
)

// A redialer holds the dialing side's state for opening lanes.
type redialer struct {
	lastActivity time.Time // when a frame last arrived or a lane was added
	unprobed     int       // bytes received since the last probe
	dialed       time.Time // when a lane was last dialed because of silence
	failed       time.Time // when a lane last failed, or could not be opened
	dialing      int
	numbered     uint16 // the last lane number
}

func (r *redialer) received(now time.Time, bytes int) {
	if r.lastActivity = now; bytes > smallWrite {
		r.unprobed = min(r.unprobed+bytes, maxBody)
	}
}

func (r *redialer) laneEnded(now time.Time) { r.failed = now }

func (r *redialer) probeDue() bool { return r.unprobed > 0 }

// watchSilence opens a new lane when the peer has stopped responding. It runs on the dialing side,
// which cannot see whether the peer's TCP is in retransmission backoff. When bulk data stops
// arriving, watchSilence therefore sends a probe to test whether the peer still responds. The
// result is false if the peer has been silent for so long that the stream should fail. c.mu is
// held.
func (c *Conn) watchSilence(now time.Time) bool {
	r := &c.redial
	if c.resume != nil { // the silence is caused by this side
		return true
	}
	if r.probeDue() && now.Sub(r.lastActivity) >= probeAfter+c.path.rtt {
		r.unprobed, c.ackLane().probe, c.ackPending, c.ackWaited = 0, true, true, true
	}
	var silence time.Duration
	for _, l := range c.lanes {
		if len(l.flights) > 0 {
			silence = max(silence, min(now.Sub(l.progress), now.Sub(r.lastActivity)))
		}
	}
	period := redialAfter + redialRTTs*c.path.rtt
	if silence >= period && now.Sub(r.dialed) >= period && c.mayDial() {
		r.dialed = now
		c.startDial()
	}
	return silence < giveUpPeriods*period
}

// widen opens the lanes that the peer has requested. c.mu is held.
func (c *Conn) widen(now time.Time) {
	for len(c.lanes)+c.redial.dialing < c.width.want && now.Sub(c.redial.failed) >= dialPause && c.mayDial() {
		c.startDial()
	}
}

func (c *Conn) mayDial() bool {
	n := c.redial.dialing
	return !c.closed && c.err == nil && n < maxDialing && len(c.lanes)+n < maxLanes && n < c.endpoint.spareLanes()
}

// startDial opens a lane in the background. c.mu is held.
func (c *Conn) startDial() {
	c.redial.dialing++
	c.redial.numbered = max(c.redial.numbered+1, 1)
	go c.addLane(c.ctx, c.redial.numbered)
}

// addLane dials and attaches a lane. It discards dial errors, because the stream can continue
// without the new lane. If no lane is left, the stream fails anyway.
func (c *Conn) addLane(ctx context.Context, number uint16) {
	l, err := c.dial(ctx)
	if err == nil && !c.attach(l, number) {
		err = l.Reset()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.redial.dialing--
	if err != nil {
		c.redial.laneEnded(time.Now())
	}
	c.widen(time.Now())
}
