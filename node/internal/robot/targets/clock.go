package targets

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// maxClockSkew is how far a robot's clock may differ from the swarm's time.
	maxClockSkew = rollout.MaxAheadSeconds * time.Second
	// Two signed times confirm each other if they are at least minSampleDistance apart, and took
	// equally long to arrive, within maxDeliveryJitter.
	minSampleDistance = time.Minute
	maxDeliveryJitter = 20 * time.Second
)

// A timeSample is a signed time, and the moment at which this node received it.
type timeSample struct{ signed, received time.Time }

// aheadOf returns how much later the current time is according to s than according to other.
func (s timeSample) aheadOf(other timeSample) time.Duration {
	return s.signed.Sub(other.signed) - s.received.Sub(other.received)
}

// A clockCheck compares the local clock with the swarm's signed times. The zero value is ready to use.
//
// One signed time shows that a clock is behind. It cannot show that a clock is ahead, because the
// document may be old. That takes two documents that arrived without delay.
type clockCheck struct {
	mu        sync.Mutex
	first     timeSample // the oldest of the latest samples that agree with each other
	confirmed timeSample // zero if there is none
}

// observe records the signed time of a view.
func (c *clockCheck) observe(v *verified.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := timeSample{v.TimeFloor(), v.Learnt}
	if !c.confirmed.signed.IsZero() && s.aheadOf(c.confirmed) > maxDeliveryJitter {
		c.confirmed = timeSample{} // the swarm's time has jumped, or this machine was suspended
	}
	if c.first.signed.IsZero() || s.aheadOf(c.first).Abs() > maxDeliveryJitter {
		c.first = s
	} else if s.signed.Sub(c.first.signed) >= minSampleDistance {
		c.confirmed = s
	}
}

// contradiction describes how the local clock contradicts the swarm's time, or returns "".
func (c *clockCheck) contradiction(v *verified.View) string {
	c.mu.Lock()
	s := c.confirmed
	c.mu.Unlock()
	now := time.Now().Round(0) // compare wall clocks
	if behind := v.Now().Sub(now); behind > maxClockSkew {
		return "the clock is " + formatSkew(behind) + " behind the swarm's time"
	}
	if ahead := now.Sub(s.signed.Add(time.Since(s.received))); !s.signed.IsZero() && ahead > maxClockSkew {
		return "the clock is " + formatSkew(ahead) + " ahead of the swarm's time"
	}
	if v.CheckClock() != nil {
		return "the clock is over a year ahead of the swarm's time"
	}
	return ""
}

func formatSkew(d time.Duration) string { return human.FormatDuration(d.Round(time.Minute)) }
