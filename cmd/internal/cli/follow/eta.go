package follow

import (
	"math"
	"time"
)

// This file estimates the rate and the remaining time of a transfer from progress reports that
// arrive at irregular intervals. It reads no clock: the caller supplies all times.

const (
	// rateWindow is the period over which the rate is averaged. The last two samples always count,
	// even if they are further apart.
	rateWindow = 30 * time.Second
	// resolution is the accuracy of a report's time. It also bounds the number of samples, to
	// rateWindow/resolution + 2.
	resolution = time.Second

	// A transfer has stalled when it has not advanced for stallIntervals times its average
	// interval between advances, and for at least minStall. On a LAN, reports are up to 7.5 s apart.
	stallIntervals = 3
	minStall       = 15 * time.Second
	// firstStall applies until that interval is known. On a narrow radio, reports are up to
	// 90 s apart.
	firstStall = 100 * time.Second
)

// An estimator follows one transfer. The unit of progress is the caller's choice. The zero value is
// ready to use.
type estimator struct {
	samples  []sample  // reports in which the transfer advanced, oldest first
	done     int64     // progress in the newest report
	advanced time.Time // when done last changed
	reported time.Time // time of the newest report
}

type sample struct {
	at   time.Time
	done int64
}

// An estimate describes a transfer at one moment.
type estimate struct {
	// Rate is in units of progress per second; 0 if it is unknown or the transfer has stalled.
	Rate float64
	// Left is the remaining time in whole seconds; 0 if Rate is 0 or the transfer is overdue.
	Left time.Duration
	// Stalled is how long a stalled transfer has not advanced; 0 if it has not stalled.
	Stalled time.Duration
}

// Observe records the progress of the transfer (done) at the given time. The same report may be
// observed repeatedly.
func (e *estimator) Observe(at time.Time, done int64) {
	if done == e.done && !e.reported.IsZero() {
		if at.Sub(e.reported) > resolution {
			e.reported = at
		}
		return
	}
	if done < e.done || at.Sub(e.advanced) > e.stallAfter() {
		e.samples = nil // the rate before a restart or a stall does not predict the rate after it
	}
	e.done, e.advanced, e.reported = done, at, at
	// Zero is not a sample, because the step from zero includes data that the receiver already had.
	if n := len(e.samples); done > 0 && (n == 0 || at.Sub(e.samples[n-1].at) >= resolution) {
		e.samples = append(e.samples, sample{at, done})
	}
	for len(e.samples) > 2 && at.Sub(e.samples[1].at) >= rateWindow {
		e.samples = e.samples[1:]
	}
}

// Estimate returns the estimated state of the transfer at the given time. total is the progress
// value at which the transfer is complete.
func (e *estimator) Estimate(now time.Time, total int64) estimate {
	if e.reported.IsZero() {
		return estimate{}
	}
	if idle := now.Sub(e.advanced); idle > e.stallAfter() {
		return estimate{Stalled: idle}
	}
	if len(e.samples) < 2 || !e.reported.After(e.samples[0].at) {
		return estimate{}
	}
	first := e.samples[0]
	rate := float64(e.done-first.done) / e.reported.Sub(first.at).Seconds()
	left := float64(total-e.done)/rate - now.Sub(e.reported).Seconds()
	return estimate{Rate: rate, Left: time.Duration(math.Ceil(max(left, 0))) * time.Second}
}

func (e *estimator) stallAfter() time.Duration {
	n := len(e.samples)
	if n < 2 {
		return firstStall
	}
	interval := e.samples[n-1].at.Sub(e.samples[0].at) / time.Duration(n-1)
	return max(minStall, stallIntervals*interval)
}
