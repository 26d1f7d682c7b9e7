package trust

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// roleNames lists the delegated roles, in their order in the targets.
var roleNames = [...]string{"plan", "roster", "genesis", "report", "estop", "estop-clear"}

// roleField returns the field of r that holds the named role. It returns nil if this build does not
// know the role.
func roleField(r *order.Roles, name string) *envelope.Keys {
	fields := [len(roleNames)]*envelope.Keys{&r.Plan, &r.Roster, &r.Genesis, &r.Report, &r.Estop, &r.EstopClear}
	if i := slices.Index(roleNames[:], name); i >= 0 {
		return fields[i]
	}
	return nil
}

// publicKey returns the key that k describes.
func publicKey(k *metadata.Key) (envelope.Key, error) {
	if k == nil {
		return envelope.Key{}, errors.New("no key")
	}
	if k.Type != metadata.KeyTypeEd25519 || k.Scheme != metadata.KeySchemeEd25519 {
		return envelope.Key{}, fmt.Errorf("key type %q with scheme %q, expected ed25519", k.Type, k.Scheme)
	}
	raw, err := hex.DecodeString(k.Value.PublicKey)
	if err != nil || len(raw) != ed25519.PublicKeySize {
		return envelope.Key{}, errors.New("not an ed25519 public key")
	}
	return envelope.Key(raw), nil
}

// tufKey converts k to a TUF key, and also returns its TUF key ID. It is the inverse of publicKey.
func tufKey(k envelope.Key) (*metadata.Key, string, error) {
	key, err := metadata.KeyFromPublicKey(ed25519.PublicKey(k[:]))
	if err != nil {
		return nil, "", fmt.Errorf("key %s: %w", k.Short(), err)
	}
	id, err := key.ID()
	return key, id, err
}

// addKeys adds keys to the key table of a document, and returns their IDs, sorted by key.
func addKeys(table map[string]*metadata.Key, keys []envelope.Key) ([]string, error) {
	ids := []string{}
	for _, k := range sorted(slices.Clone(keys)) {
		key, id, err := tufKey(k)
		if err != nil {
			return nil, err
		}
		table[id], ids = key, append(ids, id)
	}
	return ids, nil
}

// holders looks up each of the given key IDs in the map keys. It returns a map from each public key
// found to its key ID, which is the ID that the key's signatures carry. If a public key has two
// IDs, only the first is kept, so that the key counts once.
func holders(keys map[string]*metadata.Key, ids []string) (map[envelope.Key]string, error) {
	if len(ids) > MaxKeys {
		return nil, fmt.Errorf("%d keys, the limit is %d", len(ids), MaxKeys)
	}
	out := make(map[envelope.Key]string, len(ids))
	for _, id := range ids {
		k, err := publicKey(keys[id])
		if err != nil {
			return nil, fmt.Errorf("key %.8s: %v", id, err)
		}
		if _, twice := out[k]; !twice {
			out[k] = id
		}
	}
	return out, nil
}

// keysOf returns the sorted keys of a role with its threshold.
func keysOf(held map[envelope.Key]string, threshold int) envelope.Keys {
	return envelope.Keys{Keys: sorted(slices.Collect(maps.Keys(held))), Threshold: uint(threshold)}
}

func sorted(keys []envelope.Key) []envelope.Key {
	slices.SortStableFunc(keys, func(a, b envelope.Key) int { return bytes.Compare(a[:], b[:]) })
	return keys
}

// delegated returns the roles that t delegates. A role that is not delegated has no keys and so
// accepts no document. Roles that this build does not know are skipped.
func delegated(t *targetsMeta) (order.Roles, error) {
	var roles order.Roles
	if t.Signed.Delegations == nil {
		return roles, nil
	}
	seen := map[string]bool{}
	for _, d := range t.Signed.Delegations.Roles {
		dst := roleField(&roles, d.Name)
		if dst == nil {
			continue
		}
		if seen[d.Name] {
			return order.Roles{}, fmt.Errorf("%w: role %s is delegated twice", ErrMalformed, d.Name)
		}
		seen[d.Name] = true
		held, err := holders(t.Signed.Delegations.Keys, d.KeyIDs)
		if err != nil {
			return order.Roles{}, fmt.Errorf("%w: role %s: %v", ErrMalformed, d.Name, err)
		}
		if d.Threshold < 1 || d.Threshold > len(held) {
			return order.Roles{}, fmt.Errorf("%w: role %s requires %d signatures but has %d keys", ErrMalformed, d.Name, d.Threshold, len(held))
		}
		*dst = keysOf(held, d.Threshold)
	}
	return roles, nil
}

// setDelegated replaces the delegations of t with roles. It keeps roles that this build does not
// know, and omits roles without keys.
func setDelegated(t *targetsMeta, roles order.Roles) error {
	d := &metadata.Delegations{Keys: map[string]*metadata.Key{}, Roles: []metadata.DelegatedRole{}}
	for _, name := range roleNames {
		keys := roleField(&roles, name)
		if len(keys.Keys) == 0 {
			continue
		}
		ids, err := addKeys(d.Keys, keys.Keys)
		if err != nil {
			return err
		}
		role := metadata.DelegatedRole{Name: name, KeyIDs: ids, Threshold: int(keys.Threshold), Terminating: true}
		// TUF requires a path for a delegated role. No component can be named "_".
		role.Paths = []string{"_/" + name}
		d.Roles = append(d.Roles, role)
	}
	if old := t.Signed.Delegations; old != nil {
		for _, role := range old.Roles {
			if slices.Contains(roleNames[:], role.Name) {
				continue
			}
			for _, id := range role.KeyIDs {
				d.Keys[id] = old.Keys[id]
			}
			d.Roles = append(d.Roles, role)
		}
	}
	t.Signed.Delegations = d
	return nil
}

// operatorRoles assigns every role to the operator keys, with a threshold of one signature. The
// exception is the role that clears a halt (unfreezes updates), which needs two signatures if there
// are at least two keys.
func operatorRoles(keys []envelope.Key) order.Roles {
	var roles order.Roles
	for _, name := range roleNames {
		*roleField(&roles, name) = operatorRole(name, keys)
	}
	return roles
}

func operatorRole(name string, keys []envelope.Key) envelope.Keys {
	k := envelope.Keys{Keys: sorted(slices.Clone(keys)), Threshold: 1}
	if name == "estop-clear" {
		k.Threshold = uint(min(2, len(keys)))
	}
	return k
}

// checkKeys validates the keys and threshold requested for a role.
func checkKeys(role string, k envelope.Keys) error {
	if len(k.Keys) == 0 || len(k.Keys) > MaxKeys {
		return fmt.Errorf("%w: role %s has %d keys, expected 1 to %d", ErrInvalid, role, len(k.Keys), MaxKeys)
	}
	if k.Threshold < 1 || k.Threshold > uint(len(k.Keys)) {
		return fmt.Errorf("%w: role %s requires %d signatures but has %d keys", ErrInvalid, role, k.Threshold, len(k.Keys))
	}
	seen := map[envelope.Key]bool{}
	for _, key := range k.Keys {
		if key.IsZero() || seen[key] {
			return fmt.Errorf("%w: role %s: key %s is zero or a duplicate", ErrInvalid, role, key.Short())
		}
		seen[key] = true
	}
	return nil
}
