package gossip

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

var errTooManyRelays = errors.New("gossip: this node already has enough relays, or a session with this one")

// Attach runs a session with a relay, which calls Relay at the other end of conn. The caller must have
// authenticated the relay. Up to MaxRelays sessions may run at a time.
//
// While it has a session, this node is relayed: it takes no part in memberlist, so other members need
// not reach it. It returns to memberlist when ctx ends, or soon after its last session has failed.
//
// Attach closes conn. It reports whether the relay has accepted the session, and why the session ended.
func (m *Membership) Attach(ctx context.Context, relay member.Index, conn net.Conn) (accepted bool, err error) {
	own := &attachment{relay: relay, rows: map[member.Index]Member{}, records: map[member.Index]record{}}
	var sent record
	s := &session{m: m, peer: relay, conn: conn}
	s.handle = func(f *frame) error {
		m.acceptRecords(f.records...) // first, because they may include this member's record of an earlier run
		if !m.client.update(own, f) {
			return errTooManyRelays
		}
		if !accepted {
			accepted = true
			m.sessionsChanged()
		}
		m.adoptRelayedRows()
		m.dropForgottenRuns()
		return nil
	}
	s.fill = func(f *frame, _ bool) error {
		if f.heartbeat = m.cfg.Profile.heartbeat(); m.client.isMetered() {
			f.heartbeat = meteredHeartbeat
		}
		if !slices.Contains(m.client.relays(), relay) {
			return nil
		}
		if r := m.publishRecord(); r != sent && r.Instance == m.recordInstance() {
			f.records, sent = []record{r}, r
		}
		return nil
	}
	if err = s.run(ctx); !accepted {
		return false, err
	}
	hold := m.cfg.Profile.sessionGrace()
	if ctx.Err() != nil {
		hold = 0
	}
	m.client.remove(own, time.Now().Add(hold))
	m.adoptRelayedRows()
	m.sessionsChanged()
	return true, err
}

// SetMetered declares whether this node's link is metered. It has an effect only while the node is
// relayed: its sessions then send as little as possible, and other members see Member.Metered.
func (m *Membership) SetMetered(metered bool) {
	m.client.mu.Lock()
	m.client.metered = metered
	m.client.mu.Unlock()
	m.sessionsChanged()
}

func (m *Membership) sessionsChanged() {
	m.table.setRelayed(m.client.active(), m.client.isMetered())
	notify(m.moved)
	m.membersChanged()
}

func (m *Membership) recordInstance() uint32 { return uint32(m.instance) | 1 } // zero is no instance

// publishRecord brings this node's own record up to date, and returns the stored record. Changes of the
// metadata, and disputes with a clone, are limited to one in Profile.MetaInterval.
func (m *Membership) publishRecord() record {
	at := m.advertise.Load()
	want := record{
		Endpoint: endpointOf(Member{Index: m.self(), Host: at.Addr().String(), Port: at.Port(), Meta: *m.meta.Load()}),
		Instance: m.recordInstance(), Relays: [MaxRelays]member.Index{noRelay, noRelay}, Metered: m.client.isMetered(),
	}
	if !want.Endpoint.leaving() {
		copy(want.Relays[:], m.client.relays())
	}
	c := &m.client
	c.publishing.Lock()
	defer c.publishing.Unlock()
	held, _ := m.records.get(m.self())
	want.Version = held.Version
	urgent := held.Instance == want.Instance && held.Relays != want.Relays
	if held == want || !urgent && time.Since(c.published) < m.cfg.Profile.MetaInterval(m.table.alive()) {
		return held
	}
	want.Version++
	c.published = time.Now()
	m.acceptRecords(want)
	return want
}

// adoptRelayedRows replaces the member table with the relays' view. If the relays disagree about a
// member, the better state counts.
func (m *Membership) adoptRelayedRows() {
	c := &m.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sessions) == 0 {
		return
	}
	best := maps.Clone(c.sessions[0].rows)
	for _, a := range c.sessions[1:] {
		for i, row := range a.rows {
			if other, known := best[i]; !known || row.State < other.State {
				best[i] = row
			}
		}
	}
	maps.DeleteFunc(best, func(_ member.Index, row Member) bool { return !m.records.admitted(row) })
	if m.table.adopt(best, time.Now()) {
		m.membersChanged()
	}
}

// dropForgottenRuns replaces the records of other members' runs that no relay knows. Relays that have
// restarted let a member start again at version 1, and this node's older record would hide the new one.
func (m *Membership) dropForgottenRuns() {
	for i, known := range m.client.records() {
		held, _ := m.records.get(i)
		if i != m.self() && !slices.ContainsFunc(known, func(r record) bool { return r.Instance == held.Instance }) {
			m.records.forget(i)
			m.acceptRecords(known...)
		}
	}
}

// awaitDetached waits until one of the given number of relays has ended its session. A relay does so
// when it has received this node's departure.
func (m *Membership) awaitDetached(ctx context.Context, relays int) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	wake := m.watchers.add()
	defer m.watchers.remove(wake)
	for len(m.client.relays()) >= relays {
		select {
		case <-wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// An attachment is the relayed member's state of one session.
type attachment struct {
	relay member.Index
	// The relay's view; guarded by relayClient.mu.
	rows    map[member.Index]Member
	records map[member.Index]record
}

// A relayClient holds this node's sessions with its relays. It is safe for concurrent use.
type relayClient struct {
	publishing sync.Mutex // guards published, and serializes publishRecord
	published  time.Time

	mu        sync.Mutex
	sessions  []*attachment // at most MaxRelays
	holdUntil time.Time     // the node stays out of memberlist until then, even without a session
	metered   bool
}

// update stores a frame of a session, and adds the session if it is new. It reports false if the
// session cannot be added.
func (c *relayClient) update(a *attachment, f *frame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.sessions, a) {
		if len(c.sessions) == MaxRelays || slices.ContainsFunc(c.sessions, func(o *attachment) bool { return o.relay == a.relay }) {
			return false
		}
		c.sessions = append(c.sessions, a)
	}
	for _, r := range f.rows {
		a.rows[r.Endpoint.Index] = r.Endpoint.member(r.State)
	}
	for _, r := range f.records {
		a.records[r.Endpoint.Index] = r
	}
	return true
}

// records returns each relay's record of each member.
func (c *relayClient) records() map[member.Index][]record {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := map[member.Index][]record{}
	for _, a := range c.sessions {
		for i, r := range a.records {
			all[i] = append(all[i], r)
		}
	}
	return all
}

func (c *relayClient) remove(a *attachment, holdUntil time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions, c.holdUntil = slices.DeleteFunc(c.sessions, func(o *attachment) bool { return o == a }), holdUntil
}

func (c *relayClient) relays() []member.Index {
	c.mu.Lock()
	defer c.mu.Unlock()
	return lists.Map(c.sessions, func(a *attachment) member.Index { return a.relay })
}

// active reports whether this node is relayed.
func (c *relayClient) active() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sessions) > 0 || time.Now().Before(c.holdUntil)
}

// holdEnds returns a channel that receives when holdUntil has passed, or nil if it already has.
func (c *relayClient) holdEnds() <-chan time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := time.Until(c.holdUntil); left > 0 {
		return time.After(left)
	}
	return nil
}

func (c *relayClient) isMetered() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.metered
}
