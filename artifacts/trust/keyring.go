package trust

import (
	"maps"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// holdersField is where targets say who holds a key: a name by public key. Builds that do not know
// it hand it on.
const holdersField = "x-starling-holders"

// A Keyring is all keys that count, and who holds them.
type Keyring struct {
	Owner    envelope.Keys
	Operator []envelope.Key // each signs alone
	Roles    order.Roles
	// Holders are names for people, also of keys that count no more: what they signed is asked
	// about later. A name proves nothing but that the owners wrote it.
	Holders map[envelope.Key]string
}

// Keyring returns a copy of the keys.
func (s *Set) Keyring() Keyring {
	return Keyring{Owner: s.Owner(), Operator: s.Operator().Keys, Roles: s.Roles(), Holders: maps.Clone(s.holders)}
}

// Holder is the name of who holds a key or held it; empty if the owners have given none.
func (s *Set) Holder(k envelope.Key) string { return s.holders[k] }

// Publisher is the name of the operator who signed this metadata last; empty if that key has none.
func (s *Set) Publisher() string { return s.holders[s.publisher] }

// Delegated are the roles that operators hold, to be changed in place.
func (k *Keyring) Delegated() (all []*envelope.Keys) {
	for _, name := range roleNames {
		all = append(all, roleField(&k.Roles, name))
	}
	return all
}

// Replace puts a new key in every place of an old one, with its holder.
func (k *Keyring) Replace(old, key envelope.Key) {
	all := [][]envelope.Key{k.Owner.Keys, k.Operator}
	for _, role := range k.Delegated() {
		all = append(all, role.Keys)
	}
	for _, keys := range all {
		if i := slices.Index(keys, old); i >= 0 {
			keys[i] = key
		}
	}
	if name := k.Holders[old]; name != "" {
		k.Holders[key] = name
	}
}

// FormerOperators are the operator's keys by each root but the newest, oldest first.
func (s *Set) FormerOperators() (all []envelope.Keys, err error) {
	p, err := takeApart(s.bundle, false)
	if err != nil {
		return nil, err
	}
	for _, root := range p.roots[:len(p.roots)-1] {
		keys, err := rootRole(root, metadata.TIMESTAMP)
		if err != nil {
			return nil, err
		}
		all = append(all, keys)
	}
	return all, nil
}

// holdersOf reads the names in t. What is no name of a key is passed over.
func holdersOf(t *targetsMeta) map[envelope.Key]string {
	out := map[envelope.Key]string{}
	written, _ := t.Signed.UnrecognizedFields[holdersField].(map[string]any) // else there are none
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

// publisher is an operator's key that has signed the timestamp.
func (p *parts) publisher() (envelope.Key, error) {
	root := p.root().Signed
	held, err := holders(root.Keys, root.Roles[metadata.TIMESTAMP].KeyIDs)
	if err != nil {
		return envelope.Key{}, err
	}
	signed, err := signedBy(p.timestamp, held)
	if len(signed) == 0 {
		return envelope.Key{}, err
	}
	return signed[0], nil
}

func sameKeys(a, b []envelope.Key) bool {
	return slices.Equal(sorted(slices.Clone(a)), sorted(slices.Clone(b)))
}
