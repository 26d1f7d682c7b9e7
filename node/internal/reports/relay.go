package reports

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// MaxBytes bounds one pushed health report.
	MaxBytes = 512
	// MaxTogether bounds the reports in one message.
	MaxTogether = 64
	Format      = 1 // of a Message
	// MaxMessageBytes bounds a Message.
	MaxMessageBytes = MaxTogether*(MaxBytes+3) + 16
)

// Message is sealed health reports: one of the robot that sends it, or many that a voter
// passes on.
type Message struct {
	Format uint     `cbor:"0,keyasint"`
	Sealed [][]byte `cbor:"1,keyasint"`
}

// Encode is its form on the wire.
func (r *Message) Encode() []byte { return canonical.Encode(r) }

// DecodeMessage checks how many there are, and none of them.
func DecodeMessage(data []byte) (*Message, error) {
	var r Message
	if err := canonical.DecodeFormat(data, MaxMessageBytes, "reports", Format, &r); err != nil {
		return nil, err
	}
	if len(r.Sealed) == 0 || len(r.Sealed) > MaxTogether {
		return nil, fmt.Errorf("node: %d reports in one message, want 1 to %d", len(r.Sealed), MaxTogether)
	}
	return &r, nil
}

// Relay is what a voter has to pass on: of each robot and component the last it told.
// Only news of members gets here, so the roster and member.MaxComponents bound it.
type Relay struct {
	Waiting chan struct{} // of depth 1: there is something
	Urgent  chan struct{} // of depth 1: some of it is more than routine

	mu     sync.Mutex   // guards what is below
	sealed [][]byte     // as they came
	at     map[part]int // where in sealed
}

// part is one component of a robot.
type part struct {
	robot     member.Index
	component string
}

// NewRelay has nothing to pass on.
func NewRelay() *Relay {
	return &Relay{Waiting: make(chan struct{}, 1), Urgent: make(chan struct{}, 1), at: map[part]int{}}
}

// Add takes a report in the place of the one before.
func (p *Relay) Add(h *member.Health, sealed []byte, routine bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !routine {
		select {
		case p.Urgent <- struct{}{}:
		default:
		}
	}
	of := part{h.Robot, h.Component}
	if i, has := p.at[of]; has {
		p.sealed[i] = sealed
		return
	}
	p.at[of] = len(p.sealed)
	p.sealed = append(p.sealed, sealed)
	select {
	case p.Waiting <- struct{}{}:
	default:
	}
}

// Take empties p into messages.
func (p *Relay) Take() []*Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []*Message
	for all := p.sealed; len(all) > 0; {
		n := min(len(all), MaxTogether)
		out = append(out, &Message{Format: Format, Sealed: all[:n:n]})
		all = all[n:]
	}
	p.sealed, p.at = nil, map[part]int{}
	select {
	case <-p.Urgent:
	default:
	}
	return out
}

// Repeats reports whether h only says that a robot with nothing to do is as it was, for longer.
func Repeats(before, h member.Health) bool {
	if h.Phase != member.Committed && h.Phase != member.Idle || h.Healthy < before.Healthy {
		return false
	}
	h.Sequence, h.Healthy, h.Metrics = before.Sequence, before.Healthy, before.Metrics
	return reflect.DeepEqual(before, h)
}
