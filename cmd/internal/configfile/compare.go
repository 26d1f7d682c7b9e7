package configfile

import "github.com/starling-swarm/starling/artifacts/fleetconfig"

// A Difference is a variable of one scope that differs between two lists of entries. Old is nil for
// a new variable, and New is nil for a removed one.
type Difference struct{ Old, New *fleetconfig.Entry }

// Entry returns the newer of the two entries.
func (d Difference) Entry() *fleetconfig.Entry {
	if d.New != nil {
		return d.New
	}
	return d.Old
}

// Resealed reports whether a secret has kept its ID, and only has a new ciphertext.
func (d Difference) Resealed() bool {
	return d.Old != nil && d.New != nil && d.Old.Secret != nil && d.New.Secret != nil && d.Old.Secret.ID == d.New.Secret.ID
}

// Compare returns the new and changed entries in their order, followed by the removed ones.
func Compare(from, to []fleetconfig.Entry) (all []Difference) {
	old := map[id]*fleetconfig.Entry{}
	for i := range from {
		old[idOf(&from[i])] = &from[i]
	}
	for i := range to {
		e := &to[i]
		if was := old[idOf(e)]; was == nil || !sameContent(was, e) {
			all = append(all, Difference{was, e})
		}
		delete(old, idOf(e))
	}
	for i := range from {
		if was := old[idOf(&from[i])]; was != nil {
			all = append(all, Difference{Old: was})
		}
	}
	return all
}

// Values returns the entries without their origins.
func (f *File) Values() (all []fleetconfig.Entry) {
	for _, e := range f.Entries {
		all = append(all, e.Entry)
	}
	return all
}
