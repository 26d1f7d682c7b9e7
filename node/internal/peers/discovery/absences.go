package discovery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// longOfflineDays is how many days a member must be offline before the swarm stops waiting for its
	// reports. longOfflineObservations is the number of different days on which it must have been
	// observed offline, because this node may have been offline itself, or its clock may have been
	// wrong for a day.
	longOfflineDays         = 30
	longOfflineObservations = 3
	// minAbsence is how long a member must be offline before its absence is recorded. Many members
	// are offline for only minutes, and each change costs a write to flash storage.
	minAbsence = time.Hour
)

// An absence records that one member is offline. Days are counted from the Unix epoch.
type absence struct {
	Member       member.Index `json:"member"`
	Joined       uint64       `json:"joined"` // the member's JoinedAt, because its index may be reused
	Since        int64        `json:"since"`  // the first day on which it was observed offline
	Last         int64        `json:"last"`   // the last day that was counted
	Observations int          `json:"looks"`  // days on which it was observed offline, at most longOfflineObservations
}

// Absences records which members are offline and since when. It persists across restarts.
type Absences struct {
	file savedTable[absence]

	mu       sync.Mutex // guards the fields below; never held across I/O
	byMember map[member.Index]absence
}

// Open loads the absences that an earlier run saved at path.
func (a *Absences) Open(path string) error {
	list, err := a.file.open(path)
	a.byMember = map[member.Index]absence{}
	for _, one := range list {
		a.byMember[one.Member] = one
	}
	return err
}

// Observe records which members are offline on the current day. The map given as "there" holds the
// members' gossip states. The parameter began is the time at which this node started. A member that
// is unknown to gossip counts as offline since that time. If no other member is alive, Observe does
// nothing.
func (a *Absences) Observe(now, began time.Time, v *verified.View, there map[member.Index]gossip.Member) {
	if v.Roster == nil || !anyAlive(v, there) {
		return
	}
	day := dayOf(now)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range v.Roster.Members {
		m := &v.Roster.Members[i]
		one, known := a.byMember[m.Index]
		if known && (one.Joined != m.JoinedAt || day < one.Since) { // the index was reused, or the clock was wrong
			delete(a.byMember, m.Index)
			a.file.changed()
			known = false
		}
		g, heard := there[m.Index]
		left := began
		if heard {
			left = g.Since
		}
		switch {
		case m.Index == v.Self || m.Revoked || g.State == gossip.Alive && heard:
			if known {
				delete(a.byMember, m.Index)
				a.file.changed()
			}
		case !known:
			if time.Since(left) >= minAbsence {
				a.put(absence{Member: m.Index, Joined: m.JoinedAt, Since: day, Last: day, Observations: 1})
			}
		case day != one.Last && one.Observations < longOfflineObservations:
			one.Last, one.Observations = day, one.Observations+1
			a.put(one)
		}
	}
}

// put stores an absence. The caller must hold a.mu.
func (a *Absences) put(one absence) {
	if a.byMember == nil {
		a.byMember = map[member.Index]absence{}
	}
	a.byMember[one.Member] = one
	a.file.changed()
}

// LongOffline returns the members that have been offline for at least longOfflineDays.
func (a *Absences) LongOffline(now time.Time) (out member.Set) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, one := range a.byMember {
		if one.Observations >= longOfflineObservations && dayOf(now)-one.Since >= longOfflineDays {
			out = out.With(int(i))
		}
	}
	return out
}

// Save writes the absences to disk if they have changed.
func (a *Absences) Save() error {
	return a.file.save(func() []absence {
		a.mu.Lock()
		defer a.mu.Unlock()
		return slices.SortedFunc(maps.Values(a.byMember), func(x, y absence) int { return cmp.Compare(x.Member, y.Member) })
	})
}

func anyAlive(v *verified.View, there map[member.Index]gossip.Member) bool {
	for i, g := range there {
		if i != v.Self && g.State == gossip.Alive {
			return true
		}
	}
	return false
}

func dayOf(t time.Time) int64 { return t.Unix() / (24 * 60 * 60) }
