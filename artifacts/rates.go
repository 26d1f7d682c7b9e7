package artifacts

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// rateMin is how many bytes must have gone before a rate is told: less fits into
	// the queues on the way, and says nothing.
	rateMin = 384 << 10
	// rateMost is how many are remembered: a robot's link changes as it moves.
	rateMost = 16 << 20
	// maxRates bounds the members that rates are kept of, above the largest swarm.
	maxRates = 2048
)

// A Rate is how fast a member was seen to take and to send, in bytes per second while
// it did so; zero is not known. It includes the limits of both ends.
type Rate struct {
	Peer     envelope.Key
	Up, Down float64
}

// rates measures what goes to and comes from each member.
type rates struct {
	mu sync.Mutex // guards of
	of map[envelope.Key]*gauge
}

type gauge struct {
	up, down throughput
	out, in  flow
}

// A throughput is bytes that were delivered, and the time in which they were outstanding.
type throughput struct{ bytes, seconds float64 }

func (t *throughput) add(bytes int, took time.Duration) {
	t.bytes, t.seconds = t.bytes+float64(bytes), t.seconds+took.Seconds()
	if t.bytes > rateMost {
		t.bytes, t.seconds = t.bytes/2, t.seconds/2
	}
}

// perSecond is zero if the sample is too small.
func (t throughput) perSecond() float64 {
	if t.bytes < rateMin || t.seconds == 0 {
		return 0
	}
	return t.bytes / t.seconds
}

func (r *rates) gauge(k envelope.Key) *gauge {
	g := r.of[k]
	if g == nil {
		if r.of == nil || len(r.of) >= maxRates {
			r.of = map[envelope.Key]*gauge{}
		}
		g = &gauge{}
		r.of[k] = g
	}
	return g
}

// sent records bytes that a member has acknowledged, and how long that took.
func (r *rates) sent(k envelope.Key, n int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gauge(k).up.add(n, took)
}

// got records bytes that a member has sent, and how long they were awaited.
func (r *rates) got(k envelope.Key, n int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gauge(k).down.add(n, took)
}

// forget drops the rates; what flows now is still told.
func (r *rates) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.of {
		g.up, g.down = throughput{}, throughput{}
	}
}

// Rates are those that were measured under the limits that count now, by key.
func (x *Exchange) Rates() []Rate {
	x.rates.mu.Lock()
	defer x.rates.mu.Unlock()
	out := []Rate{}
	for k, g := range x.rates.of {
		r := Rate{Peer: k, Up: g.up.perSecond(), Down: g.down.perSecond()}
		if r.Up > 0 || r.Down > 0 {
			out = append(out, r)
		}
	}
	slices.SortStableFunc(out, func(a, b Rate) int { return bytes.Compare(a.Peer[:], b.Peer[:]) })
	return out
}
