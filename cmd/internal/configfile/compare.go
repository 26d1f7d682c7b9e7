package configfile

import (
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
)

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
