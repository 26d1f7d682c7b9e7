package join

import (
	"fmt"
	"io/fs"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// An Applicant holds the public keys for which an invited person requests roles. The person's node sends
// them to the node that has admitted it. They have no effect until an owner authorizes them.
type Applicant struct {
	Operator envelope.Key `cbor:"0,keyasint" json:"operator"`
	Owner    envelope.Key `cbor:"1,keyasint" json:"owner,omitzero"` // zero if the person needs none
}

// Apply stores the keys of an applicant with the invite that the member with the given key has used. The
// error wraps fs.ErrNotExist if the book has no such invite for a single machine. The first keys are
// final, so that the member cannot replace keys whose fingerprints an owner has already compared.
func (b *Book) Apply(member envelope.Key, a Applicant) error {
	unlock, err := b.lock()
	if err != nil {
		return err
	}
	defer unlock()
	all, _, err := b.List()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(e Entry) bool { return e.Invite.Uses == 1 && slices.Contains(e.Used, member) })
	if i < 0 {
		return fmt.Errorf("the invite of member %s: %w", member.Short(), fs.ErrNotExist)
	}
	if first := all[i].Applicant; first != nil {
		if *first != a {
			return fmt.Errorf("member %s has already sent other keys", member.Short())
		}
		return nil
	}
	all[i].Applicant = &a
	return b.save(&all[i])
}
