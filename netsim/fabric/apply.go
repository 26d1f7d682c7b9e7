package fabric

import (
	"fmt"
	"hash/fnv"
	"slices"
)

// An activeFault is a fault that is currently applied to the network.
type activeFault struct {
	fault  Fault
	covers func(from, to int) bool
	key    uint64 // seeds the fault's random draws; derived from its description, not its start time

	packets []*packet     // held by a Clog, in order
	bytes   int           // total size of packets
	streams []*halfStream // held by a Clog, in order
}

// maxClogBytes limits the total size of the packets that a Clog holds. Further packets are dropped.
const maxClogBytes = 16 << 20

// drawKey returns a new random key for the effect of fault a on path p. Each affected hop gets its
// own key, and the keys do not depend on other faults.
func (a *activeFault) drawKey(p *path) uint64 {
	p.affected++
	return mix(a.key ^ p.affected<<48)
}

// Apply injects a fault into the network and returns the function lift, which removes the fault.
// Further calls of lift have no effect. Apply returns an error if the fault is invalid or names an
// unknown host.
func (n *Net) Apply(f Fault) (lift func(), err error) {
	if f == nil {
		return nil, fmt.Errorf("fabric: no fault")
	}
	if err := f.check(); err != nil {
		return nil, fmt.Errorf("apply %v: %w", f, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	covers, err := f.cover(n)
	if err != nil {
		return nil, fmt.Errorf("apply %v: %w", f, err)
	}
	text := fnv.New64a()
	_, _ = text.Write([]byte(f.String())) // never fails
	a := &activeFault{fault: f, covers: covers, key: mix(text.Sum64())}
	for slices.ContainsFunc(n.faults, func(o *activeFault) bool { return o.key == a.key }) {
		a.key = mix(a.key) // identical faults must draw independently
	}
	n.faults = append(n.faults, a)
	n.invalidatePaths()
	return func() { n.lift(a) }, nil
}

// lift removes the fault and releases the packets and streams that it held.
func (n *Net) lift(a *activeFault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.Index(n.faults, a)
	if i < 0 {
		return
	}
	n.faults = slices.Delete(n.faults, i, i+1)
	n.invalidatePaths()
	if n.ended {
		return
	}
	now := n.now()
	for _, p := range a.packets {
		if p.boot == p.link.from.boot {
			p.link.from.queue(now, p)
		}
	}
	for _, s := range a.streams {
		s.clogged = false
		s.trySend(now)
	}
	a.packets, a.streams = nil, nil
}

// hold queues p until the fault is lifted. It reports false if the queue is full.
func (a *activeFault) hold(p *packet) bool {
	if a.bytes += len(p.data); a.bytes > maxClogBytes {
		a.bytes -= len(p.data)
		return false
	}
	a.packets = append(a.packets, p)
	return true
}

// Faults returns the active faults, oldest first.
func (n *Net) Faults() []Fault {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []Fault
	for _, a := range n.faults {
		out = append(out, a.fault)
	}
	return out
}
