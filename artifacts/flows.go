package artifacts

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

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
