package gossip

import (
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A State is this node's view of a member's reachability. Dead means only that no member in this
// node's partition could reach it.
type State uint8

// The states of members.
const (
	Alive   State = 0
	Suspect State = 1 // missed this node's last probe and has not been seen since
	Dead    State = 2
	Left    State = 3 // announced its departure
)

// String is "alive", "suspect", "dead" or "left".
func (s State) String() string { return human.Enum(s, "state", "alive", "suspect", "dead", "left") }

// A Member is this node's latest information about a member of the swarm.
type Member struct {
	Index member.Index
	Host  string // IP address, without port
	Port  uint16 // gossip port; the other ports are in Meta
	State State
	Meta  Meta
	Since time.Time // when State last changed
	// Relayed is set for a member that takes no part in gossip, and keeps connections to relays
	// instead. Other members may be unable to dial it. Metered is set if its link is metered.
	Relayed, Metered bool
}

// Addr returns the member's gossip address as "host:port".
func (m Member) Addr() string { return hostPort(m.Host, m.Port) }

func hostPort(host string, port uint16) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip, port).String()
	}
	return host + ":" + strconv.Itoa(int(port))
}

// A table holds every member seen during this run. It includes members that memberlist has
// forgotten, so that the rejoin loop can retry them. It is safe for concurrent use and makes no
// callbacks.
type table struct {
	self ownIndex

	mu     sync.Mutex
	rows   []Member // sorted by Index
	shared bool     // a snapshot shares rows; copy before writing
	living int      // number of alive or suspect members
	// version counts the changes of rows.
	version uint64

	relayed, metered bool // of this node

	departed manifest.Bitmap // members without a row that a peer reported as left
}

func newTable(self member.Index) *table {
	t := &table{}
	t.self.set(self)
	return t
}

// all returns an immutable snapshot of the rows.
func (t *table) all() []Member {
	rows, _ := t.snapshot()
	return rows
}

// snapshot is like all, but also returns the version of the rows.
func (t *table) snapshot() ([]Member, uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shared = true
	return slices.Clip(t.rows), t.version
}

// find returns the position of a member's row, or the position at which to insert the row. Callers
// of this method and of the next five methods must hold mu.
func (t *table) find(i member.Index) (at int, known bool) {
	if int(i) < len(t.rows) && t.rows[i].Index == i { // fast path: the table has no gaps
		return int(i), true
	}
	return findMember(t.rows, i)
}

// unshare prepares a change of rows. It copies them if a snapshot refers to them.
func (t *table) unshare() {
	t.version++
	if t.shared {
		t.rows, t.shared = append(make([]Member, 0, len(t.rows)+1), t.rows...), false
	}
}

func (t *table) count(s State, by int) {
	if s <= Suspect {
		t.living += by
	}
}

func (t *table) replace(at int, m Member) {
	t.unshare()
	t.count(t.rows[at].State, -1)
	t.count(m.State, 1)
	t.rows[at] = m
}

func (t *table) insert(at int, m Member) {
	t.unshare()
	t.count(m.State, 1)
	t.rows = slices.Insert(t.rows, at, m)
}

func (t *table) remove(at int) {
	t.unshare()
	t.count(t.rows[at].State, -1)
	t.rows = append(t.rows[:at], t.rows[at+1:]...)
}

func (t *table) lookup(i member.Index) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, known := t.find(i); known {
		return t.rows[at], true
	}
	return Member{}, false
}

// alive counts the members that are alive or suspect.
func (t *table) alive() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.living
}

// aliveAt reports whether an alive or suspect member has the gossip address addr. It considers only
// the members in the given set.
func (t *table) aliveAt(addr string, there map[member.Index]bool) bool {
	a, err := parseAddrPort(addr)
	host := a.Addr().String()
	return err == nil && slices.ContainsFunc(t.all(), func(m Member) bool {
		return m.State <= Suspect && there[m.Index] && m.Port == a.Port() && m.Host == host
	})
}

// joined records that a member is alive with this address and metadata.
func (t *table) joined(m Member, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State, m.Since = Alive, now
	if m.Index == t.self.get() {
		m.Relayed, m.Metered = t.relayed, t.metered
	}
	at, known := t.find(m.Index)
	if !known {
		t.insert(at, m)
		return
	}
	if old := t.rows[at]; old.State == Alive {
		m.Since = old.Since
	}
	t.replace(at, m)
}

// gone marks a member as Left if the member had set FlagLeaving, and as Dead otherwise. It returns
// the new state. If the member has been dropped from the table, it reports false.
func (t *table) gone(i member.Index, now time.Time) (State, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, known := t.find(i)
	if !known {
		return Dead, false
	}
	next := Dead
	if t.rows[at].Meta.Flags&FlagLeaving != 0 {
		next = Left
	}
	t.set(at, next, now)
	return next, true
}

// suspected and cleared move a member between Alive and Suspect, and report whether they did.
func (t *table) suspected(i member.Index, now time.Time) bool { return t.swap(i, Alive, Suspect, now) }
func (t *table) cleared(i member.Index, now time.Time) bool   { return t.swap(i, Suspect, Alive, now) }

func (t *table) swap(i member.Index, from, to State, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, known := t.find(i)
	if !known || t.rows[at].State != from || i == t.self.get() {
		return false
	}
	t.set(at, to, now)
	return true
}

// set changes the state of a row. The caller must hold mu.
func (t *table) set(at int, s State, now time.Time) {
	if m := t.rows[at]; m.State != s {
		m.State, m.Since = s, now
		t.replace(at, m)
	}
}

// leftMembers returns the set of members that have left.
func leftMembers(all []Member) manifest.Bitmap {
	var left manifest.Bitmap
	for _, m := range all {
		if m.State == Left {
			left = left.With(int(m.Index))
		}
	}
	return left
}

// markLeft changes the given members from Dead to Left, and reports whether any changed. This is
// how a node learns of departures that happened while it was out of range.
func (t *table) markLeft(left manifest.Bitmap, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := false
	for _, i := range left.All() {
		if at, known := t.find(member.Index(i)); known && t.rows[at].State == Dead {
			t.set(at, Left, now)
			changed = true
		} else if !known {
			t.departed = t.departed.With(i)
		}
	}
	return changed
}

// LeftUnheard reports whether this node knows only from a peer that member i has left. It is false
// if this node has seen the member during this run.
func (m *Membership) LeftUnheard(i member.Index) bool {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	_, known := m.table.find(i)
	return !known && m.table.departed.Has(int(i))
}

// setOwnMeta updates this node's own row. It never clears FlagLeaving.
func (t *table) setOwnMeta(meta Meta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, known := t.find(t.self.get()); known && t.rows[at].Meta != meta {
		m := t.rows[at]
		meta.Flags |= m.Meta.Flags & FlagLeaving
		m.Meta = meta
		t.replace(at, m)
	}
}

// setRelayed updates this node's own row.
func (t *table) setRelayed(relayed, metered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.relayed, t.metered = relayed, relayed && metered
	if at, known := t.find(t.self.get()); known {
		m := t.rows[at]
		m.Relayed, m.Metered = t.relayed, t.metered
		t.replace(at, m)
	}
}

// adopt replaces the rows of other members with the given ones, and reports whether any has changed.
// A member that is not among them becomes Dead.
func (t *table) adopt(rows map[member.Index]Member, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.version
	for at := range t.rows {
		if m := t.rows[at]; m.Index != t.self.get() && m.State <= Suspect && rows[m.Index] == (Member{}) {
			t.set(at, Dead, now)
		}
	}
	for i, m := range rows {
		at, known := t.find(i)
		if m.Since = now; known && t.rows[at].State == m.State {
			m.Since = t.rows[at].Since
		}
		switch {
		case i == t.self.get():
		case !known:
			t.insert(at, m)
		case t.rows[at] != m:
			t.replace(at, m)
		}
	}
	return t.version != before
}

// drop forgets a member that is not admitted any more.
func (t *table) drop(i member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, known := t.find(i); known {
		t.remove(at)
	}
}
