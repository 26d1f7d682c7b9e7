package reports

import (
	"reflect"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
)

// A Relay queues the reports that a voter must forward: the newest of each robot and component.
// Only new reports of members are added, so the roster and member.MaxComponents bound its size.
type Relay struct {
	Waiting chan struct{} // signals that reports are queued; capacity 1
	Urgent  chan struct{} // signals that a queued report is not routine; capacity 1

	mu     sync.Mutex        // guards the fields below
	sealed [][]byte          // in order of arrival
	at     map[reportKey]int // index into sealed
}

// A reportKey identifies one component of a robot.
type reportKey struct {
	robot     member.Index
	component string
}

// NewRelay returns an empty Relay.
func NewRelay() *Relay {
	return &Relay{Waiting: make(chan struct{}, 1), Urgent: make(chan struct{}, 1), at: map[reportKey]int{}}
}

// Add queues a report. It replaces a queued report of the same robot and component.
func (p *Relay) Add(h *member.Health, sealed []byte, routine bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !routine {
		async.Signal(p.Urgent)
	}
	of := reportKey{h.Robot, h.Component}
	if i, has := p.at[of]; has {
		p.sealed[i] = sealed
		return
	}
	p.at[of] = len(p.sealed)
	p.sealed = append(p.sealed, sealed)
	async.Signal(p.Waiting)
}

// Take removes all queued reports and returns them as messages.
func (p *Relay) Take() []*Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*Message
	for batch := range slices.Chunk(p.sealed, MaxTogether) {
		out = append(out, &Message{Format: Format, Sealed: batch})
	}
	p.sealed, p.at = nil, map[reportKey]int{}
	select {
	case <-p.Urgent:
	default:
	}
	return out
}

// Repeats reports whether h merely repeats the earlier report, which is the first argument. This is
// the case if the robot is not updating, and h differs only in its sequence number, its metrics and
// a longer healthy time. A new state of the program is never a repeat.
func Repeats(before, h member.Health) bool {
	if h.Phase != member.Committed && h.Phase != member.Idle || h.Healthy < before.Healthy || h.Program() != before.Program() {
		return false
	}
	h.Sequence, h.Healthy, h.Metrics = before.Sequence, before.Healthy, before.Metrics
	return reflect.DeepEqual(before, h)
}
