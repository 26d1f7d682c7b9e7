package configfile

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Merge describes a three-way merge of a file ("ours") with a version of the swarm ("theirs").
type Merge struct {
	// Base has the entries of the version that the file builds on.
	Base []fleetconfig.Entry
	// BaseUnknown makes each difference a conflict, because either side may have made it.
	BaseUnknown bool
	Theirs      []fleetconfig.Entry
	Version     uint64 // of Theirs
	// TakeTheirs resolves conflicts with the swarm's values. Otherwise the file keeps its own.
	TakeTheirs bool
	Robots     []member.Member
}

// A Conflict is a variable that both sides have changed. A side is nil if it has no such entry. If the
// scopes differ, Ours would keep a robot from getting the new value of Theirs.
type Conflict struct{ Ours, Theirs *fleetconfig.Entry }

// Merge returns the file with the changes that lead from the base to the swarm's version, and based on
// that version. It keeps comments, order and layout.
func (f *File) Merge(m Merge) (merged *File, conflicts []Conflict, err error) {
	base, ours := byID(m.Base), f.Values()
	var changes []Assignment
	var kept []fleetconfig.Change // the file's own changes that do not conflict
	for _, d := range Compare(m.Theirs, ours) {
		theirs, our := d.Old, d.New
		was, take := base[idOf(cmp.Or(our, theirs))], false
		switch {
		case sameValue(our, theirs): // a secret that one side or both have encrypted again
			take = !sameValue(was, theirs) || !sameContent(was, theirs)
		case !m.BaseUnknown && sameValue(was, our):
			take = true
		case !m.BaseUnknown && sameValue(was, theirs):
			kept = append(kept, d)
		default:
			conflicts, take = append(conflicts, Conflict{our, theirs}), m.TakeTheirs
		}
		if take {
			changes = append(changes, restore(d))
		}
	}
	for _, c := range m.overridden(base, kept) {
		if conflicts = append(conflicts, c); m.TakeTheirs {
			i := slices.IndexFunc(kept, func(d fleetconfig.Change) bool { return d.New == c.Ours })
			changes = append(changes, restore(kept[i]))
		}
	}
	merged, err = f.rewrite(changes, m.Version)
	return merged, conflicts, err
}

// restore returns the assignment that undoes a change.
func restore(d fleetconfig.Change) Assignment {
	return Assignment{Entry: Entry{Entry: *cmp.Or(d.Old, d.New)}, Remove: d.Old == nil}
}

// overridden returns a conflict for each of the file's changes that competes on some robot with a value
// that the swarm has gained in another scope.
func (m *Merge) overridden(base map[id]*fleetconfig.Entry, kept []fleetconfig.Change) (conflicts []Conflict) {
	ours, contested := map[id]*fleetconfig.Entry{}, map[string]bool{}
	for _, d := range kept {
		ours[idOf(cmp.Or(d.New, d.Old))], contested[d.Name] = d.New, true
	}
	var before, after []Entry
	gained := map[id]*fleetconfig.Entry{}
	for i := range m.Theirs {
		e := &m.Theirs[i]
		if !contested[e.Name] {
			continue
		}
		if before = append(before, Entry{Entry: *e}); !sameValue(base[idOf(e)], e) {
			gained[idOf(e)] = e
		}
		if _, changed := ours[idOf(e)]; !changed {
			after = append(after, Entry{Entry: *e})
		}
	}
	if len(gained) == 0 {
		return nil
	}
	for _, d := range kept { // last, so that a problem between two labels names the file's entry
		if d.New != nil {
			after = append(after, Entry{Entry: *d.New})
		}
	}
	add := func(our, theirs *fleetconfig.Entry) {
		if our != nil && theirs != nil && ours[idOf(our)] != nil && gained[idOf(theirs)] != nil {
			conflicts = append(conflicts, Conflict{ours[idOf(our)], gained[idOf(theirs)]})
			delete(ours, idOf(our)) // one conflict per entry
		}
	}
	from, _ := build(before, m.Robots) // it omits the entries of robots that have left
	to, problems := build(after, m.Robots)
	for _, d := range fleetconfig.Changes(from, to, m.Robots) {
		add(d.New, d.Old)
	}
	for _, p := range problems {
		our := &after[p.index].Entry
		for i := 0; len(our.Labels) > 0 && i < len(before); i++ {
			if e := &before[i].Entry; e.Name == our.Name && len(e.Labels) > 0 {
				add(our, e)
			}
		}
	}
	return conflicts
}

func byID(entries []fleetconfig.Entry) map[id]*fleetconfig.Entry {
	all := make(map[id]*fleetconfig.Entry, len(entries))
	for i := range entries {
		all[idOf(&entries[i])] = &entries[i]
	}
	return all
}

// sameValue reports whether two entries give programs the same value. Two nil entries do.
func sameValue(a, b *fleetconfig.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return Resealed(fleetconfig.Change{Old: a, New: b}) || sameContent(a, b)
}

// Resealed reports whether a secret has kept its ID, and only has a new ciphertext.
func Resealed(c fleetconfig.Change) bool {
	return c.Old != nil && c.New != nil && c.Old.Secret != nil && c.New.Secret != nil && c.Old.Secret.ID == c.New.Secret.ID
}

// Compare returns the new and changed entries in their order, followed by the removed ones. A
// change applies to the scope of its entries, so its Robot and Component are not set.
func Compare(from, to []fleetconfig.Entry) (all []fleetconfig.Change) {
	old := byID(from)
	for i := range to {
		e := &to[i]
		if was := old[idOf(e)]; was == nil || !sameContent(was, e) {
			all = append(all, fleetconfig.Change{Name: e.Name, Old: was, New: e})
		}
		delete(old, idOf(e))
	}
	for i := range from {
		if was := old[idOf(&from[i])]; was != nil {
			all = append(all, fleetconfig.Change{Name: was.Name, Old: was})
		}
	}
	return all
}

// Values returns the entries without their origins.
func (f *File) Values() []fleetconfig.Entry {
	return lists.Map(f.Entries, func(e Entry) fleetconfig.Entry { return e.Entry })
}
