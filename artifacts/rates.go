package artifacts

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// minRateBytes is how many bytes must be transferred before a rate is reported. A smaller
	// amount fits into the buffers along the path, so it does not measure the link.
	minRateBytes = 384 << 10
	// maxRateBytes is about how many recent bytes a rate covers. Older samples decay, because a
	// robot's link changes as it moves.
	maxRateBytes = 16 << 20
	// maxRates limits the number of members whose rates are kept. It exceeds the largest swarm
	// size.
	maxRates = 2048
)

// A Rate holds the measured upload and download rates for one member, in bytes per second of active
// transfer. Zero means unknown. The rates reflect the rate limits at both ends.
type Rate struct {
	Peer     envelope.Key
	Up, Down float64
}

// rates measures the throughput to and from each member.
type rates struct {
	mu     sync.Mutex // guards the map below
	byPeer map[envelope.Key]*gauge
}

type gauge struct {
	up, down throughput
	out, in  flow
}

// A throughput accumulates delivered bytes and the time during which they were outstanding.
type throughput struct{ bytes, seconds float64 }

func (t *throughput) add(bytes int, took time.Duration) {
	t.bytes, t.seconds = t.bytes+float64(bytes), t.seconds+took.Seconds()
	if t.bytes > maxRateBytes {
		t.bytes, t.seconds = t.bytes/2, t.seconds/2
	}
}

// perSecond returns the rate in bytes per second, or zero if the sample is too small.
func (t throughput) perSecond() float64 {
	if t.bytes < minRateBytes || t.seconds == 0 {
		return 0
	}
	return t.bytes / t.seconds
}

func (r *rates) gauge(k envelope.Key) *gauge {
	g := r.byPeer[k]
	if g == nil {
		if r.byPeer == nil || len(r.byPeer) >= maxRates {
			r.byPeer = map[envelope.Key]*gauge{}
		}
		g = &gauge{}
		r.byPeer[k] = g
	}
	return g
}

// sent records bytes that a member has acknowledged, and how long that took.
func (r *rates) sent(k envelope.Key, n int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gauge(k).up.add(n, took)
}

// received records that n bytes arrived from a member. took is how long the requests for those
// bytes were outstanding.
func (r *rates) received(k envelope.Key, n int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gauge(k).down.add(n, took)
}

// forget discards the measured rates. It does not affect the values that Flow reports.
func (r *rates) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.byPeer {
		g.up, g.down = throughput{}, throughput{}
	}
}

// Rates returns the rates measured since the rate limits last changed, sorted by key.
func (x *Exchange) Rates() []Rate {
	x.rates.mu.Lock()
	defer x.rates.mu.Unlock()
	out := []Rate{}
	for k, g := range x.rates.byPeer {
		r := Rate{Peer: k, Up: g.up.perSecond(), Down: g.down.perSecond()}
		if r.Up > 0 || r.Down > 0 {
			out = append(out, r)
		}
	}
	slices.SortStableFunc(out, func(a, b Rate) int { return bytes.Compare(a.Peer[:], b.Peer[:]) })
	return out
}

// flowSeconds is the length of the window over which the current transfer rate is averaged.
const flowSeconds = 4

// A flow counts transferred bytes in a ring of one-second buckets. Old buckets expire without a
// timer.
type flow [flowSeconds]struct{ second, bytes int64 }

func (f *flow) add(now time.Time, bytes int) {
	at := &f[uint64(now.Unix())%flowSeconds]
	if at.second != now.Unix() {
		at.second, at.bytes = now.Unix(), 0
	}
	at.bytes += int64(bytes)
}

func (f *flow) perSecond(now time.Time) int64 {
	var sum int64
	for _, at := range f {
		if ago := now.Unix() - at.second; ago >= 0 && ago < flowSeconds {
			sum += at.bytes
		}
	}
	return sum * 1000 / int64((flowSeconds-1)*1000+now.Nanosecond()/1e6)
}

// addFlow records chunk bytes sent to (out) and received from (in) a member.
func (r *rates) addFlow(k envelope.Key, out, in int) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.gauge(k)
	g.out.add(now, out)
	g.in.add(now, in)
}

// Flow returns the rates of image data sent to and received from a member, in bytes per second,
// averaged over the last few seconds.
func (x *Exchange) Flow(k envelope.Key) (up, down int64) {
	now := time.Now()
	x.rates.mu.Lock()
	defer x.rates.mu.Unlock()
	if g := x.rates.byPeer[k]; g != nil {
		return g.out.perSecond(now), g.in.perSecond(now)
	}
	return 0, 0
}
