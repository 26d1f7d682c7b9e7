// Package delay limits a node's bulk traffic so that it does not build queues on the link, which it
// shares with the robot's video and teleoperation and with gossip and Raft.
//
// The signal is queueing delay: TCP's round-trip time above its minimum. Loss is ignored. One limit
// applies to all connections together, so opening more of them does not lengthen the queue.
//
// Jitter and other applications' queues raise the round trip too. Delay that remains although the
// limit has fallen far becomes the baseline, and only the delay above it is regulated.
//
// A Limiter is a state machine without a clock or I/O. It is not safe for concurrent use.
package delay

import (
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/internal/tcp"
)

const (
	// Interval is how often a stream should report its round-trip time while it sends.
	Interval = 50 * time.Millisecond
	// A limit is set when the queueing delay stays above trigger plus a quarter of the minimum round
	// trip for minHorizon and a round trip. It then holds the delay at target. Short queues and
	// bursts are left alone, because any limit costs throughput.
	trigger = 70 * time.Millisecond
	target  = 20 * time.Millisecond
	// sharedTarget applies while several streams send. Each is then slow enough for its receiver to
	// delay acknowledgements, which also wait in the receiver's own queue.
	sharedTarget = 45 * time.Millisecond
	// strictTrigger replaces trigger for a Strict limiter on a path whose round-trip time is below
	// nearRTT. On such a path, BBR overestimates the bandwidth and sends bursts that each fill a
	// queue.
	strictTrigger = 25 * time.Millisecond
	nearRTT       = 5 * time.Millisecond
	// noisyLoss is the loss rate above which lost acknowledgements raise the round-trip time by
	// more than strictTrigger.
	noisyLoss = 0.02
	// filterTime is how long a sample is kept after newer samples of its stream arrive. Delayed
	// acknowledgements and queues on the return path only increase the round-trip time. The lowest
	// recent sample of any stream is therefore the best estimate of the uplink's queue.
	filterTime = 3 * Interval
	// The controller corrects an error within about its horizon. It oscillates if that is less
	// than horizonRTTs round trips.
	minHorizon  = 200 * time.Millisecond
	horizonRTTs = 3
	// minRate, in bytes per second, is the lowest limit: an update must still arrive.
	minRate = 16 << 10
	// releaseHorizons is how many horizons the delay must stay below the target before the limit is
	// lifted.
	releaseHorizons = 25
	// The delay becomes the baseline when it has stayed above the target for at least
	// baselineHorizons, and the limit has meanwhile fallen by baselineFactor.
	baselineHorizons = 3
	baselineFactor   = 4
	// drainedBytes is the backlog of a stream below which the limit, not TCP, sets its rate.
	drainedBytes = 32 << 10
	// baselineTime is the time constant with which the baseline follows a lower delay.
	baselineTime = 3 * time.Second
	// stepTime sets the size of one write, as a duration at the limit. It bounds the queue that a
	// burst builds.
	stepTime = 20 * time.Millisecond
	minStep  = 4 << 10
	// idleTime is how long after the last report the limit and the delay count as current.
	idleTime = 10 * time.Second
)

// A Limiter computes a rate limit for bulk traffic from the measured queueing delay, and paces
// writes to that rate. Its zero value imposes no limit.
type Limiter struct {
	// Strict keeps the queue shorter, at the cost of about a tenth of the throughput.
	Strict bool

	samples []sample // recent samples of all streams

	limit   float64   // bytes per second; 0 is none
	free    time.Time // when the bytes taken so far have been sent at the limit
	updated time.Time
	taken   int     // bytes since updated
	waited  bool    // the limit has delayed a write since updated
	rate    float64 // bytes per second, smoothed over the horizon

	target   time.Duration // the current target delay
	queue    time.Duration // round trip above its minimum, as of updated
	baseline time.Duration // the part of queue that sending less does not remove
	late     time.Time     // when the delay was last above the target
	calm     time.Time     // when it was last below the trigger
	episode  episode
}

type sample struct {
	stream string
	at     time.Time
	tcp.Stats
}

// An episode is a period during which the queueing delay stays above its target while traffic is
// being sent at close to the rate limit.
type episode struct {
	since time.Time // zero outside an episode
	limit float64   // the limit at the start of the episode
}

// Observe records the statistics of a stream that is sending.
func (l *Limiter) Observe(now time.Time, stream string, s tcp.Stats) {
	if s.RTT <= 0 || s.MinRTT <= 0 {
		return
	}
	if now.Sub(l.updated) >= idleTime {
		*l = Limiter{Strict: l.Strict, updated: now, calm: now}
	}
	l.samples = slices.DeleteFunc(l.samples, func(old sample) bool {
		return now.Sub(old.at) > filterTime && old.stream == stream || now.Sub(old.at) > filterTime+minHorizon+old.MinRTT
	})
	l.samples = append(l.samples, sample{stream, now, s})
	if now.Sub(l.updated) < Interval {
		return
	}
	if l.target = target; l.strictOn(s) { // the filter would hide the bursts
		l.update(now, s)
		return
	}
	for _, other := range l.samples {
		if other.stream != stream {
			l.target = sharedTarget
		}
		backlog := max(s.Unsent, other.Unsent)
		if other.RTT-other.MinRTT < s.RTT-s.MinRTT {
			s = other.Stats
		}
		s.Unsent = backlog
	}
	l.update(now, s)
}

func (l *Limiter) strictOn(s tcp.Stats) bool {
	loss, _ := s.Loss()
	return l.Strict && s.MinRTT < nearRTT && loss < noisyLoss
}

func (l *Limiter) update(now time.Time, s tcp.Stats) {
	horizon, elapsed := max(minHorizon, horizonRTTs*s.RTT), now.Sub(l.updated)
	l.rate += (float64(l.taken)/elapsed.Seconds() - l.rate) * weight(elapsed, horizon)
	queue, threshold := max(0, s.RTT-s.MinRTT), trigger+s.MinRTT/4
	if l.strictOn(s) {
		threshold = strictTrigger
	}
	rise := queue - l.queue
	l.queue = queue
	if queue < l.baseline {
		l.baseline -= time.Duration(float64(l.baseline-queue) * weight(elapsed, baselineTime))
	}
	if queue-l.baseline > l.target {
		l.late = now
	}
	if queue-l.baseline <= threshold {
		l.calm = now
	}
	switch {
	case l.limit == 0 && now.Sub(l.calm) >= minHorizon+s.MinRTT:
		l.limit = max(l.rate/2, minRate) // the rate includes what only filled the buffers
	case now.Sub(l.late) >= releaseHorizons*horizon:
		l.limit = 0
	case l.limit > 0:
		before := l.limit
		l.regulate(now, rise, min(elapsed, horizon/2), horizon)
		if queue-l.baseline > trigger { // a falling delay must not raise the limit yet
			l.limit = max(min(l.limit, before, l.rate), minRate)
		}
		l.checkBaseline(now, s.Unsent > drainedBytes, horizon)
	}
	l.updated, l.taken, l.waited = now, 0, false
}

// weight returns the weight of a new sample in an exponential moving average with time constant
// tau.
func weight(elapsed, tau time.Duration) float64 { return -math.Expm1(-float64(elapsed) / float64(tau)) }

// checkBaseline detects queueing delay that persists although the rate limit has been lowered
// substantially. It records that delay as the baseline, which the Limiter ignores from then on, and
// removes the rate limit. Without a baseline, delay caused by jitter or by another download that
// keeps the queue full would starve the image transfer.
func (l *Limiter) checkBaseline(now time.Time, backlog bool, horizon time.Duration) {
	switch e := l.episode; {
	case !l.late.Equal(now):
		l.episode = episode{}
	case e.since.IsZero() || backlog || l.rate < l.limit/2:
		l.episode = episode{now, l.limit}
	case now.Sub(e.since) >= baselineHorizons*horizon && l.limit <= max(e.limit/baselineFactor, minRate):
		l.baseline, l.limit, l.episode = l.queue, 0, episode{}
	}
}

// regulate adjusts the rate limit to keep the queueing delay at its target, using a
// proportional-derivative controller. The parameter rise is the change in the delay since the last
// update, and horizon is the controller's time constant.
//
// The controller assumes that the delay grows in proportion to the excess sending rate. For
// example, sending 10 % faster than the link's capacity adds 0.1 s of delay per second. The gains
// are chosen so that this system is critically damped.
func (l *Limiter) regulate(now time.Time, rise, elapsed, horizon time.Duration) {
	h := float64(horizon)
	excess := float64(l.queue - l.baseline - l.target)
	change := -2 * float64(rise) / h
	if excess > 0 || l.waited { // a limit that is not used must not grow
		// The longer the delay has been low, the further the link's capacity is likely to be.
		const acceleration = 0.02
		change += (acceleration*float64(now.Sub(l.late)) - excess) * float64(elapsed) / (h * h)
	}
	l.limit = max(l.limit*math.Exp(change), minRate)
}

// Take accounts for n bytes and returns how long to wait before sending them.
func (l *Limiter) Take(now time.Time, n int) time.Duration {
	l.taken += n
	if l.Limit(now) == 0 {
		return 0
	}
	if earliest := now.Add(-stepTime); l.free.Before(earliest) {
		l.free = earliest
	}
	wait := max(0, l.free.Sub(now))
	l.free = l.free.Add(time.Duration(float64(n) / l.limit * float64(time.Second)))
	l.waited = l.waited || wait > 0
	return wait
}

// Step returns how many of n bytes the caller should pass to Take and send in one write.
func (l *Limiter) Step(n int) int {
	if l.limit == 0 {
		return n
	}
	return int(min(float64(n), max(minStep, l.limit*stepTime.Seconds())))
}

// Limit returns the limit in bytes per second, or 0 if there is none.
func (l *Limiter) Limit(now time.Time) int64 {
	if now.Sub(l.updated) >= idleTime {
		return 0
	}
	return int64(l.limit)
}

// Queue returns the queueing delay, which is the round-trip time above its minimum. known is false
// if no stream has reported recently.
func (l *Limiter) Queue(now time.Time) (delay time.Duration, known bool) {
	return l.queue, now.Sub(l.updated) < idleTime
}
