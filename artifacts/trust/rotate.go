package trust

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
)

// A RootChange specifies the keys of a new root.
type RootChange struct {
	// Owner is the complete new list of owner keys. Empty keeps the old keys.
	Owner []envelope.Key
	// OwnerThreshold is the number of owners that must sign. Zero keeps the old threshold.
	OwnerThreshold int
	// Operator is the complete new list of operator keys. Empty keeps the old keys. The new keys
	// also replace the old ones in the delegated roles. Other keys in those roles, such as a test
	// bench's, stay.
	Operator []envelope.Key
}

// RotateRoot appends a new root to the root chain of b. The new root has new keys, or only a new
// expiry. RotateRoot then re-signs the targets, snapshot and timestamp. Both the old and the new
// owners must sign the root, and CoSign can add missing signatures later. Each change of
// owners stays in the chain, so that a robot that was offline can verify it.
//
// Rotating the operator keys also makes robots forget the version numbers that the old keys signed.
// This recovers from a fast-forward attack, in which a stolen key signs very high version numbers.
func RotateRoot(b *Bundle, change RootChange, signers Signers, now time.Time) (*Bundle, error) {
	set, p, err := reopen(b)
	if err != nil {
		return nil, err
	}
	owner, operator := set.Owner(), set.Operator()
	if len(change.Owner) > 0 {
		owner.Keys = change.Owner
	}
	if change.OwnerThreshold > 0 {
		owner.Threshold = uint(change.OwnerThreshold)
	}
	at := later(wholeSecond(now), set.SignedAt())
	if len(change.Operator) > 0 {
		if err := setDelegated(p.targets, replaceOperator(set.Roles(), operator.Keys, change.Operator)); err != nil {
			return nil, err
		}
		operator.Keys = change.Operator
	}
	if err := p.renewRoot(b, at); err != nil {
		return nil, err
	}
	if err := setRootRoles(p.root(), owner.Keys, int(owner.Threshold), set.releaseKeys, operator.Keys); err != nil {
		return nil, err
	}
	p.renewTargets(at)
	return p.signAndFinish(signers, at)
}

// setRootRoles replaces all keys and roles of root.
func setRootRoles(root *rootMeta, owner []envelope.Key, threshold int, release, operator []envelope.Key) error {
	if err := checkKeys("owner", envelope.Keys{Keys: owner, Threshold: uint(max(0, threshold))}); err != nil {
		return err
	}
	if err := checkKeys("operator", envelope.Keys{Keys: operator, Threshold: 1}); err != nil {
		return err
	}
	if len(release) > 0 && threshold > 1 { // it would replace an owner's signature
		return fmt.Errorf("%w: release keys cannot be used with an owner threshold of %d", ErrInvalid, threshold)
	}
	if err := checkKeys("release", envelope.Keys{Keys: slices.Concat(owner, release), Threshold: 1}); err != nil {
		return err
	}
	keys := map[string]*metadata.Key{}
	own, err := addKeys(keys, owner)
	if err != nil {
		return err
	}
	targets, err := addKeys(keys, slices.Concat(owner, release))
	if err != nil {
		return err
	}
	op, err := addKeys(keys, operator)
	if err != nil {
		return err
	}
	root.Signed.Keys = keys
	root.Signed.Roles = map[string]*metadata.Role{
		metadata.ROOT:      {KeyIDs: own, Threshold: threshold},
		metadata.TARGETS:   {KeyIDs: targets, Threshold: threshold},
		metadata.SNAPSHOT:  {KeyIDs: op, Threshold: 1},
		metadata.TIMESTAMP: {KeyIDs: op, Threshold: 1},
	}
	return nil
}

// replaceOperator replaces the old operator keys with the new operator keys in all roles. If a role
// had only operator keys, it gets the threshold that Init would set. Other roles keep their
// threshold, capped at their number of keys.
func replaceOperator(roles order.Roles, old, operator []envelope.Key) order.Roles {
	for _, name := range roleNames {
		k := roleField(&roles, name)
		others := slices.DeleteFunc(slices.Clone(k.Keys), func(key envelope.Key) bool { return slices.Contains(old, key) })
		switch {
		case len(others) == len(k.Keys): // the role has no operator key
		case len(others) == 0:
			*k = operatorRole(name, operator)
		default:
			for _, key := range operator {
				others = lists.AppendNew(others, key)
			}
			*k = envelope.Keys{Keys: sorted(others), Threshold: min(k.Threshold, uint(len(others)))}
		}
	}
	return roles
}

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
	if err := p.makeRoomForRoot(b); err != nil {
		return err
	}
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
	if omitted := p.omissions(); omitted != nil {
		root.Signed.UnrecognizedFields[omittedField] = omitted
	}
	return nil
}
