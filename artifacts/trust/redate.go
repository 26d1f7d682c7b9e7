package trust

import (
	"maps"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
)

// Redate re-signs the parts of b whose signing time is later than the argument now. Such a time
// comes from a wrong clock. It is harmful because a swarm treats the latest signing time as a lower
// bound for the current time. Redate needs the owner keys and an operator key. If owner signatures
// are missing, it produces a draft in the same way as Publish. If no part is dated in the future,
// the result equals b. The caller must pass the correct time, because nothing can verify that time
// and robots rely on it.
func Redate(b *Bundle, signers Signers, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	at := wholeSecond(now)
	if !set.SignedAt().After(at) {
		return b.clone(), nil
	}
	if t, _ := signedAt(p.root()); t.After(at) { // parse has validated the time
		if err := p.renewRoot(b, at); err != nil {
			return nil, err
		}
	}
	p.renewTargets(at)
	return p.signAndFinish(signers, at)
}

// renewRoot appends an unsigned copy of the newest root to the chain, as the next version.
func (p *parts) renewRoot(b *Bundle, at time.Time) error {
	// Parse the old root again, so that the new root shares no maps with it.
	root, err := parse[metadata.RootType]("root", b.Roots[len(b.Roots)-1])
	if err != nil {
		return err
	}
	root.ClearSignatures()
	root.Signed.Version++
	root.Signed.Expires = at.Add(ownerLifetime)
	if root.Signed.UnrecognizedFields == nil {
		root.Signed.UnrecognizedFields = map[string]any{}
	}
	maps.Copy(root.Signed.UnrecognizedFields, stamp(at))
	p.roots = append(p.roots, root)
	return nil
}
