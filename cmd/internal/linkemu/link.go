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
	"math"
	"math/rand/v2"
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

const (
	// Broadcast is the destination of a frame for all other ports.
	Broadcast = -1
	// Never is the time of the next event when no frame is in flight.
	Never = time.Duration(math.MaxInt64)
	// MaxPorts is the number of ports of a switch.
	MaxPorts = 254

	// A sender's queue for the shared channel holds channelQueue of the channel's time, but at
	// least minQueueBytes. Further frames are dropped.
	channelQueue  = 100 * time.Millisecond
	minQueueBytes = 12 << 10
	// maxFlightBytes bounds the delayed frames for one receiver. Further frames are dropped.
	maxFlightBytes = 64 << 20
)

// A Filter reports whether a frame may pass from one port to another.
type Filter func(from, to int, frame []byte) bool

// A Model is the state of the links between the ports of one switch. Times count from any fixed
// moment and must not decrease from call to call. The same seed and calls give the same results.
type Model struct {
	// Filter drops frames before the impairments apply. Nil passes all frames.
	Filter Filter

	seed  uint64
	link  Link
	ports []*port

	channelFree time.Duration // when the current transmission on the shared channel ends
	turn        int           // the port that gets the shared channel next
	waiting     int           // frames in all send queues
}

type port struct {
	sending  queue // frames that wait for the shared channel, with the time they were sent
	arriving queue // frames for this port, with the time they are due
	jitter   *rand.Rand
	loss     burstLoss
	fades    fades
}

// NewModel returns a model without ports and with a perfect link.
func NewModel(seed uint64) *Model { return &Model{seed: seed} }

// Grow adds ports until there are at least n.
func (m *Model) Grow(now time.Duration, n int) {
	for i := len(m.ports); i < n; i++ {
		source := func(purpose uint64) *rand.Rand { return rand.New(rand.NewPCG(m.seed, uint64(i)<<8|purpose)) }
		p := &port{jitter: source(1), loss: burstLoss{random: source(2)}, fades: fades{random: source(3)}}
		p.fades.restart(now, m.link)
		m.ports = append(m.ports, p)
	}
}

// SetLink changes the link, which must be valid. Frames in flight keep their arrival times.
func (m *Model) SetLink(now time.Duration, l Link) {
	m.transmit(now)
	if l.FadeEvery != m.link.FadeEvery || l.FadeFor != m.link.FadeFor {
		for _, p := range m.ports {
			p.fades.restart(now, l)
		}
	}
	m.link = l
}

// Send queues a frame for transmission. The destination is a port or Broadcast. The caller must not
// change data afterwards.
func (m *Model) Send(now time.Duration, from, to int, data []byte) {
	m.transmit(now)
	f := frame{at: now, to: to, data: data}
	if m.link.ChannelRate == 0 && m.waiting == 0 {
		m.forward(now, from, f)
		return
	}
	limit := max(minQueueBytes, int(m.link.ChannelRate/8*channelQueue.Seconds()))
	if m.ports[from].sending.push(f, limit) {
		m.waiting++
	}
}

// Deliver calls receive for each frame that has arrived, and returns the time of the next event.
func (m *Model) Deliver(now time.Duration, receive func(to int, data []byte)) (next time.Duration) {
	m.transmit(now)
	next = Never
	if m.waiting > 0 {
		next = m.channelFree
	}
	for i, p := range m.ports {
		q := &p.arriving
		// A frame that is due waits behind one that is not, which keeps the order.
		for len(q.frames) > 0 && q.frames[0].at <= now {
			receive(i, q.pop().data)
		}
		if len(q.frames) > 0 {
			next = min(next, q.frames[0].at)
		}
	}
	return next
}

// transmit starts all transmissions on the shared channel that are due by the given time. Senders
// take turns frame by frame. A broadcast occupies the channel only once, regardless of the number
// of receivers.
func (m *Model) transmit(now time.Duration) {
	for ; m.waiting > 0 && m.channelFree <= now; m.turn = (m.turn + 1) % len(m.ports) {
		q := &m.ports[m.turn].sending
		if len(q.frames) == 0 {
			continue
		}
		f := q.pop()
		m.waiting--
		start := max(m.channelFree, f.at)
		m.channelFree = start
		if rate := m.link.ChannelRate; rate > 0 {
			m.channelFree += time.Duration(float64(8*len(f.data)) * float64(time.Second) / rate)
		}
		f.at = m.channelFree
		m.forward(start, m.turn, f)
	}
}

// forward schedules the arrival of a frame whose transmission starts now and ends at f.at.
func (m *Model) forward(now time.Duration, from int, f frame) {
	if m.faded(now, from) {
		return
	}
	for to, p := range m.ports {
		addressed := to != from && (f.to == to || f.to == Broadcast)
		if !addressed || m.Filter != nil && !m.Filter(from, to, f.data) || m.faded(now, to) || p.loss.drops(m.link) {
			continue
		}
		jitter := time.Duration(p.jitter.Float64() * float64(m.link.Jitter))
		p.arriving.push(frame{at: f.at + m.link.Delay + jitter, to: to, data: f.data}, maxFlightBytes)
	}
}

func (m *Model) faded(now time.Duration, port int) bool {
	return port != 0 && m.ports[port].fades.covers(now, m.link)
}

type frame struct {
	at   time.Duration
	to   int
	data []byte
}

// A queue is a FIFO of frames with tail drop.
type queue struct {
	frames []frame
	bytes  int
}

// push appends f and returns true, unless the queue would then exceed limit bytes.
func (q *queue) push(f frame, limit int) bool {
	if q.bytes+len(f.data) > limit {
		return false
	}
	q.frames = append(q.frames, f)
	q.bytes += len(f.data)
	return true
}

func (q *queue) pop() frame {
	f := q.frames[0]
	q.frames[0] = frame{}
	q.frames = q.frames[1:]
	q.bytes -= len(f.data)
	return f
}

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
