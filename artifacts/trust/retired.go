package trust

import (
	"maps"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// A Retirement states that the owners have removed a key without suspecting a theft. The refusals that the
// key has signed stay in force. Every other removed key counts as stolen, including one that an older
// version of Starling has removed.
type Retirement string

// The kinds of retirement.
const (
	RetiredOperator Retirement = "x-retired-operator" // the key could sign rosters
	RetiredKey      Retirement = "x-retired-key"
)

// retirementEntry converts between a key and the entry of holdersField that records its retirement. An
// older version of Starling reads the entry as a further former holder. It would refuse to sign a draft
// with a new field.
func retirementEntry(k envelope.Key) envelope.Key {
	for i := range k {
		k[i] = ^k[i]
	}
	return k
}

// splitRetired separates the entries of holdersField into the holders and the retired keys.
func splitRetired(entries map[envelope.Key]string) (map[envelope.Key]string, map[envelope.Key]Retirement) {
	holders, retired := map[envelope.Key]string{}, map[envelope.Key]Retirement{}
	for k, name := range entries {
		if r := Retirement(name); r == RetiredOperator || r == RetiredKey {
			retired[retirementEntry(k)] = r
		} else {
			holders[k] = name
		}
	}
	return holders, retired
}

// holderEntries is the inverse of splitRetired.
func (k *Keyring) holderEntries() map[envelope.Key]string {
	entries := maps.Collect(maps.All(k.Holders))
	for key, r := range k.Retired {
		entries[retirementEntry(key)] = string(r)
	}
	return entries
}

// RecordRemovals records why the keys that have a role in before have none in k. If they were stolen, so
// were the earlier keys of their holders.
func (k *Keyring) RecordRemovals(before Keyring, stolen bool) {
	k.Retired = maps.Collect(maps.All(k.Retired))
	for _, key := range before.activeKeys() {
		switch {
		case slices.Contains(k.activeKeys(), key):
		case stolen:
			k.Distrust(k.Holders[key])
		case slices.Contains(before.Roles.Roster.Keys, key):
			k.Retired[key] = RetiredOperator
		default:
			k.Retired[key] = RetiredKey
		}
	}
}

// Distrust declares a holder's retired keys stolen, and reports whether there were any.
func (k *Keyring) Distrust(holder string) bool {
	n := len(k.Retired)
	maps.DeleteFunc(k.Retired, func(key envelope.Key, _ Retirement) bool { return k.Holders[key] == holder })
	return len(k.Retired) < n
}

// Stolen reports whether the owners have removed a key without retiring it.
func (s *Set) Stolen(k envelope.Key) bool { return s.isRemoved(k) && s.retired[k] == "" }

// RetiredOperators returns the retired keys that could sign rosters.
func (s *Set) RetiredOperators() (keys []envelope.Key) {
	for k, r := range s.retired {
		if r == RetiredOperator {
			keys = append(keys, k)
		}
	}
	return sorted(keys)
}

// StolenSigners returns the stolen keys that could sign releases, sorted.
func (s *Set) StolenSigners() []envelope.Key { return slices.Clone(s.stolenSigners) }

func (s *Set) findStolenSigners(p *parts) []envelope.Key {
	signers := map[envelope.Key]string{}
	for _, r := range p.roots {
		maps.Copy(signers, roleHolders(r, metadata.TARGETS))
	}
	return sorted(slices.DeleteFunc(slices.Collect(maps.Keys(signers)), func(k envelope.Key) bool { return !s.Stolen(k) }))
}

// mergeRetired adds the retirements of the fork b to k. A theft on either side prevails. It reports whether
// b declares a key stolen that s has retired.
func (s *Set) mergeRetired(k *Keyring, b *Set) (changed bool) {
	for key := range s.retired {
		changed = changed || b.Stolen(key)
	}
	merged := maps.Collect(maps.All(b.retired))
	maps.Copy(merged, k.Retired)
	maps.DeleteFunc(merged, func(key envelope.Key, _ Retirement) bool { return s.Stolen(key) || b.Stolen(key) })
	k.Retired = merged
	return changed
}
