package discovery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// silentDays is how long somebody must be away for nobody to wait for its word any more,
	// and silentLooks on how many different days it was missed: this node may have been away
	// itself, or its clock may have been wrong for a day.
	silentDays  = 30
	silentLooks = 3
	// awayAfter is how long a member is off before that is written down: many are off for
	// minutes, and each change is a write on a small card.
	awayAfter = time.Hour
)

// An absence is that of one member. Days count since 1970.
type absence struct {
	Member member.Index `json:"member"`
	Joined uint64       `json:"joined"` // its JoinedAt: the place may be another's by now
	Since  int64        `json:"since"`  // the first day on which it was missed
	Last   int64        `json:"last"`   // the last one that was counted
	Looks  int          `json:"looks"`  // on how many days, silentLooks at most
}

// Absences remembers over restarts which members are away, and since when.
type Absences struct {
	path string // empty is in memory only

	mu    sync.Mutex // guards what is below; never held across I/O
	of    map[member.Index]absence
	dirty bool
}

// Open reads what an earlier run has written.
func (a *Absences) Open(path string) error {
	list, _, err := statedir.Load[[]absence](path)
	a.path, a.of = path, map[member.Index]absence{}
	for _, one := range list {
		a.of[one.Member] = one
	}
	return err
}

// Observe notes who is away on the day of now. there is what gossip has heard since this node
// began: one that it has not heard is away since then. Who hears nobody learns nothing.
func (a *Absences) Observe(now, began time.Time, v *verified.View, there map[member.Index]gossip.Member) {
	if v.Roster == nil || !anyAlive(v, there) {
		return
	}
	day := dayOf(now)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range v.Roster.Members {
		m := &v.Roster.Members[i]
		one, known := a.of[m.Index]
		if known && (one.Joined != m.JoinedAt || day < one.Since) { // another's, or of a wrong clock
			delete(a.of, m.Index)
			known, a.dirty = false, true
		}
		g, heard := there[m.Index]
		left := began
		if heard {
			left = g.Since
		}
		switch {
		case m.Index == v.Self || m.Revoked || g.State == gossip.Alive && heard:
			if known {
				delete(a.of, m.Index)
				a.dirty = true
			}
		case !known:
			if time.Since(left) >= awayAfter {
				a.note(absence{Member: m.Index, Joined: m.JoinedAt, Since: day, Last: day, Looks: 1})
			}
		case day != one.Last && one.Looks < silentLooks:
			one.Last, one.Looks = day, one.Looks+1
			a.note(one)
		}
	}
}

// note needs the mutex.
func (a *Absences) note(one absence) {
	if a.of == nil {
		a.of = map[member.Index]absence{}
	}
	a.of[one.Member], a.dirty = one, true
}

// LongOffline are the members that were not heard of for silentDays.
func (a *Absences) LongOffline(now time.Time) (out member.Set) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, one := range a.of {
		if one.Looks >= silentLooks && dayOf(now)-one.Since >= silentDays {
			out = out.With(int(i))
		}
	}
	return out
}

// Save writes the absences down if they changed.
func (a *Absences) Save() error {
	a.mu.Lock()
	dirty := a.dirty
	a.dirty = false
	list := slices.Collect(maps.Values(a.of))
	slices.SortStableFunc(list, func(x, y absence) int { return cmp.Compare(x.Member, y.Member) })
	a.mu.Unlock()
	if !dirty || a.path == "" {
		return nil
	}
	return statedir.Save(a.path, list)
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
