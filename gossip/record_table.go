package gossip

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip/member"
)

// tombstoneLife is how long a record without relays is still shared, and supersedes older versions.
const tombstoneLife = 10 * time.Minute

// A recordTable holds the records of relayed members, and overlays them on the member table. It is
// safe for concurrent use.
type recordTable struct {
	self  ownIndex
	admit func(member.Index, string) bool // may be nil

	mu       sync.Mutex
	held     map[member.Index]*heldRecord
	sessions map[member.Index]int // this node's sessions as a relay, by member
	view     []Member             // the cached result of overlay; nil after a change
	viewOf   uint64               // the version of the member table in view
}

type heldRecord struct {
	record
	changed time.Time
	former  uint32 // the previous Instance

	online bool // in the latest view
	since  time.Time
}

func newRecordTable(self member.Index, admit func(member.Index, string) bool) *recordTable {
	t := &recordTable{admit: admit, held: map[member.Index]*heldRecord{}, sessions: map[member.Index]int{}}
	t.self.set(self)
	return t
}

func (h *heldRecord) expired(now time.Time) bool {
	return !h.hasRelay() && now.Sub(h.changed) >= tombstoneLife
}

// merge stores a valid record, and returns the member's records before and after. It reports a clone
// if two instances of the member take turns.
func (t *recordTable) merge(r record, now time.Time) (before, after record, clone bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := r.Endpoint.Index
	if t.sessions[i] == 0 {
		r = r.without(t.self.get())
	}
	h := t.held[i]
	if h == nil {
		h = &heldRecord{since: now}
		t.held[i] = h
	} else if !h.expired(now) {
		r = h.record.merge(r)
	}
	if before = h.record; r == before {
		return r, r, false
	}
	if r.Instance != before.Instance {
		clone, h.former = r.Instance == h.former, before.Instance
	}
	h.record, h.changed, t.view = r, now, nil
	return before, r, clone
}

func (t *recordTable) get(i member.Index) (record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.held[i]; h != nil {
		return h.record, true
	}
	return record{}, false
}

func (t *recordTable) forget(i member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.held, i)
	t.view = nil
}

func (t *recordTable) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.held) == 0
}

// all returns the records, sorted by member. It omits those that have expired, unless withExpired is set.
func (t *recordTable) all(now time.Time, withExpired bool) (out []record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range slices.Sorted(maps.Keys(t.held)) {
		if h := t.held[i]; withExpired || !h.expired(now) {
			out = append(out, h.record)
		}
	}
	return out
}

// openSession counts a session with member i. It reports false if this node already relays for
// maxRelayed other members.
func (t *recordTable) openSession(i member.Index) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sessions[i] == 0 && len(t.sessions) >= maxRelayed {
		return false
	}
	t.sessions[i]++
	return true
}

func (t *recordTable) closeSession(i member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sessions[i]--; t.sessions[i] == 0 {
		delete(t.sessions, i)
	}
}

func (t *recordTable) admitted(m Member) bool {
	return m.Index == t.self.get() || t.admit == nil || t.admit(m.Index, m.Host)
}

// sweep forgets members that are not admitted, and reports whether there were any.
func (t *recordTable) sweep() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := len(t.held)
	maps.DeleteFunc(t.held, func(_ member.Index, h *heldRecord) bool { return !t.admitted(h.Endpoint.member(Dead)) })
	t.view = nil
	return len(t.held) != before
}

// overlay returns the rows of the member table together with the relayed members, sorted by index. The
// result is an immutable snapshot.
func (t *recordTable) overlay(table *table, now time.Time) []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	rows, version := table.snapshot()
	if len(t.held) == 0 {
		return rows
	}
	if t.view != nil && t.viewOf == version {
		return t.view
	}
	view, complete := slices.Clone(rows), true
	for i, h := range t.held {
		m := h.Endpoint.member(Dead)
		if !t.admitted(m) {
			complete = false // the roster may admit the member at any moment
			continue
		}
		if online := len(h.liveRelays(rows)) > 0; online != h.online {
			h.online, h.since = online, now
		}
		m.Relayed, m.Metered, m.Since = true, h.Metered, h.since
		if h.online {
			m.State = Alive
		} else if m.Meta.Flags&FlagLeaving != 0 {
			m.State = Left
		}
		switch at, known := findMember(rows, i); {
		case i == t.self.get(): // its row in the table is up to date
		case !known:
			view = append(view, m)
		case h.online || rows[at].State > Suspect && !rows[at].Since.After(h.since):
			view[at] = m
		}
	}
	slices.SortFunc(view, func(a, b Member) int { return cmp.Compare(a.Index, b.Index) })
	if t.view, t.viewOf = nil, version; complete {
		t.view = view
	}
	return view
}

// liveRelays returns the record's relays that are alive or suspect in rows.
func (r record) liveRelays(rows []Member) (out []member.Index) {
	for _, relay := range r.Relays {
		if at, known := findMember(rows, relay); known && rows[at].State <= Suspect {
			out = append(out, relay)
		}
	}
	return out
}

func findMember(rows []Member, i member.Index) (at int, known bool) {
	return slices.BinarySearchFunc(rows, i, func(m Member, i member.Index) int { return cmp.Compare(m.Index, i) })
}

// Records spread as memberlist's own state does: each change is broadcast, and all records follow each
// full state exchange. A swarm without relayed members sends neither. Older builds drop both.

// sharesAtOnce bounds the concurrent streams of shareRecords.
const sharesAtOnce = 8

// Relays returns the online relays of member i. It is empty unless the member is relayed.
func (m *Membership) Relays(i member.Index) []member.Index {
	if i == m.self() {
		return m.client.relays()
	}
	r, ok := m.records.get(i)
	if !ok {
		return nil
	}
	return r.liveRelays(m.table.all())
}

// LastRelays returns the relays that the record of member i names, including those that are offline. A
// relay that loses the member removes itself, so an offline relay in the list has failed first.
func (m *Membership) LastRelays(i member.Index) []member.Index {
	r, ok := m.records.get(i)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(r.Relays[:], func(relay member.Index) bool { return relay == noRelay })
}

// acceptRecords merges valid records, and broadcasts the changes.
func (m *Membership) acceptRecords(records ...record) {
	for _, r := range records {
		before, after, clone := m.records.merge(r, time.Now())
		if before == after {
			continue
		}
		if clone {
			enqueue(m, m.conflicts, Conflict{after.Endpoint.Index, before.Endpoint.member(Alive).Addr(), after.Endpoint.member(Alive).Addr()})
		}
		if !m.client.active() {
			m.queue.QueueBroadcast(recordBroadcast{encodeRecords(after), after.Endpoint.Index})
		}
		m.membersChanged()
	}
}

// A recordBroadcast replaces the queued broadcast about the same member.
type recordBroadcast struct {
	broadcast
	index member.Index
}

// Name is part of memberlist.NamedBroadcast.
func (b recordBroadcast) Name() string { return strconv.Itoa(int(b.index)) }

// shareRecords sends all records to each member with which this node has exchanged its full state.
func (m *Membership) shareRecords(ctx context.Context, list *memberlist.Memberlist) error {
	var g errgroup.Group
	g.SetLimit(sharesAtOnce)
	for {
		select {
		case <-ctx.Done():
			return g.Wait()
		case i := <-m.exchanged:
			to, known := m.table.lookup(i)
			records := m.records.all(time.Now(), false)
			if !known || len(records) == 0 {
				continue
			}
			g.Go(func() error {
				node := &memberlist.Node{Name: strconv.Itoa(int(i)), Addr: net.ParseIP(to.Host), Port: to.Port}
				if err := list.SendReliable(node, encodeRecords(records...)); err != nil {
					m.log.Debug("cannot send the list of relayed members", "member", i, "err", err)
				}
				return nil
			})
		}
	}
}
