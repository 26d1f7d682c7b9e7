package linkemu

import (
	"math/rand/v2"
	"time"
)

// burstLoss is the two-state loss model of Gilbert (1960) for one receiver: the bad state loses
// every frame and the good state none.
type burstLoss struct {
	random *rand.Rand
	bad    bool
}

// drops advances the model by one frame and reports whether that frame is lost.
func (b *burstLoss) drops(l Link) bool {
	p := l.Loss
	if l.Burst > 1 && l.Loss > 0 {
		// The bad state lasts Burst frames on average, and its stationary probability is Loss.
		recovery := 1 / l.Burst
		p = recovery * l.Loss / (1 - l.Loss)
		if b.bad {
			p = 1 - recovery
		}
	}
	b.bad = b.random.Float64() < p
	return b.bad
}

// fades is the schedule of temporary signal outages (fades) of one port. It has its own random
// source, so the schedule depends on the seed but not on the traffic.
type fades struct {
	random *rand.Rand
	start  time.Duration // start of the current or next fade
}

// restart schedules the first fade within one period from now.
func (f *fades) restart(now time.Duration, l Link) {
	if l.FadeEvery > 0 {
		f.start = now + time.Duration(f.random.Int64N(int64(l.FadeEvery)))
	}
}

// covers reports whether the port is in a fade at the given time. The gaps between fades are
// exponentially distributed. The time must not decrease from one call to the next.
func (f *fades) covers(now time.Duration, l Link) bool {
	if l.FadeEvery == 0 {
		return false
	}
	for now >= f.start+l.FadeFor {
		f.start += l.FadeFor + time.Duration(f.random.ExpFloat64()*float64(l.FadeEvery-l.FadeFor))
	}
	return now >= f.start
}
