package trust

import (
	"maps"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// holdersField is the name of the custom field in the TUF targets metadata that maps each public
// key to the name of the person who holds it. Starling versions that do not know the field preserve
// it.
const holdersField = "x-starling-holders"

// A Keyring lists all valid keys and their holders.
type Keyring struct {
	Owner envelope.Keys
	// Release lists keys that sign the targets like an owner key, but not the root. The owners can
	// therefore always remove such a key. Release keys require an owner threshold of one.
	Release  []envelope.Key
	Operator []envelope.Key // any one of them can sign
	Roles    order.Roles
	// Holders maps keys to people's names. It includes removed keys, so that their past signatures
	// can still be attributed. A name is only a label that the owners have signed.
	Holders map[envelope.Key]string
	// Retired lists the removed keys that were not stolen; see RecordRemovals.
	Retired map[envelope.Key]Retirement
}

// Keyring returns a copy of the keys.
func (s *Set) Keyring() Keyring {
	return Keyring{Owner: s.Owner(), Release: s.ReleaseKeys(), Operator: s.Operator().Keys, Roles: s.Roles(), Holders: maps.Clone(s.holders), Retired: maps.Clone(s.retired)}
}

// Holder returns the name of a key's current or former holder, or "" if the owners recorded none.
func (s *Set) Holder(k envelope.Key) string { return s.holders[k] }

// Publisher returns the name of the operator who last signed this metadata, or "" if that key has
// no name.
func (s *Set) Publisher() string { return s.holders[s.publisher] }

// Delegated returns a pointer to the key set of each delegated role, so that the caller can modify
// the sets in place.
func (k *Keyring) Delegated() (all []*envelope.Keys) {
	for _, name := range roleNames {
		all = append(all, roleField(&k.Roles, name))
	}
	return all
}

// SameRoles reports whether each role has the same keys and the same threshold in both keyrings.
func (k *Keyring) SameRoles(other *Keyring) bool {
	keys := func(a, b *[]envelope.Key) bool { return sameKeys(*a, *b) }
	threshold := func(a, b *envelope.Keys) bool { return a.Threshold == b.Threshold }
	return slices.EqualFunc(k.keyLists(), other.keyLists(), keys) &&
		slices.EqualFunc(append(k.Delegated(), &k.Owner), append(other.Delegated(), &other.Owner), threshold)
}

// Replace replaces the old key with the new key in every role. The new key gets the holder's name
// of the old key.
func (k *Keyring) Replace(old, key envelope.Key) {
	for _, keys := range k.keyLists() {
		if i := slices.Index(*keys, old); i >= 0 {
			(*keys)[i] = key
		}
	}
	if name := k.Holders[old]; name != "" {
		k.Holders[key] = name
	}
}

// FormerOperators returns the operator keys of every root except the newest, oldest first.
func (s *Set) FormerOperators() (all []envelope.Keys, err error) {
	p, err := parseBundle(s.bundle, false)
	if err != nil {
		return nil, err
	}
	for _, root := range p.roots[:len(p.roots)-1] {
		all = append(all, rootRole(root, metadata.TIMESTAMP))
	}
	return all, nil
}

// holdersOf returns the holder names in t. It skips invalid keys and names.
func holdersOf(t *targetsMeta) map[envelope.Key]string {
	out := map[envelope.Key]string{}
	written, _ := t.Signed.UnrecognizedFields[holdersField].(map[string]any) // nil if the field is absent or malformed
	for text, v := range written {
		var k envelope.Key
		if name, _ := v.(string); manifest.ValidName(name) && k.UnmarshalText([]byte(text)) == nil {
			out[k] = name
		}
	}
	return out
}

func setHolders(t *targetsMeta, holders map[envelope.Key]string) {
	written := map[string]any{}
	for k, name := range holders {
		written[k.String()] = name
	}
	if delete(t.Signed.UnrecognizedFields, holdersField); len(written) > 0 {
		t.Signed.UnrecognizedFields[holdersField] = written
	}
}

// publisher returns an operator key that has signed the timestamp.
func (p *parts) publisher() (envelope.Key, error) {
	signed, err := signedBy(p.timestamp, roleHolders(p.root(), metadata.TIMESTAMP))
	if len(signed) == 0 {
		return envelope.Key{}, err
	}
	return signed[0], nil
}

func sameKeys(a, b []envelope.Key) bool {
	return slices.Equal(sorted(slices.Clone(a)), sorted(slices.Clone(b)))
}

// TakenOut reports when the keys that signed e were revoked. The caller must already know that e's
// signatures are no longer valid.
//
// If a former operator signed e, TakenOut returns the version and signing time of the root that
// removed that operator. This result does not change when the metadata is renewed.
//
// For any other signer, the root chain does not show when the key was removed. TakenOut then
// returns the version of the newest root and the signing time of the targets.
func (s *Set) TakenOut(e *envelope.Envelope) (root uint64, at time.Time) {
	p, err := parseBundle(s.bundle, false)
	if err != nil { // unreachable: the bundle has been parsed before
		return s.ref.Root, s.signedAt
	}
	root = s.ref.Root
	at, _ = signedAt(p.targets) // parse has validated the time
	for i := len(p.roots) - 2; i >= 0; i-- {
		operators := rootRole(p.roots[i], metadata.TIMESTAMP)
		operators.Keys = slices.DeleteFunc(operators.Keys, func(k envelope.Key) bool { return slices.Contains(s.operator.Keys, k) })
		if operators.Threshold = 1; e.Verify(e.Scope, operators) == nil {
			at, _ = signedAt(p.roots[i+1])
			return uint64(p.roots[i+1].Signed.Version), at
		}
	}
	return root, at
}
