package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// A State is what this node believes of a member. Believe it of reachability
// only: dead means that nobody whom this node hears could reach the member.
type State uint8

// The states of members.
const (
	Alive   State = 0
	Suspect State = 1 // did not answer this node's last probe, nor anybody since
	Dead    State = 2
	Left    State = 3 // said goodbye before it fell silent
)

// String is "alive", "suspect", "dead" or "left".
func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Suspect:
		return "suspect"
	case Dead:
		return "dead"
	case Left:
		return "left"
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// A Member is a member of the swarm as this node last heard of it.
type Member struct {
	Index member.Index
	Host  string // IP address, without port
	Port  uint16 // of gossip; the other ports are in Meta
	State State
	Meta  Meta
	Since time.Time // when State last changed
}

// Addr is the member's gossip address, "host:port".
func (m Member) Addr() string { return hostPort(m.Host, m.Port) }

func hostPort(host string, port uint16) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip, port).String()
	}
	return host + ":" + strconv.Itoa(int(port))
}

// A table holds every member heard of in this run, also those that memberlist
// has long forgotten: the rejoin loop asks them again. It is safe for
// concurrent use and calls nobody.
type table struct {
	self member.Index

	mu     sync.Mutex
	rows   []Member // by Index
	lent   bool     // rows were handed out: who changes one copies them all first
	living int      // those that are alive or suspect

	goodbyes manifest.Bitmap // members without a row, of which another has said that they left
}

func newTable(self member.Index) *table { return &table{self: self} }

// all returns a snapshot that nobody changes any more.
func (t *table) all() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lent = true
	return slices.Clip(t.rows)
}

// What follows needs mu. find returns where a member's row is, or belongs.
func (t *table) find(i member.Index) (at int, known bool) {
	if int(i) < len(t.rows) && t.rows[i].Index == i { // mostly all are known
		return int(i), true
	}
	at = sort.Search(len(t.rows), func(k int) bool { return t.rows[k].Index >= i })
	return at, at < len(t.rows) && t.rows[at].Index == i
}

// own makes rows changeable. count keeps living right when a row of this state comes (1) or goes (-1).
func (t *table) own() {
	if t.lent {
		t.rows, t.lent = append(make([]Member, 0, len(t.rows)+1), t.rows...), false
	}
}

func (t *table) count(s State, by int) {
	if s <= Suspect {
		t.living += by
	}
}

func (t *table) replace(at int, m Member) {
	t.own()
	t.count(t.rows[at].State, -1)
	t.count(m.State, 1)
	t.rows[at] = m
}

func (t *table) insert(at int, m Member) {
	t.own()
	t.count(m.State, 1)
	t.rows = append(t.rows, m)
	copy(t.rows[at+1:], t.rows[at:])
	t.rows[at] = m
}

func (t *table) remove(at int) {
	t.own()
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

// aliveAt reports whether an alive member of those in there is at this gossip address.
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

// gone records that a member is dead, or has left if it had said it would, and
// returns which of the two. It returns false for a member that was dropped.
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

// suspected and cleared move a member between Alive and Suspect and say whether
// they did.
func (t *table) suspected(i member.Index, now time.Time) bool { return t.swap(i, Alive, Suspect, now) }
func (t *table) cleared(i member.Index, now time.Time) bool   { return t.swap(i, Suspect, Alive, now) }

func (t *table) swap(i member.Index, from, to State, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, known := t.find(i)
	if !known || t.rows[at].State != from || i == t.self {
		return false
	}
	t.set(at, to, now)
	return true
}

// set needs mu.
func (t *table) set(at int, s State, now time.Time) {
	if m := t.rows[at]; m.State != s {
		m.State, m.Since = s, now
		t.replace(at, m)
	}
}

// leftMembers is the set of members that have left.
func (t *table) leftMembers() manifest.Bitmap {
	t.mu.Lock()
	defer t.mu.Unlock()
	var left manifest.Bitmap
	for _, m := range t.rows {
		if m.State == Left {
			left = left.With(int(m.Index))
		}
	}
	return left
}

// markLeft turns those in left from dead to left, and says whether any did. A
// member that went while this node was out of range left no other trace here.
func (t *table) markLeft(left manifest.Bitmap, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := false
	for _, i := range left.All() {
		if at, known := t.find(member.Index(i)); known && t.rows[at].State == Dead {
			t.set(at, Left, now)
			changed = true
		} else if !known {
			t.goodbyes = t.goodbyes.With(i)
		}
	}
	return changed
}

// LeftUnheard reports whether a member that was never heard in this run has said goodbye to another.
func (m *Membership) LeftUnheard(i member.Index) bool {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	_, known := m.table.find(i)
	return !known && m.table.goodbyes.Has(int(i))
}

// setOwnMeta records what this node says of itself; a goodbye stays said.
func (t *table) setOwnMeta(meta Meta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, known := t.find(t.self); known && t.rows[at].Meta != meta {
		m := t.rows[at]
		meta.Flags |= m.Meta.Flags & FlagLeaving
		m.Meta = meta
		t.replace(at, m)
	}
}

// drop forgets a member that does not belong any more.
func (t *table) drop(i member.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, known := t.find(i); known {
		t.remove(at)
	}
}
