package fleetconfig

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// users returns the robots that use each secret, without their labels.
func (d *Document) users() map[*Entry][]Robot {
	users, components := map[*Entry][]Robot{}, d.components()
	for i := 0; d != nil && i < len(d.Robots); i++ {
		r := d.Robots[i]
		for _, e := range d.secretsOf(r, components) {
			users[e] = append(users[e], Robot{Name: r.Name, Key: r.Key})
		}
	}
	return users
}

// A sealedCopy is a secret as an earlier document has encrypted it for its robots.
type sealedCopy struct {
	forRobots []byte
	readers   map[envelope.Key]bool
}

// sealedCopies holds the copies of each secret by its ID and its ciphertext for the owners. The ID alone
// is no proof, because anyone who can edit the source file can give it to another value.
type sealedCopies map[[2]string][]sealedCopy

func sealedCopiesOf(earlier []*Document) sealedCopies {
	all := sealedCopies{}
	for _, d := range earlier {
		users := d.users()
		for i := 0; d != nil && i < len(d.Entries); i++ {
			if s := d.Entries[i].Secret; s != nil {
				c := sealedCopy{s.ForRobots, map[envelope.Key]bool{}}
				for _, r := range users[&d.Entries[i]] {
					c.readers[r.Key] = true
				}
				id := [2]string{s.ID, string(s.ForOwners)}
				all[id] = append(all[id], c)
			}
		}
	}
	return all
}

// find returns a ciphertext of the secret that all users can decrypt.
func (all sealedCopies) find(s *Secret, users []Robot) (forRobots []byte, ok bool) {
	for _, c := range all[[2]string{s.ID, string(s.ForOwners)}] {
		if len(users) == 0 {
			return nil, true
		}
		if !slices.ContainsFunc(users, func(r Robot) bool { return !c.readers[r.Key] }) {
			return c.forRobots, true
		}
	}
	return nil, false
}

// OmitUnsealable removes the records of the robots that use a secret which the caller cannot read, and
// that no earlier document records. They are then like robots that join later: they get the settings,
// but no secrets. It returns their names. Call it before [Document.Seal].
func (d *Document) OmitUnsealable(readable func(*Secret) bool, earlier ...*Document) (names []string) {
	recorded, components := map[envelope.Key]bool{}, d.components()
	for _, e := range earlier {
		for i := 0; e != nil && i < len(e.Robots); i++ {
			recorded[e.Robots[i].Key] = true
		}
	}
	d.Robots = slices.DeleteFunc(d.Robots, func(r Robot) bool {
		omit := !recorded[r.Key] && slices.ContainsFunc(d.secretsOf(r, components), func(e *Entry) bool { return !readable(e.Secret) })
		if omit {
			names = append(names, r.Name)
		}
		return omit
	})
	return names
}
