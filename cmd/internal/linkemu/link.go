// Package linkemu emulates bad links between network namespaces: delay, jitter, burst loss, fades
// and a shared channel. It runs in user space, so it also works on kernels without netem.
//
// [Model] decides when each frame arrives and which frames are lost. It does no I/O and reads no
// clock. [Switch] connects tap devices through a Model. The machine tests use a Switch directly;
// the benchmark, which is a separate module, runs the command in the directory linkemud.
//
// The rate of a single uplink is not part of the model: set it with tc tbf on the tap device, so
// that the sender's kernel sees the queue as it does on a real interface.
package linkemu

import (
	"errors"
	"fmt"
	"time"
)

// A Link describes the path between any two ports. The zero Link forwards every frame at once.
type Link struct {
	// Delay is the one-way delay.
	Delay time.Duration
	// Jitter is the upper bound of a uniformly distributed extra delay. The frames for one
	// receiver stay in order.
	Jitter time.Duration
	// Loss is the share of frames that each receiver loses, from 0 to 1.
	Loss float64
	// Burst is the mean number of consecutive frames lost. With 1 or less, losses are independent.
	Burst float64
	// Each port except port 0 is unreachable for FadeFor, once per FadeEvery on average.
	// Zero means no fades.
	FadeEvery, FadeFor time.Duration
	// ChannelRate is the rate, in bits per second, of one channel that all senders share.
	// Zero means no shared channel.
	ChannelRate float64
}

// Validate returns an error if a Model cannot emulate the link.
func (l Link) Validate() error {
	switch {
	case l.Delay < 0 || l.Jitter < 0 || l.FadeFor < 0 || !(l.Burst >= 0) || !(l.ChannelRate >= 0):
		return errors.New("delay, jitter, burst length, fade duration and channel rate must not be negative")
	case !(l.Loss >= 0 && l.Loss <= 1):
		return fmt.Errorf("invalid loss %g: expected a fraction from 0 to 1", l.Loss)
	case l.Burst > 1 && l.Loss > l.Burst/(l.Burst+1):
		return fmt.Errorf("bursts of %g frames cannot add up to a loss of %g: use longer bursts", l.Burst, l.Loss)
	case (l.FadeEvery != 0 || l.FadeFor != 0) && (l.FadeFor == 0 || l.FadeEvery <= l.FadeFor):
		return fmt.Errorf("invalid fade duration %v or period %v: the duration must be above zero and shorter than the period", l.FadeFor, l.FadeEvery)
	}
	return nil
}
