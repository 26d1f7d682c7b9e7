package artifacts

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// flowSeconds is how long bytes count as moving now.
const flowSeconds = 4

// A flow counts bytes by the second in which they went, and needs no timer to forget them.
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

// moved notes bytes of chunks that went to a member, and that came from it.
func (r *rates) moved(k envelope.Key, out, in int) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.gauge(k)
	g.out.add(now, out)
	g.in.add(now, in)
}

// Flow is how many bytes of images per second went to a member in the last few seconds, and came from it.
func (x *Exchange) Flow(k envelope.Key) (up, down int64) {
	now := time.Now()
	x.rates.mu.Lock()
	defer x.rates.mu.Unlock()
	if g := x.rates.of[k]; g != nil {
		return g.out.perSecond(now), g.in.perSecond(now)
	}
	return 0, 0
}
