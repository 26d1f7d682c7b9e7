package discovery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

// LastRelays remembers the relays of members, so that messages can name a relay whose failure has cut a
// member off. Gossip loses that knowledge when this node restarts. It is safe for concurrent use.
type LastRelays struct {
	cluster *cluster.State
	file    savedTable[lastRelays]

	mu       sync.Mutex // guards the fields below; never held across I/O
	byMember map[member.Index]lastRelays
}

type lastRelays struct {
	Member member.Index   `json:"member"`
	Epoch  uint64         `json:"epoch"` // of the roster, because indexes may be reused
	Relays []member.Index `json:"relays"`
	since  time.Time      // of the member's gossip state; zero after a restart
}

// open loads what an earlier run has saved at path.
func (l *LastRelays) open(path string) error {
	list, err := l.file.open(path)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range list {
		l.byMember[e.Member] = e
	}
	return err
}

// observe updates the entry of a member from gossip, and returns it.
func (l *LastRelays) observe(i member.Index) lastRelays {
	v := l.cluster.View()
	g, heard := l.cluster.Gossip.Lookup(i)
	relays := l.cluster.Gossip.LastRelays(i)
	if i == v.Self { // its record loses the relays when it shuts down
		relays = l.cluster.Gossip.Relays(i)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.byMember[i]
	switch {
	case !heard || i == v.Self && len(relays) == 0:
		return e
	case g.Relayed:
	case g.State == gossip.Alive && g.Since.After(e.since): // it has returned to memberlist
		relays = nil
	default:
		return e
	}
	l.set(lastRelays{i, v.RosterRef.Epoch, relays, g.Since})
	return l.byMember[i]
}

// set stores an entry, or removes it if it has no relays. The caller must hold l.mu.
func (l *LastRelays) set(e lastRelays) {
	if l.isSaved(e) && !slices.Equal(e.Relays, l.byMember[e.Member].Relays) {
		l.file.changed()
	}
	if l.byMember[e.Member] = e; len(e.Relays) == 0 {
		delete(l.byMember, e.Member)
	}
}

// isSaved spares the flash storage of robots, which save only their own relays.
func (l *LastRelays) isSaved(e lastRelays) bool {
	return l.cluster.OperatorNode || e.Member == l.cluster.View().Self
}

// ForgetOwn records that this node needs no relays.
func (l *LastRelays) ForgetOwn() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.set(lastRelays{Member: l.cluster.View().Self})
}

// save brings the entries up to date, and writes them to disk if they have changed.
func (l *LastRelays) save() error {
	l.mu.Lock()
	members := slices.Collect(maps.Keys(l.byMember))
	l.mu.Unlock()
	for _, i := range members { // a change of relays alone is no change of the member's row
		l.observe(i)
	}
	return l.file.save(func() []lastRelays {
		l.mu.Lock()
		defer l.mu.Unlock()
		list := slices.SortedFunc(maps.Values(l.byMember), func(a, b lastRelays) int { return cmp.Compare(a.Member, b.Member) })
		return slices.DeleteFunc(list, func(e lastRelays) bool { return !l.isSaved(e) })
	})
}

// Lost returns the relays whose failure separates this node from member i: all those of the member, or
// else all those of this node. It is empty while the member is online, and after its shutdown. The
// member may be this node itself, which must be ready.
func (l *LastRelays) Lost(i member.Index) []member.ID {
	self := l.cluster.View().Self
	if g, heard := l.cluster.Gossip.Lookup(i); i != self && heard && g.State != gossip.Dead {
		return nil
	}
	for _, of := range []member.Index{i, self} {
		if e := l.observe(of); !slices.Contains(e.Relays, i) {
			if names := l.namesIfOffline(e); len(names) > 0 {
				return names
			}
		}
	}
	return nil
}

// namesIfOffline returns the names of the entry's relays if all of them are offline.
func (l *LastRelays) namesIfOffline(e lastRelays) (names []member.ID) {
	v, t := l.cluster.View(), l.cluster.Timing
	isSame := func(i member.Index) bool {
		return int(i) < len(v.Roster.Members) && v.Roster.Members[i].JoinedAt <= e.Epoch
	}
	for _, i := range e.Relays {
		g, heard := l.cluster.Gossip.Lookup(i)
		searching := !heard && time.Since(l.cluster.Started) < t.Call+t.Dial
		if searching || heard && g.State <= gossip.Suspect || !isSame(i) || !isSame(e.Member) {
			return nil
		}
		names = append(names, v.Roster.Members[i].ID)
	}
	slices.Sort(names)
	return names
}
