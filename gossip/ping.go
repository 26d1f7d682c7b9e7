package gossip

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/gossip/member"
)

// Ping checks that memberlist is responsive, and returns ctx's error if ctx ends first. Anything
// that holds memberlist's lock, such as a stuck callback, stops all gossip on this node. Before Run
// it returns nil.
func (m *Membership) Ping(ctx context.Context) error {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	answered := make(chan struct{})
	go func() { // ends when the locks are free
		list.NumMembers()
		m.table.all()
		close(answered)
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// PingMember sends one UDP ping to member i at a gossip address, and returns the round-trip time. The
// member responds to this node's advertised address, so a response proves both directions. The
// result does not affect the member's state. The error is ErrNotRunning if this node does not gossip.
func (m *Membership) PingMember(ctx context.Context, i member.Index, addr string) (time.Duration, error) {
	at, err := parseAddrPort(addr)
	if err != nil {
		return 0, err
	}
	list := m.list.Load()
	if list == nil {
		return 0, ErrNotRunning
	}
	var rtt time.Duration
	done := make(chan error, 1)
	go func() { // ends after the profile's probe timeout
		var err error
		rtt, err = list.Ping(strconv.Itoa(int(i)), net.UDPAddrFromAddrPort(at))
		done <- err
	}()
	select {
	case err := <-done:
		return rtt, err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// ProbeStreams checks that a gossip address accepts TCP connections. The error is that of Config.Dial.
func (m *Membership) ProbeStreams(ctx context.Context, addr string) error {
	conn, err := m.cfg.Dial(ctx, addr)
	if err != nil {
		return err
	}
	// A stream without the swarm's label would cause a warning in the member's log.
	return errors.Join(memberlist.AddLabelHeaderToStream(conn, m.cfg.Swarm), conn.Close())
}

// roundTrips stores the probe round-trip time of each member. It is safe for concurrent use.
type roundTrips struct {
	mu     sync.Mutex
	of     [member.MaxMembers]time.Duration // zero is unknown
	newest Probe
	mean   time.Duration // of the recent probes of all members
}

// A Probe describes the latest successful probe. Count is the total so far, so an unchanged Count
// means no new data. Trip is the probe's round-trip time. Least is the member's previous RoundTrip
// estimate, or zero for its first probe.
type Probe struct {
	Count       uint64
	Trip, Least time.Duration
	// Usual is the mean round-trip time to all members at quiet times. Unlike Least, it includes jitter
	// and the queues of lasting traffic.
	Usual time.Duration
}

// The mean round trip covers about meanProbes probes. Probe.Usual follows a lower mean at once, and a higher
// one within about usualProbes probes, which take longer than most downloads.
const (
	meanProbes  = 4
	usualProbes = 512
)

// Probe returns the latest successful probe.
func (m *Membership) Probe() Probe {
	m.roundTrips.mu.Lock()
	defer m.roundTrips.mu.Unlock()
	return m.roundTrips.newest
}

// record adds a round-trip sample. The estimate tracks the minimum, because queueing only adds
// delay. It may rise by an eighth per sample, because robots move.
func (t *roundTrips) record(i member.Index, rtt time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.newest.Count == 0 {
		t.mean, t.newest.Usual = rtt, rtt
	}
	t.mean += (rtt - t.mean) / meanProbes
	usual := min(t.mean, t.newest.Usual+(t.mean-t.newest.Usual)/usualProbes)
	t.newest = Probe{Count: t.newest.Count + 1, Trip: rtt, Least: t.of[i], Usual: usual}
	if old := t.of[i]; old > 0 {
		rtt = min(rtt, old+old/8)
	}
	t.of[i] = max(rtt, time.Nanosecond)
}

// RoundTrip estimates the round-trip time to a member without queueing delay. On a radio mesh it
// reflects the hop count. Zero means unknown, which is common at first because members are probed
// one at a time.
func (m *Membership) RoundTrip(i member.Index) time.Duration {
	if i >= member.MaxMembers {
		return 0
	}
	m.roundTrips.mu.Lock()
	defer m.roundTrips.mu.Unlock()
	return m.roundTrips.of[i]
}
