// Package delay limits a node's bulk traffic so that it does not build queues on the link, which it
// shares with the robot's video and teleoperation, with gossip and Raft, and often with other robots.
//
// The limit is a window: the bytes that all streams together have written and that are not yet
// acknowledged. Unlike a rate, a window bounds the queue at once when the capacity falls. On a shared
// channel, that happens whenever another member starts to send.
//
// Once per round trip, the window is scaled by the ratio of the wanted round-trip time to the measured
// one, as in FAST TCP (Wei et al. 2006). Loss is ignored.
//
// Jitter and other applications' queues raise the round trip too. Delay that remains although the
// window has fallen far becomes the baseline, and only the delay above it is regulated.
//
// When a crowd downloads over one channel, even the smallest windows saturate it together. Each
// sender then also pauses between its writes; see crowd.
//
// A Limiter is a state machine without a clock or I/O. It is not safe for concurrent use.
package delay

import (
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/tcpinfo"
)

const (
	// Interval is how often a stream should report its statistics while it sends.
	Interval = 50 * time.Millisecond
	// The link is congested when the queueing delay stays above trigger plus a quarter of the minimum
	// round trip for triggerTime and a round trip. The window then holds the delay at target. Short
	// queues and bursts are left alone, because a tight window costs throughput.
	trigger     = 70 * time.Millisecond
	triggerTime = 200 * time.Millisecond
	target      = 40 * time.Millisecond
	// strictTrigger and strictTarget apply to a Strict limiter on a path whose round-trip time is below
	// nearRTT. On such a path, BBR overestimates the bandwidth and sends bursts that each fill a queue.
	strictTrigger = 25 * time.Millisecond
	strictTarget  = 20 * time.Millisecond
	nearRTT       = 5 * time.Millisecond
	// localTrigger and localTarget apply to a Strict limiter on any other path below localRTT. That is
	// usually a shared channel, where other traffic waits in the queues of both ends.
	localTrigger = 40 * time.Millisecond
	localTarget  = 25 * time.Millisecond
	localRTT     = 10 * time.Millisecond
	// noisyLoss is the loss rate above which lost acknowledgements raise the round-trip time by
	// more than strictTrigger.
	noisyLoss = 0.02
	// filterTime is how long a sample counts. Delayed acknowledgements and queues on the return path
	// only increase the round-trip time. The lowest recent sample of any stream is therefore the best
	// estimate of the uplink's queue.
	filterTime = 3 * Interval
	// releaseTime is how long the delay must stay below the target before congestion has ended.
	releaseTime = 5 * time.Second
	// minWindow is four packets, the fewest with which TCP detects a loss without a timeout. One stream
	// is enough to fill tightWindow. A window above maxWindow is lifted unless the link is congested.
	minWindow   = 4700
	tightWindow = 32 << 10
	maxWindow   = 1 << 20
	// startRate, in bytes per second, sets the first window of a Strict limiter.
	startRate = 512 << 10
	// The window doubles at most once in these times, with and without congestion. The smoothed round
	// trip lags, so a faster growth would overshoot.
	carefulDoubling = time.Second
	startDoubling   = 500 * time.Millisecond
	// The delay becomes the baseline when it has not halved for episodeTime, although the window has
	// fallen by baselineFactor. At minWindow, it must have stayed above the trigger instead.
	episodeTime    = 3 * time.Second
	baselineFactor = 8
	// baselineTime is the time constant with which the baseline follows a lower delay.
	baselineTime = 3 * time.Second
	// minPoll is the shortest wait for room in the window.
	minPoll = 2 * time.Millisecond
	// idleTime is how long after the last report the window and the delay count as current.
	idleTime = 10 * time.Second
)

// A Limiter computes a window for bulk traffic from the measured queueing delay, and admits writes
// to it. Its zero value imposes no limit until it measures a queue.
type Limiter struct {
	// Strict keeps the queue shorter, and starts with a small window.
	Strict bool
	// Shared means that all members use one channel. Delay at the smallest window then comes from the
	// others, and must not become the baseline.
	Shared bool
	// Channel may be changed at any time.
	Channel Channel

	nearest time.Duration // the lowest round trip to a local peer; see Local

	streams []*stream // those that reported recently

	window  float64 // bytes; 0 is none
	updated time.Time
	waited  bool  // the window has delayed a write since updated
	peak    int64 // the most bytes in the window since updated

	rtt       time.Duration // as of updated
	queue     time.Duration // rtt above its minimum
	baseline  time.Duration // the part of queue that sending less does not remove
	late      time.Time     // when the delay was last above the target
	calm      time.Time     // when it was last below the trigger
	congested bool
	episode   episode
	crowd     crowd
}

type stream struct {
	name          string
	tcpinfo.Stats           // Unacked includes the writes since the report
	reported      time.Time // when Stats was last replaced
	active        time.Time // when it last wrote, or its connections sent or got an acknowledgement
	sampled       time.Time // when RTT last changed; the round trip of an idle connection is stale
}

// An episode is a period during which the queueing delay stays above its target although the traffic
// fits into the window.
type episode struct {
	since  time.Time     // zero outside an episode
	window float64       // at the start
	queue  time.Duration // at the start
}

// Local corrects the statistics of a stream to a peer on the local network. A connection that was
// opened on a busy channel has never measured the round trip without a queue, but an earlier one has.
func (l *Limiter) Local(s tcpinfo.Stats) tcpinfo.Stats {
	if s.MinRTT > 0 && (l.nearest == 0 || s.MinRTT < l.nearest) {
		l.nearest = s.MinRTT
	}
	s.MinRTT = min(s.MinRTT, 2*l.nearest+target)
	return s
}

// Observe records the statistics of a stream that has data to send.
func (l *Limiter) Observe(now time.Time, name string, s tcpinfo.Stats) {
	if s.RTT <= 0 || s.MinRTT <= 0 {
		return
	}
	if now.Sub(l.updated) >= idleTime {
		if *l = (Limiter{Strict: l.Strict, Shared: l.Shared, Channel: l.Channel, nearest: l.nearest, updated: now, calm: now, rtt: s.RTT}); l.Strict {
			l.window = max(2*minWindow, startRate*s.MinRTT.Seconds())
		}
	}
	l.streams = slices.DeleteFunc(l.streams, func(t *stream) bool { return now.Sub(t.reported) >= idleTime })
	t := l.stream(name)
	if t == nil {
		t = &stream{name: name, Stats: s}
		l.streams = append(l.streams, t)
	}
	if s.Unacked < t.Unacked || s.Packets != t.Packets {
		t.active = now
	}
	if s.RTT != t.RTT || s.Packets != t.Packets && s.Unacked < t.Unacked {
		t.sampled = now
	}
	t.Stats, t.reported = s, now
	l.peak = max(l.peak, l.used(now, t))
	if t.sampled.Equal(now) && now.Sub(l.updated) >= max(Interval, min(l.rtt, s.RTT)) {
		l.update(now, t)
	}
}

func (l *Limiter) stream(name string) *stream {
	return lists.First(l.streams, func(t *stream) bool { return t.name == name })
}

// used returns the bytes in the window as the stream own sees them. It leaves out other streams that
// have stalled, or whose last report is so old that their bytes have arrived.
func (l *Limiter) used(now time.Time, own *stream) (bytes int64) {
	for _, t := range l.streams {
		if t == own || now.Sub(t.reported) <= max(l.rtt, t.RTT) && now.Sub(t.active) <= 2*l.rtt+Interval {
			bytes += t.Unacked
		}
	}
	return bytes
}

// update adjusts the window. t has just measured its round trip.
func (l *Limiter) update(now time.Time, t *stream) {
	s, goal, threshold, unsent := t.Stats, target, trigger, int64(0)
	loss, _ := s.Loss()
	strict := l.Strict && s.MinRTT < nearRTT && loss < noisyLoss
	for _, other := range l.streams {
		if now.Sub(other.sampled) > filterTime+other.MinRTT {
			continue
		}
		unsent += other.Unsent
		if !strict && other.RTT-other.MinRTT < s.RTT-s.MinRTT { // on a strict path, this would hide the bursts
			s = other.Stats
		}
	}
	if l.crowded() || l.Strict && s.MinRTT < localRTT {
		goal, threshold = localTarget, localTrigger
	}
	if threshold += s.MinRTT / 4; strict {
		goal, threshold = strictTarget, strictTrigger
	}
	l.rtt, l.queue = s.RTT, max(0, s.RTT-s.MinRTT)
	if l.crowded() { // one sender's smaller window does not shorten a crowd's queue, so checkBaseline cannot work
		l.baseline = max(0, l.Channel.UsualRTT-s.MinRTT)
	} else if l.queue < l.baseline {
		l.baseline += time.Duration(float64(l.baseline-l.queue) * math.Expm1(-float64(now.Sub(l.updated))/float64(baselineTime)))
	}
	if l.queue-l.baseline > goal {
		l.late = now
	}
	if l.queue-l.baseline <= threshold {
		l.calm = now
	}
	l.congested = now.Sub(l.calm) >= triggerTime+s.MinRTT || l.congested && now.Sub(l.late) < releaseTime
	if !l.congested {
		goal = threshold
	}
	if l.crowded() && l.window == minWindow {
		l.crowd.update(s, l.baseline, l.Channel.Senders)
	} else {
		l.crowd = crowd{}
	}
	if !l.crowd.pauses() {
		l.scale(float64(s.MinRTT+l.baseline+goal)/float64(s.RTT), unsent, min(now.Sub(l.updated), s.RTT+Interval))
	}
	l.checkBaseline(now)
	l.updated, l.waited, l.peak = now, false, 0
}

// crowded reports whether many members upload, and this node shares a channel with local peers.
func (l *Limiter) crowded() bool { return l.Shared && l.nearest > 0 && l.Channel.Senders > crowdSize }

// scale moves the window towards the given multiple of itself. unsent is the part of the window that
// TCP holds back, and elapsed is the length of the round.
func (l *Limiter) scale(ratio float64, unsent int64, elapsed time.Duration) {
	switch {
	case l.congested && ratio < 1:
		// Scaling what was really in use keeps the window from collapsing while a queue drains.
		if fits := max(float64(l.peak)*math.Sqrt(ratio), minWindow); l.window == 0 || fits < l.window {
			l.window = fits
		}
	case ratio < 1 || !l.waited || l.congested && float64(unsent) > max(l.window/2, minWindow):
	case l.congested:
		l.window *= min(math.Sqrt(ratio), math.Exp2(float64(elapsed)/float64(carefulDoubling)))
	default:
		if l.window *= min(ratio, math.Exp2(float64(elapsed)/float64(startDoubling))); l.window > maxWindow {
			l.window = 0
		}
	}
}

// checkBaseline detects queueing delay that persists although the window has been lowered
// substantially, and ignores that delay from then on. Without a baseline, jitter or another download
// that keeps the queue full would starve the image transfer.
func (l *Limiter) checkBaseline(now time.Time) {
	e := &l.episode
	if l.crowded() || !l.congested || !l.late.Equal(now) || float64(l.peak) > 3*l.window {
		*e = episode{}
		return
	}
	if e.since.IsZero() || l.queue < e.queue/2 {
		*e = episode{now, l.window, l.queue}
	}
	useless := l.window <= e.window/baselineFactor
	if l.window == minWindow {
		useless = !l.Shared && (useless || now.Sub(l.calm) >= episodeTime)
	}
	if useless && now.Sub(e.since) >= episodeTime {
		l.baseline, l.congested, l.calm, *e = min(e.queue, l.queue), false, now, episode{}
	}
}

// Admit takes room in the window for a write of n bytes. If there is none, it returns how long the
// stream should wait before it reports again and retries.
func (l *Limiter) Admit(now time.Time, name string, n int) (wait time.Duration) {
	t := l.stream(name)
	if t == nil {
		return 0
	}
	if now.Before(l.crowd.next) {
		return l.crowd.next.Sub(now)
	}
	used := l.used(now, t)
	if l.limits(now) && (used > 0 && float64(used+int64(n)) > l.window) {
		// A stream that has waited for long retries less often, so that pieces are sent one by one.
		l.waited = true
		return max(minPoll, l.rtt/8, min(now.Sub(t.active)/4, l.rtt+Interval))
	}
	t.Unacked, t.active = t.Unacked+int64(n), now
	l.crowd.wrote(now, n, l.rtt)
	l.peak = max(l.peak, used+int64(n))
	return 0
}

func (l *Limiter) limits(now time.Time) bool { return l.window > 0 && now.Sub(l.updated) < idleTime }

// Step returns how many of n bytes the caller should pass to Admit and send in one write.
func (l *Limiter) Step(now time.Time, n int) int {
	if !l.limits(now) {
		return n
	}
	return min(n, max(minWindow/2, int(l.window/4)))
}

// Tight returns Limit if the window is so small that one stream fills it, and otherwise 0.
func (l *Limiter) Tight(now time.Time) int64 {
	if l.window >= tightWindow {
		return 0
	}
	return l.Limit(now)
}

// Limit returns the rate that the window allows in bytes per second, or 0 unless the link is congested.
func (l *Limiter) Limit(now time.Time) int64 {
	if !l.congested || !l.limits(now) {
		return 0
	}
	return int64(l.window / l.crowd.stretch(l.rtt).Seconds())
}

// Queue returns the queueing delay, which is the round-trip time above its minimum. known is false
// if no stream has reported recently.
func (l *Limiter) Queue(now time.Time) (delay time.Duration, known bool) {
	return l.queue, now.Sub(l.updated) < idleTime
}
