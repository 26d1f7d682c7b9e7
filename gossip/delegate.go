package gossip

import (
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/starling-swarm/starling/gossip/member"
)

// A delegate receives memberlist's callbacks, mostly under memberlist's lock. Each method only
// copies data into the table, the announcements or a bounded channel. None calls memberlist.
type delegate struct{ m *Membership }

var (
	_ memberlist.Delegate         = (*delegate)(nil)
	_ memberlist.EventDelegate    = (*delegate)(nil)
	_ memberlist.ConflictDelegate = (*delegate)(nil)
	_ memberlist.PingDelegate     = (*delegate)(nil)
	_ memberlist.AliveDelegate    = (*delegate)(nil)
)

// indexOf parses a member name, which must be an index in canonical decimal form.
func indexOf(name string) (member.Index, error) {
	n, err := strconv.ParseUint(name, 10, 16)
	if err != nil || n >= member.MaxMembers || strconv.FormatUint(n, 10) != name {
		return 0, fmt.Errorf("invalid member index %.20q", name)
	}
	return member.Index(n), nil
}

// NotifyAlive rejects members that are not admitted. NotifyMerge cannot be used for this, because
// an error from NotifyMerge would reject every member in the same state exchange.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	i, err := d.check(n)
	if err != nil {
		d.m.count.strangersRefused.Add(1)
		return err
	}
	// An alive message clears any suspicion.
	if d.m.table.cleared(i, time.Now()) {
		d.m.changed(i, Alive)
	}
	return nil
}

func (d *delegate) check(n *memberlist.Node) (member.Index, error) {
	i, err := indexOf(n.Name)
	if err != nil {
		return 0, err
	}
	addr, ok := netip.AddrFromSlice(n.Addr)
	if !ok || addr.IsUnspecified() || addr.IsMulticast() || n.Port == 0 {
		return 0, fmt.Errorf("invalid address %v, port %d", n.Addr, n.Port)
	}
	if _, err := DecodeMeta(n.Meta); err != nil {
		return 0, err
	}
	// A single member with incompatible protocol versions would make memberlist reject every state
	// exchange with any node that lists it.
	if v := memberlist.ProtocolVersion2Compatible; int(n.PMin) > v || int(n.PMax) < v || int(n.PCur) != v || n.DMin != 0 || n.DCur != 0 {
		return 0, fmt.Errorf("incompatible protocol versions %d to %d (current %d)", n.PMin, n.PMax, n.PCur)
	}
	if i != d.m.self() && d.m.cfg.Admit != nil && !d.m.cfg.Admit(i, addr.Unmap().String()) {
		d.m.newcomers.add(newcomer{i, addr.Unmap().String(), n.Port, time.Now()})
		return 0, fmt.Errorf("not in the member list")
	}
	return i, nil
}

// ifCurrent calls f if d belongs to the running memberlist. A memberlist that was shut down keeps
// its suspicion timers for a while, and would declare live members dead.
func (d *delegate) ifCurrent(f func()) {
	d.m.delegateMu.Lock()
	defer d.m.delegateMu.Unlock()
	if d.m.delegate == d {
		f()
	}
}

// NotifyJoin is called when a member becomes alive.
func (d *delegate) NotifyJoin(n *memberlist.Node) {
	d.recordAlive(n, func(i member.Index) { d.m.changed(i, Alive) })
}

func hostOf(n *memberlist.Node) string {
	addr, _ := netip.AddrFromSlice(n.Addr) // validated by NotifyAlive
	return addr.Unmap().String()
}

// NotifyUpdate is called when an alive member changes its metadata.
func (d *delegate) NotifyUpdate(n *memberlist.Node) {
	d.recordAlive(n, func(member.Index) { d.m.membersChanged() })
}

// recordAlive stores the address and metadata of an alive member, and then calls report.
func (d *delegate) recordAlive(n *memberlist.Node, report func(member.Index)) {
	i, err := indexOf(n.Name)
	if err != nil {
		return // unreachable: NotifyAlive validated the name
	}
	meta, _ := DecodeMeta(n.Meta) // validated by NotifyAlive
	d.ifCurrent(func() {
		d.m.table.joined(Member{Index: i, Host: hostOf(n), Port: n.Port, Meta: meta}, time.Now())
		report(i)
	})
}

// NotifyLeave is called when a member is dead or has left. This node also leaves its memberlist in
// order to replace it, and then stays alive in its own table.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	i, err := indexOf(n.Name)
	if err != nil || i == d.m.self() && !d.m.left.Load() {
		return
	}
	d.ifCurrent(func() {
		if state, known := d.m.table.gone(i, time.Now()); known {
			d.m.changed(i, state)
		}
	})
}

// NotifyConflict is called when two addresses claim one name.
func (d *delegate) NotifyConflict(known, other *memberlist.Node) {
	i, err := indexOf(known.Name)
	if err != nil {
		return
	}
	c := Conflict{Index: i, HostA: hostPort(hostOf(known), known.Port), HostB: hostPort(hostOf(other), other.Port)}
	if !d.m.unseenMoves.CompareAndDelete(i, c) {
		enqueue(d.m, d.m.clashes, c)
		return
	}
	// memberlist keeps an old address for as long as any member gets a response there, and has no call
	// that replaces it. known is its own record, and it holds the lock of that record.
	known.Addr, known.Port = other.Addr, other.Port
	d.NotifyJoin(known)
}

// NotifyMsg is called for each broadcast or direct message.
func (d *delegate) NotifyMsg(b []byte) {
	var err error
	switch {
	case len(b) == 0:
		err = errMessage
	case b[0] == kindPointer:
		d.received(b, kindPointer)
	case b[0] == kindIdentityQuery:
		var a identityQuery
		if a, err = decodeIdentityQuery(b); err == nil {
			enqueue(d.m, d.m.queries, a)
		}
	case b[0] == kindIdentityReply, b[0] == kindAddressReply:
		var a identityReply
		if a, err = decodeIdentityReply(b); err == nil {
			enqueue(d.m, d.m.replies, a)
		}
	case b[0] == kindRecords:
		var records []record
		if records, err = decodeRecords(b); err == nil {
			d.m.acceptRecords(records...)
		}
	default:
		err = errMessage
	}
	if err != nil {
		d.m.count.badMessages.Add(1)
	}
}

// received handles a message from another member. The message holds a pointer to the sender's
// newest order. In a full state exchange, it also holds the set of members that have left.
func (d *delegate) received(b []byte, kind byte) {
	s, err := decodeStatement(b, kind)
	if err != nil {
		d.m.count.badMessages.Add(1)
		return
	}
	now := time.Now()
	if len(s.left) > 0 && d.m.table.markLeft(s.left, now) {
		d.m.membersChanged()
	}
	if _, known := d.m.table.lookup(s.heard.From); !known || s.heard.From == d.m.self() {
		return // unknown sender, or an echo of our own message
	}
	if kind == kindState && !d.m.records.empty() {
		enqueue(d.m, d.m.exchanged, s.heard.From)
	}
	if d.m.announcements.receive(s.heard, now) {
		notify(d.m.announced)
	}
}

func (d *delegate) statement() *statement {
	return &statement{heard: Heard{Pointer: d.m.announcements.announced(), From: d.m.self()}}
}

// AckPayload adds this node's pointer to its newest order to every probe response. A member that
// missed the broadcast of the pointer receives it this way.
func (d *delegate) AckPayload() []byte {
	s := d.statement()
	if s.heard.IsZero() {
		return nil
	}
	return s.encode(kindPointer)
}

// NotifyPingComplete is called when a probe gets a response.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	if i, err := indexOf(n.Name); err == nil {
		d.m.roundTrips.record(i, rtt)
		if d.m.table.cleared(i, time.Now()) {
			d.m.changed(i, Alive)
		}
	}
	if d.m.cfg.Profile == Mesh && d.m.latency.recordProbe(rtt) {
		notify(d.m.moved)
	}
	if len(payload) > 0 {
		d.received(payload, kindPointer)
	}
}

// LocalState returns the data to include in a full state exchange.
func (d *delegate) LocalState(bool) []byte {
	s := d.statement()
	s.left = leftMembers(d.m.Members())
	return s.encode(kindState)
}

// MergeRemoteState handles the peer's LocalState.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.received(b, kindState) }

// NodeMeta returns this node's encoded metadata.
func (d *delegate) NodeMeta(int) []byte { return d.m.meta.Load().Encode() }

// GetBroadcasts returns the broadcasts that fit into a packet after memberlist's own messages.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.m.queue.GetBroadcasts(overhead, limit)
}

// A broadcast is this node's encoded pointer announcement.
type broadcast []byte

var _ memberlist.NamedBroadcast = broadcast(nil)

// Name is constant, so a newer pointer replaces an older one in the queue.
func (broadcast) Name() string { return "pointer" }

// Invalidates is not called for named broadcasts.
func (broadcast) Invalidates(memberlist.Broadcast) bool { return false }

// Message returns the encoded announcement.
func (b broadcast) Message() []byte { return b }

// Finished is called when b was sent often enough, or replaced.
func (broadcast) Finished() {}

// An event is a member state change to be logged.
type event struct {
	index member.Index
	state State
}

// changed signals Changes and queues a log line for a member's new state.
func (m *Membership) changed(i member.Index, s State) {
	m.membersChanged()
	enqueue(m, m.events, event{i, s})
}

// membersChanged signals Changes, and wakes the sessions.
func (m *Membership) membersChanged() {
	notify(m.changes)
	m.watchers.wake()
}

// suspect marks a member as suspect. The log bridge calls it.
func (m *Membership) suspect(name string) {
	if i, err := indexOf(name); err == nil && m.table.suspected(i, time.Now()) {
		m.changed(i, Suspect)
	}
}

// enqueue sends v without blocking, and counts it as dropped if c is full.
func enqueue[T any](m *Membership, c chan T, v T) {
	select {
	case c <- v:
	default:
		m.count.eventsDropped.Add(1)
	}
}
